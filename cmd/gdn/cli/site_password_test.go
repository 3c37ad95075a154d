package cli_test

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli"
)

func TestPasswordPromptNeedsTheSameTextTwice(t *testing.T) {
	for second, wantCode := range map[string]int{" pass word ": 0, "password": 1} {
		typed := []string{" pass word ", second}
		var out, errs bytes.Buffer
		code := cli.Run(t.Context(), []string{"site", "hash-password"}, cli.Env{Stdout: &out, Stderr: &errs, ReadSecret: func(context.Context) (string, error) {
			defer func() { typed = typed[1:] }()
			return typed[0], nil
		}})
		matches := bcrypt.CompareHashAndPassword(bytes.TrimSpace(out.Bytes()), []byte(second)) == nil
		if code != wantCode || matches != (code == 0) || strings.Contains(errs.String(), second+"\n") {
			t.Errorf("%q: exit code %d, output %q, errors %q", second, code, &out, &errs)
		}
	}
}

package cli_test

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli"
)

// typist is terminal input that is produced when the command reads it.
type typist func() string

func (reply typist) Read(p []byte) (int, error) { return copy(p, reply()), io.EOF }

func TestImportAsksBeforeMassRemoval(t *testing.T) {
	t.Parallel()
	environ, file := startDev(t, t.TempDir()), filepath.Join(t.TempDir(), "zone")
	if err := os.WriteFile(file, []byte("@ 60 NS ns.example.net.\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	expect := func(code int, want string, reply typist, args ...string) {
		t.Helper()
		var out strings.Builder
		got := cli.Run(t.Context(), args, cli.Env{
			Stdin: reply, Stdout: &out, Stderr: &out, Environ: environ,
			ReadSecret: func(context.Context) (string, error) { return "", io.EOF },
		})
		if got != code || !strings.Contains(out.String(), want) {
			t.Errorf("%v: got exit %d, want %d and %q:\n%s", args, got, code, want, &out)
		}
	}
	enter := func() string { return "\n" }
	add := func(name string) { expect(0, "added", enter, "record", "add", "example.org", name, "TXT", "x") }
	replace := []string{"zone", "import", "example.org", file, "--replace", "--create"}

	expect(0, "1 added", enter, replace...)
	add("a")
	expect(1, "Remove 1 of the 2 records", enter, replace...)
	expect(1, "edited after the preview", func() string { add("b"); return "y\n" }, replace...)
	expect(0, "2 removed", func() string { return "Yes\n" }, replace...)
	add("c")
	expect(0, "1 removed", enter, append(replace, "--yes-delete")...)
}

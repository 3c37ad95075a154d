package fleettest_test

import (
	"cmp"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
)

// Exit codes of gdn.
const (
	exitGood     = 0
	exitError    = 1
	exitAborted  = 3
	exitReverted = 4
)

// gdn runs a command, and stops the test unless it exits with the code want.
func (f fleet) gdn(want int, args ...string) (stdout, stderr string) {
	f.t.Helper()
	if at := slices.Index(args, ownLast); at >= 0 {
		args = slices.Replace(slices.Clone(args), at, at+1, f.ownLastChange())
	}
	var out, errs strings.Builder
	ctx := network.NewContext(f.t.Context(), f.Local) // or gdn doctor would ask a real resolver
	exit := cli.Run(ctx, args, cli.Env{
		Stdin: strings.NewReader(""), Stdout: &out, Stderr: &errs, Transport: f.HTTP.Transport,
		Environ: []string{"GUARDYN_API_URL=" + f.URL, "GUARDYN_TOKEN=" + cmp.Or(f.token, f.Token)},
	})
	if exit != want {
		f.t.Fatalf("gdn %s: exit code %d, want %d:\n%s%s", strings.Join(args, " "), exit, want, &out, &errs)
	}
	return out.String(), errs.String()
}

// rejects runs a command that must fail and print each of the texts.
func (f fleet) rejects(args []string, texts ...string) {
	f.t.Helper()
	out, errs := f.gdn(exitError, args...)
	for _, text := range texts {
		if !strings.Contains(out+errs, text) {
			f.t.Errorf("gdn %s does not print %q:\n%s%s", strings.Join(args, " "), text, out, errs)
		}
	}
}

package servercmd

import (
	"testing"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
)

func TestDNSRateLimit(t *testing.T) {
	for text, want := range map[string]int{"": 0, "0": -1, "50": 50, "100000": 100_000} {
		a := &Commands{Invocation: &cmdutil.Invocation{Env: cmdutil.Env{Environ: []string{cmdutil.EnvDNSRate + "=" + text}}}}
		if got, err := a.dnsRateLimit(); got != want || err != nil {
			t.Errorf("%q: got %d, %v", text, got, err)
		}
	}
	for _, text := range []string{"-1", "100001", "200/s"} {
		a := &Commands{Invocation: &cmdutil.Invocation{Env: cmdutil.Env{Environ: []string{cmdutil.EnvDNSRate + "=" + text}}}}
		if _, err := a.dnsRateLimit(); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

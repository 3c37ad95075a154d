//go:build integration

package fleettest_test

import (
	"cmp"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/guardyn-edge/guardyn/test/support/testtofu"
)

func TestIntegrationOpenTofuGivesTheSameVerdict(t *testing.T) {
	var tofu openTofu
	tofu.program, tofu.env = testtofu.Install(t, "../..")
	for _, row := range verdictTable {
		if row.isFirst { // Terraform publishes a zone before its content
			continue
		}
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			// OpenTofu needs real time, which the other rows would spend in vain.
			var hasResource bool
			synctest.Test(t, func(t *testing.T) { hasResource = row.setUp(startVerdictFleet(t, row)).resource != "" })
			if hasResource {
				checkVerdict(t, row, tofu.applies)
			}
		})
	}
}

type openTofu struct {
	program string
	env     []string
}

const requiredProvider = `terraform {
  required_providers {
    guardyn = { source = "guardyn.local/guardyn/guardyn" }
  }
}
`

var offeredVariable = regexp.MustCompile(`GUARDYN_ACCEPT=(\S+)`)

// applies is the frontEnd. Its output has both the plan and the apply, so their IDs must agree.
func (o openTofu) applies(v *verdictFleet, e verdictEdit) func([]string) outcome {
	dir := v.t.TempDir()
	v.Must(nil, os.WriteFile(filepath.Join(dir, "main.tf"), []byte(requiredProvider+e.resource), 0o600))

	env := slices.Concat(o.env, []string{"GUARDYN_API_URL=" + v.onLoopback(), "GUARDYN_TOKEN=" + cmp.Or(v.token, v.Token)})
	run := func(accept []string, args ...string) outcome {
		cmd := exec.CommandContext(v.t.Context(), o.program, args...)
		cmd.Dir = dir
		cmd.Env = slices.Concat(env, []string{"GUARDYN_ACCEPT=" + strings.Join(accept, ",")})
		out, err := cmd.CombinedOutput()
		got := outcome{isDone: err == nil, text: string(out)}
		for _, list := range matchesOf(offeredVariable, got.text) {
			got.accept = append(got.accept, strings.Split(list, ",")...)
		}
		return got
	}
	if got := run(nil, "init"); !got.isDone {
		v.t.Fatalf("tofu init:\n%s", got.text)
	}

	return func(accept []string) outcome {
		got := run(accept, "apply", "-auto-approve")
		// A mistake in the row's resource must not pass for a refusal.
		if !got.isDone && !strings.Contains(got.text, "Error: Cannot publish") {
			v.t.Fatalf("tofu apply has sent no change:\n%s", got.text)
		}
		return got
	}
}

// onLoopback returns a URL at which other processes reach the control plane on its in-memory network.
func (f fleet) onLoopback() string {
	target, err := url.Parse(f.URL)
	f.Must(target, err)
	server := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) }, Transport: f.HTTP.Transport,
	})
	f.t.Cleanup(server.Close)
	return server.URL
}

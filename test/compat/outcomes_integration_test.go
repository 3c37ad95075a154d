//go:build integration

package compat

import (
	"errors"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// TestIntegrationExitAndErrorCodes checks that commands still end as they did in the last release.
func TestIntegrationExitAndErrorCodes(t *testing.T) {
	t.Parallel()
	got := decode[any](t, encode(t, newGDN(t, current(t)).outcomes()))
	want := decode[any](t, readFile(t, lastRelease.fixtures(), "outcomes.json"))
	check(t, contains("outcomes", got, want))
}

var codeField = regexp.MustCompile(`"(code|status)": ?"?(\w+)`)

// outcome runs a command with --json, and returns its exit code and the codes of its error.
func (g gdn) outcome(command string) object {
	_, err := g.try(command + " --json")
	if err == nil {
		return object{"exit": 0}
	}
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok {
		g.t.Fatal(err)
	}
	result := object{"exit": exit.ExitCode()}
	for _, m := range codeField.FindAllStringSubmatch(err.Error(), -1) {
		result[m[1]+" "+m[2]] = true
	}
	return result
}

// outcomes takes a small fleet through every exit code and the common errors.
func (g gdn) outcomes() object {
	g.dir = g.t.TempDir()
	g = g.with(g.bootstrap(sqliteURL)...).at(freeAddr(g.t))
	results := object{}
	record := func(g gdn, situation string, commands ...string) {
		for _, command := range commands {
			results[situation+": "+command] = g.outcome(command)
		}
	}
	record(g, "no control plane", "status", "plan --detailed-exitcode")
	defer g.serve(sqliteURL)()
	record(g.with("GUARDYN_TOKEN=gdn_"+strings.Repeat("a", 43)), "wrong token", "zone list")
	record(g, "empty", "zone list --no-such-flag", "zone show", "zone show example.com", "zone create 192.0.2.1",
		"rollback", "rollout status")

	g.run("zone create example.com")
	g.run("record add example.com www A 192.0.2.1")
	record(g, "edited", "zone create example.com", "record add example.com www A 192.0.2.1",
		"record add example.com www A address", "record add example.com big NOPE x", "plan --detailed-exitcode",
		"apply --dry-run", "apply")
	record(g, "published", "plan --detailed-exitcode", "apply", "rollback 7", "apply --coordinated")

	g.run("workspace create other")
	for _, role := range []string{"viewer", "editor"} {
		g.run("user create " + role + "@example.com")
		g.run("user grant " + role + "@example.com other " + role)
		token := decode[object](g.t, g.run("token create t --json --workspace other --user "+role+"@example.com"))
		record(g.with("GUARDYN_TOKEN="+token["token"].(string)), role,
			"zone show example.com", "zone create example.com", "zone create sub.example.com", "node list")
	}

	g.run("record add example.com www CNAME example.net.")
	record(g, "invalid zone", "plan --detailed-exitcode", "apply")
	g.run("record rm example.com www A")
	record(g, "disruptive", "apply")

	// The only member is down, so it cannot vote.
	g.addNode("a", "--cohort").stop()
	record(g, "undecided", "apply --coordinated --accept-disruption --wait --timeout 5s", "apply --accept-disruption",
		"rollout wait --timeout 5s", "rollout revert", "rollout abort")
	record(g, "aborted", "rollout wait", "rollout abort")

	defer g.startNode("a").stop()
	g.run("apply --coordinated --confirm-window 1h --soak 10m --accept-disruption")
	testwait.Eventually(g.t, "the trial to be reverted", func() error {
		_, err := g.try("rollout revert")
		return err
	})
	record(g, "reverted", "rollout wait")
	record(g, "committed", "apply --coordinated --accept-disruption --wait", "rollout wait")
	return results
}

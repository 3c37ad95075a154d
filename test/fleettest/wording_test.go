package fleettest_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

func TestCommandsDescribeAnEditInTheSameWords(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := startRepository(t)
		r.write(rig.Zone, "records: {v: {TXT: ['1']}}\nsettings: {tls_min_version: '1.3'}\ncache_policy: {max_ttl: 1h}\n"+
			"sites: {www: {origins: 'http://"+r.origin+"', tls: none, timeouts: {read: 7s}}}")
		phrases := []string{"read timeout 30s → 7s", "tls min version 1.2 → 1.3", "max ttl none → 1h"}
		wantText(t, r.sync(exitGood), phrases...)
		out, _ := r.gdn(exitGood, "discard", rig.Zone, "--dry-run")
		wantText(t, out, "read timeout 7s → 30s", "tls min version 1.3 → 1.2", "max ttl 1h → none")
		for _, command := range []string{"plan", "apply --safe", "history --zone " + rig.Zone} {
			out, _ := r.gdn(exitGood, strings.Fields(command)...)
			wantText(t, out, phrases...)
		}
	})
}

func TestPreviewsShowSitesInsteadOfTheirObjects(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := startRepository(t)
		withoutObjects := func(out string, texts ...string) {
			t.Helper()
			wantText(t, out, texts...)
			if regexp.MustCompile(`site-www|origin-01|balancer|cohort`).MatchString(out) {
				t.Errorf("the output shows the objects of a site:\n%s", out)
			}
		}
		second := r.Origin("page")
		r.writeSite("1", second, "")
		withoutObjects(r.sync(exitGood, "--dry-run", "--markdown"), "www.example.com: origin "+r.origin+" → "+second)
		wantText(t, r.sync(exitGood, "--dry-run", "-v"), "pool site-www", "origin-01")

		// The first refusal names every flag that the removal needs.
		r.write(rig.Zone, "records: {v: {TXT: ['1']}}")
		refusal := r.sync(exitError, "--publish")
		accept := acceptFlag.FindAllString(refusal, -1)[1] // the first stands for --prune --yes-delete
		withoutObjects(refusal, "- site       www.example.com: removed site", "--publish --accept=")
		withoutObjects(r.sync(exitError, "--publish", "--prune", "--yes-delete"), accept)
		r.sync(exitGood, "--publish", "--prune", "--yes-delete", accept)
	})
}

func TestPlanAndBareApplyShowNewSitesBriefly(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1, withoutDNS)
		first, second := f.Origin("page"), f.Origin("page")
		f.gdn(exitGood, "site", "add", "www.example.com", "--origin", first, "--no-tls", "--now")
		f.gdn(exitGood, "site", "add", "a.example.com", "--origin", second, "--no-tls", "--body-limit", "1MiB", "--path", "/api", "--origin", first)
		f.gdn(exitGood, "site", "add", "b.example.com", "--redirect", "http://a.example.com", "--redirect-from", "c.example.com", "--no-tls")
		a := "a.example.com: added site, origin " + second + ", /api origin " + first
		b := "b.example.com: added site, redirect to http://a.example.com, redirect from c.example.com"
		f.wantLines("plan", "*~ example.com*", "* site * "+a, "* site * a.example.com: body limit 1MiB", "* site * "+b, "", "* changes, grouped by site")
		out, _ := f.gdn(exitGood, "plan", "-v")
		wantText(t, out, "pools      + site-a  1 origin")
		f.wantLines("apply", a, b, "checked: *", "✓ v* is live on 1 node*")
	})
}

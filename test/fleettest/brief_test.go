package fleettest_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

var withoutDNS = rig.WithNodes(func(c *edgehost.EdgeConfig) { c.DNSAddr = edgehost.Off })

// wantLines checks all lines that a successful command prints. In a pattern, * stands for any text.
func (f fleet) wantLines(command string, patterns ...string) {
	f.t.Helper()
	out := f.atTerminal(exitGood, strings.NewReader("y\n"), strings.Fields(command)...)
	pattern := strings.ReplaceAll(regexp.QuoteMeta(strings.Join(patterns, "\n")), `\*`, ".*")
	if !regexp.MustCompile(`\A` + pattern + `\n\z`).MatchString(out) {
		f.t.Errorf("gdn %s printed\n%s\nwant\n%s", command, out, strings.Join(patterns, "\n"))
	}
}

func TestChangesPrintEditsChecksAndOneResult(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1, withoutDNS)
		first, second := f.Origin("page"), f.Origin("page")
		f.gdn(exitGood, "site", "add", "www.example.com", "--origin", first, "--no-tls", "--path", "/api", "--origin", first)
		f.gdn(exitGood, "apply", "--wait")
		f.reports(map[string]any{"cohort": true, "stale": false})
		f.crowd(5, "GET", "http://www.example.com/api/")
		const result = " is live on 1 node; to undo it: gdn undo *"

		f.wantLines("site set www.example.com --path /api --origin "+second+" --now",
			"! www.example.com: /api origin "+first+" → "+second,
			"trying v2 on 1 node",
			"checked: 5 recent requests, * on the old and the new backend, health probes in a trial",
			"note: keep the old origin running in case you undo this; if the new one does worse, nodes only warn",
			"✓ v2"+result)
		f.wantLines("undo "+f.ownLastChange(),
			"undoing change * by operator@example.com, * ago",
			"note: the new origin may have accepted writes, which the old origin may lack",
			"www.example.com: /api origin "+second+" → "+first,
			"checked: *",
			"✓ v3"+result)
		f.wantLines("record add example.com mail A 192.0.2.25 --publish --wait",
			"mail.example.com: added A 192.0.2.25",
			"checked: *",
			"✓ v4"+result)
		f.wantLines("rollback --safe",
			"warning: example.com: resolvers may keep the undone answer for mail.example.com for up to 5m",
			"mail.example.com: removed A 192.0.2.25",
			"checked: *",
			"✓ v3"+result,
			"  the saved zones are unchanged; *")
		f.gdn(exitGood, "discard", rig.Zone)

		// The site's record holds a placeholder, and its redirect is a second effect of one removal.
		out := f.atTerminal(exitGood, strings.NewReader(""),
			strings.Fields("site add old.example.com --redirect http://www.example.com --redirect-from o.example.com --no-tls --now")...)
		for range 5 {
			for _, host := range []string{"old.example.com", "o.example.com"} {
				_, _, _ = f.Nodes[0].Request("http://" + host + "/") // it cannot follow the redirect
			}
		}
		out += f.atTerminal(exitGood, strings.NewReader("y\n"), "site", "rm", "old.example.com", "--now")
		wantText(t, out, "old.example.com: added site, redirect to http://www.example.com, redirect from o.example.com\n",
			"old.example.com: removed site", "Are these effects intended?")
		if strings.Contains(out, "192.0.2.1") || strings.Contains(out, "warning") {
			t.Errorf("the output has a placeholder or a warning:\n%s", out)
		}
	})
}

func TestOnlyAnUntestedEditGetsAWarning(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startWiki(t)
		f.crowd(5, "GET", wikiURL+"search")
		f.block(`http.path == "/unused"`)
		_, notes := f.gdn(exitGood, "apply", "--safe")
		wantText(t, notes, "warning: example.com: custom rule 1 matched none of", "gdn check add example.com NAME URL")

		f.gdn(exitGood, "record", "add", rig.Zone, "_dmarc", "TXT", "v=DMARC1; p=maybe")
		out, _ := f.gdn(exitGood, "apply", "--safe")
		wantText(t, out, "warning: example.com: record _dmarc TXT")

		f.gdn(exitGood, "record", "add", rig.Zone, "note", "TXT", "1")
		if out, notes := f.gdn(exitGood, "apply", "--safe"); strings.Contains(out+notes, "warning: example.com") {
			t.Errorf("an unrelated record gets a warning:\n%s%s", out, notes)
		}
	})
}

func TestPrefixNamesARollout(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		id := f.Propose("v TXT 2", "www A 192.0.2.1 ; proxied")
		out, _ := f.gdn(exitGood, "rollout", "status", id[:6])
		wantText(t, out, id)
	})
}

func TestANewPageNeedsNoWarningButANewRefusalDoes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1, withoutDNS)
		f.gdn(exitGood, "site", "add", "www.example.com", "--origin", f.Origin("page"), "--no-tls")
		f.Publish()
		f.crowd(5, "GET", "http://www.example.com/")
		for path, status := range map[string]string{"/robots.txt": "200", "/admin": "403"} {
			out := f.atTerminal(exitGood, strings.NewReader("y\n"),
				"site", "set", "www.example.com", "--path", path, "--respond", "text", "--status", status, "--now")
			if warns := strings.Contains(out, "warning:"); warns != (status == "403") {
				t.Errorf("status %s:\n%s", status, out)
			}
		}
	})
}

func TestListsOfEditsHideThePartsOfASite(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startWiki(t)
		plain := []string{"!192.0.2.1", "!site-", "!origin-01"}
		f.matches("site rm wiki.example.com", append(plain, "removed site wiki.example.com")...)
		f.matches("discard example.com --dry-run -v", "site-wiki")
		f.matches("discard example.com", append(plain, "wiki.example.com: added site")...)

		first := f.Origin("docs")
		f.matches("site add docs.example.com --no-tls --origin "+first, plain...)
		f.gdn(exitGood, "apply", "--safe")
		id := f.lastChange().ID
		f.matches("change show "+id, append(plain, "docs.example.com: added site")...)
		f.matches("change show -v "+id, "site-docs")

		later := f.Origin("docs")
		f.matches("site add replicas.example.com --no-tls --now --origin " + later)
		f.matches("site set replicas.example.com --now --origin "+first+" --origin "+later, append(plain, "added origin "+first+"\n")...)
	})
}

func TestLearnedURLsSpareAWarningAfterARestart(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startWiki(t)
		f.restartNodes()
		f.matches("site set wiki.example.com --now --origin "+f.Origin("wiki"), "on the old and the new backend", "!was not checked")
		f.restartNodes()
		f.block(`http.path == "/unused"`)
		f.matches("apply --safe", "warning: .*custom rule 1")
	})
}

func TestEveryViewShowsARefusalAndAnOutage(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startWiki(t)
		f.succeeds(setWiki + "--origin " + closedOrigin)
		f.refusal(applyWiki)
		f.matches("doctor wiki.example.com", "needs consent", "gdn discard example.com", "!proxied to", "!gdn apply")
		f.gdn(exitGood, "discard", rig.Zone)

		f.gdn(exitGood, "change", "freeze")
		f.gdn(exitGood, "record", "add", rig.Zone, "first", "TXT", "1", "--publish", "--wait=false")
		f.gdn(exitGood, "record", "add", rig.Zone, "second", "TXT", "2")
		f.gdn(exitGood, "apply", "--safe", "--wait=false")
		f.matches("status", "queued for publishing", "!next apply", "!not part of it")

		f.Nodes[0].Stop()
		elapse(2 * time.Minute)
		for _, command := range []string{"status", "site list"} {
			f.matches(command, "(?m)^! no contact with 1 of 1 node", "!(?s)no contact.*no contact")
		}
	})
}

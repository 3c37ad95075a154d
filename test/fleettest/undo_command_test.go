package fleettest_test

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

var (
	hintedCommand = regexp.MustCompile(`(?m)^hint: .*, run: gdn (.*)$`)
	undoCommand   = regexp.MustCompile(`(?m)to undo it: gdn (undo \S+)$`)
)

// commandIn returns the arguments of the one command that pattern finds in the output.
func commandIn(t *testing.T, pattern *regexp.Regexp, output string) []string {
	t.Helper()
	found := pattern.FindAllStringSubmatch(output, -1)
	if len(found) != 1 {
		t.Fatalf("want one match of %s in:\n%s", pattern, output)
	}
	return strings.Fields(found[0][1])
}

// wantVisit checks the status that the first address of crowd gets from every node, without waiting.
func (f fleet) wantVisit(status int) {
	f.t.Helper()
	visitor := &http.Client{Transport: network.Transport(f.Net.Host("127.9.0.1"))}
	for _, node := range f.Nodes {
		req, err := http.NewRequest(http.MethodGet, "http://www.example.com/", nil)
		f.Must(req, err)
		req.URL.Host, req.Close = node.HTTPAddr(), true
		resp, err := visitor.Do(req)
		f.Must(resp, err)
		resp.Body.Close()
		if resp.StatusCode != status {
			f.t.Fatalf("%s responds with %d, want %d", node.Name, resp.StatusCode, status)
		}
	}
}

// setText publishes the text of a name in the operator's zone, and returns the output.
func (f fleet) setText(name, text string) string {
	f.t.Helper()
	f.gdn(exitGood, "record", "set", rig.Zone, name, "TXT", text)
	out, _ := f.gdn(exitGood, "apply", "--safe", "-m", "set "+name)
	return out
}

const banVisitor = `ip.src == ip("127.9.0.1")`

func TestBanUndoAndRedoTakeFiveCommandsWithOnlyAccept(t *testing.T) {
	for name, redo := range map[string]func(fleet) []string{
		"redo with undo": func(fleet) []string { return []string{"undo", ownLast} },
		"redo with apply": func(f fleet) []string {
			f.block(banVisitor)
			return []string{"apply", "--safe"}
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startSite(t, 2)
				f.block(banVisitor)
				// run follows the hint of a command's one refusal, so it takes two commands.
				run := func(args ...string) {
					t.Helper()
					_, refusal := f.gdn(exitError, args...)
					again := commandIn(t, hintedCommand, refusal)
					for _, arg := range again {
						name, _, _ := strings.Cut(arg, "=")
						isUsual := name == "--safe" || name == "--accept" || name == "--expect"
						if strings.HasPrefix(arg, "-") && !isUsual {
							t.Fatalf("the hint needs %s", arg)
						}
					}
					f.gdn(exitGood, again...)
				}
				run("apply", "--safe")
				f.wantVisit(http.StatusForbidden)
				f.gdn(exitGood, "undo", ownLast)
				f.wantVisit(http.StatusOK)
				run(redo(f)...)
				f.wantVisit(http.StatusForbidden)
			})
		})
	}
}

func TestOneRefusalNamesHarmAndRepetition(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		for _, command := range [][]string{
			{"apply", "--safe", "-m", "again"},
			{"record", "rm", rig.Zone, "v", "TXT", "1", "--publish", "--wait"},
		} {
			f.answers("v.example.com", dns.TypeTXT, "1")
			f.gdn(exitGood, "record", "rm", rig.Zone, "v", "TXT")
			f.gdn(exitGood, "apply", "--accept-disruption", "--wait")
			f.gdn(exitGood, "rollback", "--safe")
			if command[0] == "record" {
				f.gdn(exitGood, "discard", rig.Zone)
			}
			f.answers("v.example.com", dns.TypeTXT, "1")

			_, refusal := f.gdn(exitError, command...)
			again := commandIn(t, hintedCommand, refusal)
			wantText(t, refusal, "rolled back", "NXDOMAIN", strings.Join(command, " "))
			if strings.Count(strings.Join(again, " "), "--accept=") != 2 {
				t.Fatalf("want two accepted effects in:\n%s", refusal)
			}
			f.gdn(exitGood, again...)
			f.answers("v.example.com", dns.TypeTXT)
			f.setText("v", "2")
			f.setText("v", "1")
		}
	})
}

func TestUndoTakesWhatAPublicationPrints(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 2)
		undo := commandIn(t, undoCommand, f.setText("v", "2"))
		f.setText("later", "kept")
		elapse(5 * time.Minute)

		out, _ := f.gdn(exitGood, append(undo, "--dry-run")...)
		wantText(t, out, "change "+undo[1]+" by ", ", 5 minutes ago: set v", "Plan to undo it")
		f.serves("2", "page")
		out, _ = f.gdn(exitGood, undo...)
		wantText(t, out, "is live on 2 nodes")
		f.serves("1", "page")
		f.answers("later.example.com", dns.TypeTXT, "kept")
		again, _ := f.gdn(exitGood, undo...)
		wantText(t, again, "Nothing to undo: it has already been undone")
		f.gdn(exitGood, commandIn(t, undoCommand, out)...)
		f.serves("2", "page")

		// An apply and a rollback of all zones have no change of their own.
		for _, command := range [][]string{{"apply", "--wait"}, {"rollback", "1", "--accept-disruption", "--wait"}} {
			if command[0] == "apply" {
				f.gdn(exitGood, "record", "set", rig.Zone, "v", "TXT", "3")
			} else {
				f.gdn(exitGood, "record", "rm", rig.Zone, "later", "TXT", "--publish", "--accept-disruption")
			}
			out, _ = f.gdn(exitGood, command...)
			f.gdn(exitGood, commandIn(t, undoCommand, out)...)
			f.serves("2", "page")
		}
		f.gdn(2, "undo", "")
		f.rejects([]string{"undo", "v99"}, "gdn history")
	})
}

func TestUndoEndsATrialAndWaitsForTheNodes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 2)
		f.reports(map[string]any{"cohort": true, "stale": false})
		f.edit("2", f.Origin("page"))
		out, _ := f.gdn(exitGood, "apply", "--coordinated", "--confirm-window", "1h", "--soak", "20m", "--accept-disruption")
		f.serves("2", "page")
		out, notes := f.gdn(exitGood, commandIn(t, undoCommand, out)...)
		wantText(t, out+notes, "✓ ended the rollout of change v2", "still saved", "✓ 2 nodes on version 1")
		for _, n := range f.Nodes {
			if got := f.deepHealth(n).Version; got != 1 {
				t.Errorf("%s serves version %d", n.Name, got)
			}
		}
	})
}

func TestTenantFollowsAndUndoesItsTrial(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 3)
		p := f.pipelines(1)[0]
		f.useTrials()
		tenant, _ := p.as("deploy", "editor", &client.TokenScope{Actions: []string{"edit", "publish"}})
		_, progress := tenant.gdn(exitGood, "record", "set", p.zone, "www", "A", "192.0.2.2", "--publish", "--wait")
		if strings.Count(progress, "\n") != 1 || !strings.Contains(progress, "trying v2 on 3 nodes") {
			t.Errorf("want one line of progress, got:\n%s", progress)
		}

		tenant.gdn(exitGood, "record", "set", p.zone, "www", "A", "192.0.2.66", "--publish")
		elapse(3 * time.Second)
		tenant.prints([]string{"undo"}, "✓ ended the rollout of change", "only an operator's token can check")
		f.answers("www."+p.zone, dns.TypeA, "192.0.2.2")
	})
}

func TestUndoAndHotfixDuringAFreeze(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		p := f.pipelines(1)[0]
		tenant, _ := p.as("deploy", "editor", &client.TokenScope{Actions: []string{"edit", "publish"}})
		publish := func(name, address string) []string {
			out, _ := tenant.gdn(exitGood, "record", "set", p.zone, name, "A", address, "--publish")
			return commandIn(t, undoCommand, out)
		}
		wrong := publish("www", "192.0.2.66")
		f.gdn(exitGood, "change", "freeze")
		f.gdn(exitGood, wrong...)
		f.answers("www."+p.zone, dns.TypeA, "192.0.2.1")

		publish("cancelled", "192.0.2.2")
		out, _ := tenant.gdn(exitGood, "undo")
		wantText(t, out, "✓ cancelled change")

		overtaken := publish("www", "192.0.2.10")
		publish("waits", "192.0.2.3")
		tenant.gdn(exitGood, "record", "set", p.zone, "www", "A", "192.0.2.99")
		hotfix := []string{"apply", "--safe", "--zone", p.zone, "--override", "hotfix"}
		f.prints(append(hotfix, "--dry-run"), overtaken[1], "will not be published")
		f.prints(hotfix, overtaken[1], "will not be published")

		f.prints([]string{"change", "resume", "--dry-run"}, "publishes 1 waiting change", "waits."+p.zone)
		f.prints([]string{"change", "resume"}, "waits."+p.zone, "publishing has resumed")
		f.answers("waits."+p.zone, dns.TypeA, "192.0.2.3")
		f.answers("www."+p.zone, dns.TypeA, "192.0.2.99")
		f.answers("cancelled."+p.zone, dns.TypeA)

		tenant.gdn(exitGood, "record", "set", p.zone, "last", "TXT", "text")
		if out, _ = tenant.gdn(exitGood, "apply", "--safe", "-v"); strings.Count(out, "published directly") != 1 {
			t.Errorf("want the method once in:\n%s", out)
		}
	})
}

func TestSafeRollbackNeedsConsentToHarmOnly(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		f.gdn(exitGood, "record", "add", rig.Zone, "new", "A", "192.0.2.9")
		f.gdn(exitGood, "apply", "--safe")
		f.answers("new.example.com", dns.TypeA, "192.0.2.9")
		_, refusal := f.gdn(exitError, "rollback", "-m", "why")
		wantText(t, refusal, "run: gdn rollback -m why --accept=")
		f.gdn(exitGood, commandIn(t, hintedCommand, refusal)...)
		f.answers("new.example.com", dns.TypeA)

		f.gdn(exitGood, "discard", rig.Zone)
		f.setText("other", "unused")
		f.Disconnect("edge-1")
		f.prints([]string{"rollback", "--safe", "--wait=false"}, "no node has replayed this change", "rolled back to v1; to undo it")
	})
}

func TestRollbackSaysThatItKeepsDynamicUpdates(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 1)
		router := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "router"})
		router.want("NOERROR", "add home 60 A 198.51.100.1")
		router.settled()
		f.prints([]string{"rollback", "1", "--safe"}, "home.t0.example", "nothing was rolled back")
		f.setText("v", "2")
		f.prints([]string{"rollback", "1", "--safe", "--dry-run"}, "would roll back 1 zone to v1")
		out, _ := f.gdn(exitGood, "rollback", "1", "--safe")
		wantText(t, out, "home.t0.example", "✓ rolled back to v1 as v4", "keeping the records of dynamic updates")
		f.gdn(exitGood, commandIn(t, undoCommand, out)...)
		f.answers("v.example.com", dns.TypeTXT, "2")
		router.serves("home", dns.TypeA, 1)
	})
}

func TestTrialPrintsOneLineOfProgressUnlessVerbose(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 2)
		f.reports(map[string]any{"cohort": true, "stale": false})
		f.edit("2", f.Origin("page"))
		out, notes := f.gdn(exitGood, "apply", "--safe")
		brief := regexp.MustCompile(`^trying v2 on 2 nodes\nnote: keep the old origin .*\n✓ v2 is live on 2 nodes; to undo it: gdn undo \S+\n$`)
		if !brief.MatchString(notes + out[strings.Index(out, "✓"):]) {
			t.Errorf("got:\n%s%s", out, notes)
		}
		f.edit("3", f.Origin("page"))
		f.prints([]string{"apply", "--safe", "-v"}, "✓ proposed v3", "edge-2 is healthy", "verdict", "✓ 2 nodes on version 3")
	})
}

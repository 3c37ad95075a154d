package fleettest_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// These tests follow a responder who has not made the mistake.

var offeredUndo = regexp.MustCompile(`(?m)gdn (undo \S+)$`)

const acceptedHeading = "accepted or overridden"

func wantTexts(t *testing.T, out string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(out, text) {
			t.Errorf("%q is missing from:\n%s", text, out)
		}
	}
}

func (f fleet) wantNoAcceptedHarm() {
	f.t.Helper()
	if out, _ := f.gdn(exitGood, "status"); strings.Contains(out, acceptedHeading) {
		f.t.Errorf("the status lists accepted harm:\n%s", out)
	}
}

func TestStatusLeadsToAcceptedHarm(t *testing.T) {
	for name, test := range map[string]struct {
		publish func(fleet)
		want    string
	}{
		"accept": {want: "NXDOMAIN", publish: func(f fleet) {
			_, refusal := f.gdn(exitError, "apply", "--safe")
			f.gdn(exitGood, commandIn(f.t, hintedCommand, refusal)...)
		}},
		"disruption of all zones": {want: "NXDOMAIN", publish: func(f fleet) { f.force() }},
		"disruption after a refusal": {want: "NXDOMAIN", publish: func(f fleet) {
			f.gdn(exitError, "apply", "--safe")
			f.gdn(exitGood, "apply", "--zone", rig.Zone, "--accept-disruption")
		}},
		"impact": {want: "--accept-impact", publish: func(f fleet) {
			f.gdn(exitGood, "apply", "--coordinated", "--accept-disruption", "--accept-impact", "--wait")
		}},
		"freeze": {want: "--override", publish: func(f fleet) {
			f.gdn(exitGood, "change", "freeze")
			f.gdn(exitGood, "apply", "--accept-disruption", "--override", "urgent")
			f.gdn(exitGood, "change", "resume")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startFleet(t, 1)
				tenant, _ := f.pipelines(1)[0].as("viewer", "viewer", nil)
				f.force("record add example.com db A 192.0.2.7")
				f.wantNoAcceptedHarm()
				f.answers("db.example.com", dns.TypeA, "192.0.2.7")
				f.gdn(exitGood, "record", "rm", rig.Zone, "db", "A")
				test.publish(f)
				for i := range 10 {
					f.setText(fmt.Sprint("later", i), "text")
				}
				tenant.wantNoAcceptedHarm()
				status, _ := f.gdn(exitGood, "status")
				wantTexts(t, status, acceptedHeading, "db.example.com", test.want)
				undo := commandIn(t, offeredUndo, status)
				f.prints([]string{"status", "--json"}, `"accepted"`)
				f.matches("history", `(?m)^v3 .*example\.com.*db.*192\.0\.2\.7`, `(?m)^v13 \*.*later9`)
				f.rejects([]string{"doctor", "db.example.com"}, "gdn "+strings.Join(undo, " "))
				f.rejects([]string{"doctor", "never.example.com"}, "gdn site add")

				f.gdn(exitGood, undo...)
				f.answers("db.example.com", dns.TypeA, "192.0.2.7")
				f.answers("later9.example.com", dns.TypeTXT, "text")
				f.wantNoAcceptedHarm()
				f.matches("history", `(?m)^v3 .*\(undone\)`)
			})
		})
	}
}

func TestAcceptedHarmIsListedForADayWhateverFollows(t *testing.T) {
	simulate(t, func(t *testing.T) {
		in := startIncident(t, 1)
		// A neighbour's script needs consent for some of its changes too.
		for i := range 200 {
			set := changeSet(op("add", fmt.Sprint("k", i), "A", "192.0.2.9"))
			if i%10 == 9 {
				set = disruptive(op("delete", fmt.Sprint("k", i-1), "A"))
			}
			in.neighbour.send(set)
		}
		in.restartControl(func() {})
		undo := "gdn undo " + in.mistake[:8]
		in.f.prints([]string{"status"}, undo, "ci@"+in.zone, "and more")
		in.f.prints([]string{"status", "--zone", in.zone}, undo)
		own, _ := in.tenant.gdn(exitGood, "status")
		wantTexts(t, own, undo)
		if strings.Contains(own, in.neighbour.zone) {
			t.Errorf("a tenant sees another's changes:\n%s", own)
		}
		in.f.Must(in.admin.CreateZone(t.Context(), client.NewZone{Name: "other.example"}))
		scoped, _ := in.as("other", "editor", &client.TokenScope{Actions: []string{"edit", "publish"}, Zones: []string{"other.example"}})
		scoped.wantNoAcceptedHarm()
		in.skipDay()
		in.f.wantNoAcceptedHarm()
	})
}

func TestHistoryOnlyNamesTheZonesBeyondItsLimit(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 0)
		for i := range 21 {
			f.force(fmt.Sprintf("zone create a%d.example", i), fmt.Sprintf("zone create b%d.example", i))
		}
		f.matches("history --limit 0", `\[b1.example\] added`, `\[a0.example\]; \[b0.example\]`)
	})
}

func TestRollbackWarnsThatItRestoresWhatWasUndone(t *testing.T) {
	for _, command := range []string{"rollback", "rollback --safe", "rollback --zone example.com", "rollback v2"} {
		t.Run(command, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startSite(t, 1)
				f.setText("mistake", "1")
				f.gdn(exitGood, "undo", ownLast)
				wantTexts(t, f.atTerminal(exitGood, strings.NewReader(""), strings.Fields(command)...), "brings back change")
				f.answers("mistake.example.com", dns.TypeTXT, "1")
			})
		})
	}
}

func TestRollbackThatDoesNotWaitClaimsNothingAboutNodes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		f.force("record add example.com db A 192.0.2.7")
		f.force("record rm example.com db A")
		f.Disconnect("edge-1")
		elapse(18 * time.Second)
		f.prints([]string{"rollback", "--wait=false"}, "rolled back to v2", "absent: edge-1")
	})
}

func TestUndoDoesNotWaitForANodeThatHasJustDied(t *testing.T) {
	simulate(t, func(t *testing.T) {
		in := startIncident(t, 3)
		in.f.Disconnect("edge-2")
		in.f.within(4*time.Second, "the command", func() {
			in.tenant.prints([]string{"undo", in.mistake}, "on 2 of 3 nodes so far", "gdn change wait")
		})
		in.wantOrigin(true, in.f.Nodes[0], in.f.Nodes[2])
	})
}

func TestRemovingTheLastReadyNodeAsksFirst(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 3)
		f.Nodes[2].Stop()
		f.atTerminal(exitGood, strings.NewReader(""), "node", "rm", "edge-2")
		wantTexts(t, f.atTerminal(exitError, strings.NewReader("n\n"), "node", "rm", "edge-1"), "last node")
		f.atTerminal(exitGood, strings.NewReader(""), "node", "rm", "edge-3")
		f.gdn(exitGood, "node", "rm", "edge-1")
	})
}

func TestTrialRunsRightAfterAnAdoption(t *testing.T) {
	for _, pause := range []time.Duration{5 * time.Second, 12 * time.Second} {
		t.Run(pause.String(), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				var cfg controlhost.ControlConfig
				f := startFleet(t, 2, rig.WithControl(func(c *controlhost.ControlConfig) { cfg = *c }))
				f.edit("1", f.Origin("page"))
				f.Publish()
				restore := f.backUpControl(cfg)
				f.setText("lost", "1")
				elapse(5 * time.Second)
				// After a long outage, the next failed poll is followed by up to a minute of backoff.
				f.Must(nil, f.Control.Close(t.Context()))
				elapse(3 * time.Minute)
				restore()
				elapse(pause)
				f.gdn(exitGood, "recover", "--adopt")
				elapse(2 * time.Second)
				f.edit("2", f.Origin("page"))
				f.within(5*time.Second, "the rollout", func() {
					f.gdn(exitGood, "apply", "--coordinated", "--accept-disruption", "--wait")
				})
			})
		})
	}
}

func TestRepairedVersionLeavesTheAcceptedHarm(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		f.edit("2", f.Origin("page"))
		f.force()
		f.prints([]string{"status"}, "gdn undo v2")
		f.edit("3", f.Origin("page"))
		f.force()
		if out, _ := f.gdn(exitGood, "status"); strings.Contains(out, "gdn undo v2") {
			t.Errorf("the status lists a version that has been replaced:\n%s", out)
		}
	})
}

func TestPredictedHarmPrecedesMereOverrides(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		f.Edit("db A 192.0.2.7")
		for i := range 11 {
			f.gdn(exitGood, "record", "add", rig.Zone, fmt.Sprint("unused", i), "A", "192.0.2.7")
		}
		f.gdn(exitGood, "record", "add", rig.Zone, "@", "TXT", "v=spf1 -all")
		f.force("zone create other.example")
		f.force("record set example.com @ TXT verification")
		for i := range 11 {
			f.gdn(exitGood, "record", "rm", rig.Zone, fmt.Sprint("unused", i), "A")
			f.prints([]string{"apply", "--zone", rig.Zone, "--accept-disruption"}, "1 of 2 zone(s)")
		}
		f.matches("status", `(?s)Harm was predicted.*SPF.*gdn undo v2\n.*No harm was predicted.*v13 of.*v12 of`)
	})
}

func TestUndoWithAnInvalidResultIsNotOffered(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		for _, names := range []string{"q", "q, filter"} {
			policy := "{query_mode: include, query_parameters: [" + names + "]}"
			f.atTerminal(exitGood, strings.NewReader(policy), "cache", "set", rig.Zone, "-")
			f.gdn(exitGood, "apply", "--coordinated", "--accept-disruption", "--accept-impact", "--wait")
		}
		status, _ := f.gdn(exitGood, "status")
		_, refusal := f.gdn(exitError, "undo", "v2")
		for _, out := range []string{status, refusal} {
			wantTexts(t, out, "relies on query mode of cache policy", "invalid", "gdn cache set example.com FILE")
		}
		if strings.Count(status, "gdn undo") != 1 {
			t.Errorf("the status must offer only the second undo:\n%s", status)
		}
	})
}

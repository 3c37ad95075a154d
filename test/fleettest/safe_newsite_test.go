package fleettest_test

import (
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// closedOrigin is an address at which nothing listens.
const closedOrigin = "127.0.0.1:9"

func startWithSiteOptions(t *testing.T) fleet {
	f := startFleet(t, 1)
	f.gdn(exitGood, "site", "add", "www.example.com", "--origin", f.Origin("page"), "--no-tls")
	f.gdn(exitGood, "record", "add", rig.Zone, "direct", "A", "192.0.2.1")
	f.gdn(exitGood, "apply", "--wait")
	f.reports(map[string]any{"cohort": true, "stale": false})
	f.crowd(5, "GET", "http://www.example.com/")
	f.gdn(exitGood, "site", "set", "www.example.com", "--path", "/zz", "--origin", f.Origin("page"))
	return f
}

func TestBrokenNewSiteOnlyWarnsInASafeTrial(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startWithSiteOptions(t)
		f.gdn(exitGood, "site", "add", "new.example.com", "--origin", closedOrigin, "--no-tls")
		out, notes := f.gdn(exitGood, "apply", "--safe")
		wantText(t, out+notes, "host new.example.com: returned 502", "no earlier visitors")
		for range 20 {
			f.crowd(5, "GET", "http://www.example.com/")
			f.crowd(5, "GET", "http://new.example.com/")
			elapse(3 * time.Second)
		}
		if c := f.lastChange(); c.Method != client.MethodTrial || c.Undone {
			t.Errorf("got %+v", c)
		}
	})
}

func TestBrokenNewSiteFailsAnExplicitTrial(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startWithSiteOptions(t)
		f.gdn(exitGood, "site", "add", "new.example.com", "--origin", closedOrigin, "--no-tls")
		out, notes := f.gdn(exitReverted, "apply", "--coordinated", "--confirm-window", "30s", "--wait", "--accept-disruption")
		if wantText(t, out+notes, "no earlier visitors", "--safe only warns"); strings.Contains(out+notes, "succeeded →") {
			t.Errorf("the new host is said to have worked:\n%s%s", out, notes)
		}
	})
}

func TestBrokenNewPoolWithEarlierVisitorsFailsASafeTrial(t *testing.T) {
	for name, args := range map[string]string{
		"path of a live site":   "set www.example.com --path /yy",
		"unproxied name":        "add direct.example.com --no-tls --replace",
		"target of a live name": "add new.example.com --no-tls --replace --redirect-from direct.example.com",
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startWithSiteOptions(t)
				f.gdn(exitGood, strings.Fields("site "+args+" --origin "+closedOrigin)...)
				plan, _ := f.gdn(exitGood, "plan", "--impact")
				out, notes := f.gdn(exitReverted, append([]string{"apply", "--safe"}, acceptFlag.FindAllString(plan, -1)...)...)
				wantText(t, out+notes, "no healthy origin")
			})
		})
	}
}

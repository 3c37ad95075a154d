package fleettest_test

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

func TestLearnedEntryBecomesACheckByCopyingIt(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		f.crowd(5, "GET", "http://www.example.com/about")
		elapse(time.Minute)
		out, _ := f.gdn(exitGood, "check", "list", rig.Zone)
		entry := regexp.MustCompile(`passed +1/1 +learned +- +(\S+/about.*?)  `).FindStringSubmatch(out)
		if entry == nil {
			t.Fatalf("the page was not learned:\n%s", out)
		}
		f.gdn(exitGood, "check", "add", rig.Zone, "about", entry[1])
		f.prints([]string{"check", "list", rig.Zone}, "Saved, but not live yet: about")
		out, _ = f.gdn(exitGood, "apply", "--safe", "-v")
		_, result, _ := strings.Cut(out, "✓")
		wantText(t, result, "example.com: 1 check passed")
		out, _ = f.gdn(exitGood, "check", "list", rig.Zone)
		if !regexp.MustCompile(`passed +1/1 +declared +about +` + regexp.QuoteMeta(entry[1])).MatchString(out) {
			t.Errorf("the check is not listed as it was added:\n%s", out)
		}
	})
}

func TestListShowsTheFailureOfOneNodeAndSkipsAbsentOnes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 5)
		f.edit("1", f.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/shop" && strings.HasPrefix(r.RemoteAddr, "127.0.2.2:") {
				w.WriteHeader(http.StatusForbidden)
			}
		}))
		f.gdn(exitGood, "check", "add", rig.Zone, "home", "http://www.example.com/")
		f.gdn(exitGood, "check", "add", rig.Zone, "shop", "http://www.example.com/shop")
		f.gdn(exitGood, "apply", "--direct", "--accept-disruption", "--wait")
		f.Nodes[0].Stop()
		out, _ := f.gdn(exitGood, "check", "list", rig.Zone)
		if !regexp.MustCompile(`^RESULT.*\nfailed +1/3 +declared +shop .*403.*\npassed +3/3 +declared +home `).MatchString(out) {
			t.Errorf("gdn check list:\n%s", out)
		}

		for _, n := range f.Nodes[1:] {
			n.Stop()
		}
		list, err := f.API.RunChecks(t.Context(), rig.Zone, client.CheckQuery{})
		if f.Must(list, err); list.Unavailable != evidence.ListNoNode {
			t.Errorf("without nodes: %+v", list)
		}
		_, errs := f.gdn(exitError, "check", "list", rig.Zone)
		wantText(t, errs, "no node is present")
	})
}

func TestNewSiteWithAClosedPortIsPublishedWithAWarning(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		f.gdn(exitGood, "site", "add", "app.example.com", "--no-tls", "--origin", "http://"+rig.Refused)
		for _, args := range [][]string{{"plan", "--impact"}, {"apply", "--safe"}} {
			out, _ := f.gdn(exitGood, args...)
			if !regexp.MustCompile(`(?m)^warning: app.example.com: .*refuse`).MatchString(out) || strings.Contains(out, "no effect found") {
				t.Errorf("gdn %s:\n%s", args[0], out)
			}
		}
		f.prints([]string{"change", "show", f.lastChange().ID}, "warning    app.example.com: ")
	})
}

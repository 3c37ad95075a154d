package fleettest_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/fleettest/rig"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/controlhost"
)

// burstSize stays below the limit on the TCP connections of one client.
const burstSize = 30

const combinedMessage = "combined dynamic updates"

// burst gives many names a value at once.
func (u updater) burst(value string) {
	u.f.t.Helper()
	u.eachName(burstSize, func(name string) []string {
		return []string{"delete " + name + " TXT", "add " + name + " TXT " + value}
	})
	u.hasBurst(u.f.Nodes[0], value)
	elapse(time.Millisecond) // until the connections are closed
}

func (u updater) hasBurst(n *rig.Node, value string) {
	u.f.t.Helper()
	for i := range burstSize {
		m, err := n.Lookup(fmt.Sprintf("host%d.%s", i, u.zone), dns.TypeTXT)
		if err != nil || len(m.Answer) != 1 || dns.Field(m.Answer[0], 1) != value {
			u.f.t.Fatalf("%s, host%d: got %v, %v, want %s", n.Name, i, m, err, value)
		}
	}
}

// beginBurst sends updates until their changes are combined and wait, which depends on how they interleave.
func (u updater) beginBurst() {
	u.f.t.Helper()
	// The first updates of a burst arrive alone. Their version must be out of the way.
	u.burst("first")
	elapse(150 * time.Millisecond)
	for round := range 40 {
		u.burst(fmt.Sprint(round))
		page, err := u.admin.Changes(u.f.t.Context(), client.ChangeOptions{Zone: u.zone, Open: true})
		u.f.Must(page, err)
		isSingle := func(c client.Change) bool { return c.Message != combinedMessage }
		if len(page.Items) > 0 && !slices.ContainsFunc(page.Items, isSingle) {
			return
		}
	}
	u.f.t.Fatal("no updates were combined")
}

func TestBurstSurvivesFailures(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var cfg controlhost.ControlConfig
		f := startKeyedFleet(t, 2, rig.WithControl(func(c *controlhost.ControlConfig) { cfg = *c }))
		tenants := f.pipelines(2)
		u, other := tenants[0].addKey(client.NewTSIGKey{Name: "ddns"}), tenants[1].addKey(client.NewTSIGKey{Name: "ddns"})
		wantEverywhere := func(value string) {
			t.Helper()
			elapse(15 * time.Second)
			u.wantPublished("host29", value)
			for _, n := range f.Nodes {
				u.hasBurst(n, value)
			}
		}

		f.Must(u.admin.AddRecord(t.Context(), u.zone, api.RecordEdit{Name: "tried", Type: "TXT", Content: "new"}))
		id := f.StartRollout(window(10*time.Minute, 5*time.Minute))
		f.answers("tried."+u.zone, dns.TypeTXT, "new")
		u.burst("trial")
		f.gdn(exitGood, "rollout", "revert", id)
		f.AwaitEnd(id, barrier.Reverted)
		wantEverywhere("trial")

		f.Nodes[1].Crash()
		u.burst("dead")
		var beside sync.WaitGroup
		beside.Go(func() { other.exchange(f.Nodes[0], "add host0 TXT other") })
		u.burst("crash")
		beside.Wait()
		f.Nodes[0].Crash()
		f.RestartControl()
		f.Nodes[0].Start()
		u.hasBurst(f.Nodes[0], "crash")
		f.Nodes[1].Start()
		wantEverywhere("crash")
		other.wantPublished("host0", "other")

		u.burst("early")
		u.burst("backup")
		f.gdn(exitGood, "change", "freeze")
		elapse(5 * time.Second)
		restore := f.backUpControl(cfg)
		u.burst("restore")
		restore()
		elapse(30 * time.Second)
		f.gdn(exitGood, "change", "resume")
		wantEverywhere("restore")
	})
}

func TestInvalidUpdateDoesNotWithdrawThoseCombinedWithIt(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 1)
		u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "ddns"})
		u.beginBurst()
		u.eachName(burstSize, func(name string) []string { return []string{"add " + name + ".new TXT x"} })
		f.Must(u.admin.AddRecord(t.Context(), u.zone, api.RecordEdit{Name: "host0.new", Type: "CNAME", Content: "example.net."}))
		f.Publish()
		elapse(10 * time.Second)
		if n := u.unfinished(); n > 0 {
			t.Errorf("%d changes wait", n)
		}
		page, err := u.admin.Changes(t.Context(), client.ChangeOptions{Zone: u.zone})
		f.Must(page, err)
		if !slices.ContainsFunc(page.Items, func(c client.Change) bool { return c.Message == combinedMessage && c.State == client.ChangeFailed }) {
			t.Error("no combined change has failed")
		}
		u.serves("host0.new", dns.TypeCNAME, 1)
		for i := 1; i < burstSize; i++ {
			u.serves(fmt.Sprintf("host%d.new", i), dns.TypeTXT, 1)
		}
	})
}

// The control plane reads the zone for a burst's next batch before its updates arrive.
func TestUpdateRightAfterABurstSeesANewVersion(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 1)
		u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "ddns"})
		f.Must(u.admin.AddRecord(t.Context(), u.zone, api.RecordEdit{Name: "manual", Type: "TXT", Content: "new"}))
		for round := range 3 {
			u.eachName(20, func(name string) []string { return []string{fmt.Sprint("add ", name, " TXT ", round)} })
		}
		f.Must(f.API.Apply(t.Context(), api.ApplyRequest{}))
		u.want("NOERROR", "present manual TXT", "add host0 TXT last")
		u.wantPublished("host0", "0", "1", "2", "last")
	})
}

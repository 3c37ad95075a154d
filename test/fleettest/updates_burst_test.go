package fleettest_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// burstSize stays below the limit on the TCP connections of one client.
const burstSize = 30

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
		synctest.Wait() // until the node has seen the earlier connections close
		m, err := n.Lookup(fmt.Sprintf("host%d.%s", i, u.zone), dns.TypeTXT)
		if err != nil || len(m.Answer) != 1 || dns.Field(m.Answer[0], 1) != value {
			u.f.t.Fatalf("%s, host%d: got %v, %v, want %s", n.Name, i, m, err, value)
		}
	}
}

func (u updater) servedUpdates() (n int) {
	page, err := u.admin.Changes(u.f.t.Context(), client.ChangeOptions{Zone: u.zone, PageOptions: client.PageOptions{Limit: 1000}})
	u.f.Must(page, err)
	for _, c := range page.Items {
		if c.State == client.ChangeServed && c.Author == "tsig:"+u.key.Name {
			n++
		}
	}
	return n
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

		id := u.startTrial()
		u.burst("trial")
		u.revertTrial(id)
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
		// The nodes send back the updates that the backup lacks. If a node that has only some of them
		// is first, those are queued twice. Wait until the queue has cancelled the duplicates.
		elapse(time.Minute)
		wantEverywhere("restore")
		if got, want := u.servedUpdates(), 6*burstSize; got != want {
			t.Errorf("%d updates are served, want %d", got, want)
		}
	})
}

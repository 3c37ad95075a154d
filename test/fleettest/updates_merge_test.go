package fleettest_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// processorTime returns the CPU time of this process, which a simulated clock does not affect.
func processorTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it fails only for an invalid argument
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// eachName sends one update for each of some names, all at once.
func (u updater) eachName(names int, lines func(name string) []string) {
	var running sync.WaitGroup
	for i := range names {
		running.Go(func() {
			if got := u.exchange(u.f.Nodes[0], lines(fmt.Sprint("host", i))...); got != "NOERROR" {
				u.f.t.Errorf("the update of host%d got %s", i, got)
			}
		})
	}
	if running.Wait(); u.f.t.Failed() {
		u.f.t.FailNow()
	}
}

func (u updater) unfinished() int {
	page, err := u.admin.Changes(u.f.t.Context(), client.ChangeOptions{Zone: u.zone, Open: true})
	u.f.Must(page, err)
	return len(page.Items)
}

// With GUARDYN_TEST_SOAK, there are 10,000 updates, and the test logs the cost of each thousand.
func TestWaitingUpdatesGrowWithRecordSets(t *testing.T) {
	const names = 20
	rounds := 40
	if os.Getenv("GUARDYN_TEST_SOAK") != "" {
		rounds = 500
	}
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 1)
		tenants := f.pipelines(2)
		u, other := tenants[0].addKey(client.NewTSIGKey{Name: "ddns"}), tenants[1].addKey(client.NewTSIGKey{Name: "ddns"})
		id := u.startTrial()
		began := processorTime()
		for round := 1; round <= rounds; round++ {
			u.eachName(names, func(name string) []string {
				add := fmt.Sprintf("add %s TXT %d", name, round)
				if len(name) == len("host0") { // clients replace a value in both ways
					return []string{fmt.Sprintf("remove %s TXT %d", name, round-1), add}
				}
				return []string{"delete " + name + " TXT", add}
			})
			if round%50 == 0 {
				t.Logf("%d updates: the last thousand took %s of CPU time", round*names, processorTime()-began)
				began = processorTime()
			}
		}
		u.everyNodeHas("host0", fmt.Sprint(rounds))
		u.revertTrial(id)
		other.want("NOERROR", "add host0 TXT other")

		f.Nodes[0].Crash()
		f.RestartControl()
		f.Nodes[0].Start()
		elapse(5 * time.Second)
		for _, name := range []string{"host0", "host19"} {
			u.everyNodeHas(name, fmt.Sprint(rounds))
		}
		for i := range names {
			u.wantPublished(fmt.Sprint("host", i), fmt.Sprint(rounds))
		}
		other.wantPublished("host0", "other")
	})
}

// randomValues returns the lines that add values which do not compress.
func randomValues(name string, n int) (lines []string) {
	for range n {
		line := "add " + name + " TXT "
		for range 8 {
			line += rand.Text()
		}
		lines = append(lines, line)
	}
	return lines
}

func TestMergedUpdatesKeepTheirKeys(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, database rig.Option) {
		f := startKeyedFleet(t, 1, database)
		p := f.pipelines(1)[0]
		kept, leaked := p.addKey(client.NewTSIGKey{Name: "kept"}), p.addKey(client.NewTSIGKey{Name: "leaked"})
		id := kept.startTrial()
		leaked.want("NOERROR", "add shared TXT leaked")
		value := func(i int) string { return fmt.Sprint("value", i) }
		for i := range 14 {
			filler := append([]string{"delete filler TXT"}, randomValues("filler", 12)...)
			kept.want("NOERROR", append(filler, "remove shared TXT "+value(i-1), "add shared TXT "+value(i))...)
		}
		if n := kept.unfinished(); n > 11 {
			t.Errorf("%d changes wait", n)
		}
		kept.serves("shared", dns.TypeTXT, 2)
		f.Must(p.admin.RevokeTSIGKey(t.Context(), p.zone, "leaked"))
		kept.revertTrial(id)
		kept.wantSettledAs("shared", "leaked", value(13))
		f.prints([]string{"audit", "--all"}, "tsig:leaked", "tsig:kept")
	})
}

func TestFreezeDoesNotLetUpdatesFillTheQueue(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 1)
		u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "ddns"})
		f.gdn(exitGood, "change", "freeze")
		for round := range 11 {
			u.eachName(30, func(name string) []string { return []string{fmt.Sprintf("add %s.r%d TXT x", name, round)} })
		}
		elapse(5 * time.Second)
		if n := u.unfinished(); n > 30 {
			t.Errorf("%d changes wait", n)
		}

		// So does one that does not fit in the log.
		u.want("NOERROR", append(beyondTheLog(), "add large TXT served")...)
		elapse(5 * time.Second)
		u.everyNodeHas("large", "served")
	})
}

func TestRestoreDoesNotBringBackAReplacedOrCancelledUpdate(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var cfg controlhost.ControlConfig
		f := startKeyedFleet(t, 1, rig.WithControl(func(c *controlhost.ControlConfig) { cfg = *c }))
		u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "ddns"})
		f.gdn(exitGood, "change", "freeze")
		value := func(i int) string { return fmt.Sprint(i, strings.Repeat("x", 250)) }
		u.want("NOERROR", "add kept TXT x")
		u.want("NOERROR", "add host TXT "+value(0))
		u.want("NOERROR", "add undone TXT x")
		restore := f.backUpControl(cfg)
		f.gdn(exitGood, "change", "cancel", u.last().ID)
		for i := range 14 {
			u.want("NOERROR", "remove host TXT "+value(i), "add host TXT "+value(i+1))
		}

		restore()
		elapse(time.Millisecond) // the node has yet to return its log
		f.gdn(exitGood, "change", "resume")
		elapse(untilFolded)
		u.wantPublished("host", value(14))
		u.wantPublished("kept", "x")
		u.everyNodeHas("undone")
	})
}

// backUpControl returns a function that replaces the control plane with one on the backup.
func (f fleet) backUpControl(cfg controlhost.ControlConfig) (restore func()) {
	ctx := f.t.Context()
	backup := filepath.Join(f.t.TempDir(), "backup.db")
	f.Must(nil, store.Backup(ctx, cfg.DatabaseURL, backup))
	return func() {
		cfg.Listen, cfg.DatabaseURL = f.Control.Addr(), "sqlite:"+backup
		f.Must(nil, f.Control.Close(ctx))
		plane, err := controlhost.StartControl(ctx, cfg)
		f.Must(plane, err)
		f.t.Cleanup(func() { f.Must(nil, plane.Close(context.Background())) })
	}
}

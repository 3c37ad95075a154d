//go:build integration

package e2e_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

func TestIntegrationAcknowledgedUpdatesSurviveKills(t *testing.T) {
	t.Parallel()
	const clients, betweenKills = 4, 100
	postgres := startPostgres(t)
	f := newUpdateFleetOf(t, postgres.URL("postgres"), 1)
	node, key := f.nodes[0], f.addTSIGKey("dhcp", "--allow", "update")

	var count atomic.Int64
	var acknowledged [clients][]dns.RR
	var sending sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer sending.Wait()
	defer stop()
	for client := range clients {
		sending.Go(func() {
			for n := 0; wait.Sleep(ctx, 20*time.Millisecond); n++ {
				// Long values fill the log, so that the kills also meet folds.
				rr := must(dns.NewRR(fmt.Sprintf("host%d-%d.example.com. 60 TXT %0200d", client, n, n)))
				if replaceSet(node.dns, key, rr) == nil {
					acknowledged[client] = append(acknowledged[client], rr)
					count.Add(1)
				}
			}
		})
	}
	awaitUpdates := func() {
		want := count.Load() + betweenKills
		f.await("more updates", func() error {
			if got := count.Load(); got < want {
				return fmt.Errorf("%d of %d are acknowledged", got, want)
			}
			return nil
		})
	}

	type victim struct{ kill, start func() }
	database := victim{func() { must(0, postgres.Kill()) }, func() {
		// It refuses to start until the kernel has released the shared memory of the killed processes.
		f.await("PostgreSQL", func() error { return postgres.Resume(t.Context()) })
	}}
	control := victim{func() { f.control.Kill() }, f.startControl}
	edge := victim{func() { node.Kill() }, node.start}
	for _, victims := range [][]victim{{control}, {edge}, {database}, {database, control, edge}} {
		awaitUpdates()
		for _, v := range victims {
			v.kill()
		}
		for _, v := range victims {
			v.start()
		}
	}
	awaitUpdates()
	stop()
	sending.Wait()

	all := slices.Concat(acknowledged[:]...)
	f.await("every acknowledged update", func() error {
		saved := f.gdn("record", "list", "example.com")
		for _, rr := range all {
			if err := servesOnly(node.dns, rr); err != nil {
				return err
			}
			if name := strings.TrimSuffix(rr.Header().Name, "."); !strings.Contains(saved, name) {
				return fmt.Errorf("the record list lacks %s", name)
			}
		}
		return nil
	})
	t.Logf("%d acknowledged updates, in %d versions", len(all), must(node.version()))
}

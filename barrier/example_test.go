package barrier_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/barrier/memory"
	"github.com/guardyn-edge/guardyn/barrier/slotfile"
)

// server is a host whose configuration is its number of workers.
type server struct {
	barrier.HostDefaults
	workers    atomic.Int64
	firstSwap  sync.Once
	configured chan struct{} // closed by the first swap
}

// serve stands for the server's work. It must not begin without a configuration, even after a restart.
func (s *server) serve(ctx context.Context) {
	select {
	case <-s.configured:
		log.Printf("serving with %d workers", s.workers.Load()) // a real server would listen here
	case <-ctx.Done():
	}
}

// Prepare validates a configuration without applying it. An error aborts the rollout.
func (s *server) Prepare(_ context.Context, _ barrier.Pointer, config []byte) (barrier.Prepared, error) {
	n, err := strconv.ParseInt(string(config), 10, 64)
	if err != nil {
		return nil, err
	}
	return barrier.SwapFunc(func(context.Context) error {
		s.workers.Store(n)
		s.firstSwap.Do(func() { close(s.configured) })
		return nil
	}), nil
}

// Converged is the health check during a trial. Failed reverts the change at once. Without it, the
// server would have most of the confirm window to become healthy.
func (s *server) Converged(context.Context) (barrier.Health, error) {
	n := s.workers.Load()
	if n <= 0 {
		return barrier.Health{Failed: true, Detail: "no workers"}, nil
	}
	return barrier.Health{Converged: true, Detail: fmt.Sprintf("%d workers", n)}, nil
}

// Three servers receive an initial configuration, then a good, an invalid and a harmful change.
func Example() {
	if err := runServers(); err != nil {
		log.Fatal(err)
	}
	// Output:
	// 4 workers: committed
	// 8 workers: confirmed
	// many workers: aborted
	// 0 workers: reverted
}

func runServers() error {
	dir, err := os.MkdirTemp("", "barrier-example")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	store := memory.New(memory.Options{}) // separate processes need sqlstore, dynamo or remote
	ids := []barrier.MemberID{"a", "b", "c"}
	if _, err := store.SetRoster(ctx, 0, ids); err != nil {
		return err
	}
	for _, id := range ids {
		slots, err := slotfile.Open(filepath.Join(dir, string(id)))
		if err != nil {
			return err
		}
		host := &server{configured: make(chan struct{})}
		running.Go(func() { host.serve(ctx) })
		member, err := barrier.NewMember(ctx, barrier.MemberOptions{
			ID: id, Store: store, Artefacts: store, Slots: slots, Host: host,
		})
		if err != nil {
			return err
		}
		if _, err := member.Poll(ctx); err != nil { // join before the first proposal
			return err
		}
		running.Go(func() {
			defer slots.Close()
			if err := member.Run(ctx); err != nil {
				log.Printf("member %s: %v", id, err)
			}
		})
	}
	// The first decision takes one lease period, so this example shortens it.
	coordinator := barrier.NewCoordinator(barrier.CoordinatorOptions{
		Store: store, Leases: store, Lease: 100 * time.Millisecond,
	})
	running.Go(func() { coordinator.Run(ctx) })

	proposer := barrier.Proposer{Store: store, Artefacts: store, Host: barrier.HostDefaults{}}
	for _, change := range []struct {
		config       string
		window, soak time.Duration
	}{
		{config: "4"}, // no window: there is nothing to revert to yet
		{"8", 10 * time.Minute, 100 * time.Millisecond},
		{"many", 10 * time.Minute, 100 * time.Millisecond},
		{"0", 10 * time.Minute, 100 * time.Millisecond},
	} {
		rollout, err := proposer.Propose(ctx, []byte(change.config), barrier.Proposal{
			Proposer: "example", Window: change.window, Soak: change.soak,
		})
		if err != nil {
			return err
		}
		outcome, err := barrier.Await(ctx, store, rollout.Ref)
		if err != nil {
			return err
		}
		fmt.Printf("%s workers: %s\n", change.config, outcome.State)
	}
	return nil
}

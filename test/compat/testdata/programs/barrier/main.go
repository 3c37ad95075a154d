// This program rolls a greeting out to three members.
package main

import (
	"context"
	"fmt"
	"log"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/barrier/memory"
	"github.com/guardyn-edge/guardyn/barrier/slotfile"
)

// host is a member whose configuration is one text.
type host struct {
	swapped chan<- string
}

func (h host) Prepare(_ context.Context, _ barrier.Pointer, text []byte) (barrier.Prepared, error) {
	return prepared{string(text), h.swapped}, nil
}

func (host) Digest(text []byte) (barrier.Digest, error) { return "text:" + barrier.Digest(text), nil }

func (host) Classify(context.Context, barrier.Pointer, []byte) (class barrier.Class, err error) {
	return class, nil
}

func (host) Converged(context.Context) (barrier.Health, error) {
	return barrier.Health{Converged: true}, nil
}

type prepared struct {
	text    string
	swapped chan<- string
}

func (p prepared) Swap(context.Context) error {
	p.swapped <- p.text
	return nil
}

func (prepared) Discard()            {}
func (prepared) BuildDigest() string { return "" }

func main() {
	ctx, stop := context.WithCancel(context.Background())
	store := memory.New(memory.Options{})
	members := []barrier.MemberID{"a", "b", "c"}
	must(store.SetRoster(ctx, 0, members))

	swapped := make(chan string, len(members))
	var running sync.WaitGroup
	for _, id := range members {
		h := host{swapped: swapped}
		slots := must(slotfile.Open(string(id)))
		m := must(barrier.NewMember(ctx, barrier.MemberOptions{ID: id, Store: store, Artefacts: store, Slots: slots, Host: h}))
		m.Poll(ctx) // a member must join before the proposal to vote on it
		running.Go(func() { m.Run(ctx) })
	}
	coordinator := barrier.NewCoordinator(barrier.CoordinatorOptions{Store: store, Leases: store, Lease: time.Second})
	running.Go(func() { coordinator.Run(ctx) })

	proposer := barrier.Proposer{Store: store, Artefacts: store, Host: host{}}
	must(proposer.Propose(ctx, []byte("hello"), barrier.Proposal{Proposer: "program"}))
	for range members {
		fmt.Println("a member serves", <-swapped)
	}
	stop()
	running.Wait()
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

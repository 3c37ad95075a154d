package rig

import (
	"fmt"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// Zone is the zone that Edit changes.
const Zone = "example.com"

// Edit replaces the records of Zone in the draft, and creates the zone if necessary. A record is a
// line of a zone file, such as "www A 192.0.2.1" or "www A 192.0.2.1 ; proxied".
func (f *Fleet) Edit(records ...string) {
	f.t.Helper()
	if !f.hasZone {
		f.Must(f.API.CreateZone(f.t.Context(), client.NewZone{Name: Zone}))
		f.hasZone = true
	}
	file := "$TTL 300\n" + strings.Join(records, "\n") + "\n"
	f.Must(f.API.ImportZone(f.t.Context(), Zone, strings.NewReader(file), client.ImportOptions{Replace: true, YesDelete: true}))
}

// Publish applies the draft directly, and waits until the nodes in f.Nodes serve it.
func (f *Fleet) Publish() {
	f.t.Helper()
	res, err := f.API.Apply(f.t.Context(), client.ApplyRequest{AcceptDisruption: true, Rollout: &client.RolloutOptions{Mode: "direct"}})
	if err != nil || !res.Applied {
		f.t.Fatalf("not applied: %+v, %v", res, err)
	}
	f.AwaitGeneration(res.Generation, f.Nodes...)
}

// AwaitGeneration waits until the nodes serve a generation.
func (f *Fleet) AwaitGeneration(generation uint64, nodes ...*Node) {
	f.t.Helper()
	for _, n := range nodes {
		testwait.Eventually(f.t, n.Name, func() error {
			if got := n.Status().Generation; got != generation {
				return fmt.Errorf("it serves generation %d, want %d", got, generation)
			}
			return nil
		})
	}
}

// Propose calls Edit and starts a coordinated rollout with the default options. It returns its ID.
func (f *Fleet) Propose(records ...string) string {
	f.t.Helper()
	f.Edit(records...)
	return f.StartRollout(&client.RolloutOptions{Mode: "coordinated"})
}

// StartRollout starts a rollout of the draft and returns its ID.
func (f *Fleet) StartRollout(o *client.RolloutOptions) string {
	f.t.Helper()
	res, err := f.API.Apply(f.t.Context(), client.ApplyRequest{AcceptDisruption: true, Rollout: o})
	if err != nil || res.Rollout == nil || !res.Rollout.Open {
		f.t.Fatalf("not proposed: %+v, %v", res, err)
	}
	return res.Rollout.ID
}

// Rollout returns the current state of a rollout.
func (f *Fleet) Rollout(id string) *client.Rollout {
	f.t.Helper()
	ro, err := f.API.Rollout(f.t.Context(), id)
	f.Must(ro, err)
	return ro
}

// WantState fails the test unless a rollout is in a state now.
func (f *Fleet) WantState(id string, want barrier.State) *client.Rollout {
	f.t.Helper()
	ro := f.Rollout(id)
	if ro.State != string(want) {
		f.t.Fatalf("the rollout is %s, want %s: %+v", ro.State, want, ro)
	}
	return ro
}

// AwaitEnd waits until a rollout has ended, and fails the test unless it ended in a state.
func (f *Fleet) AwaitEnd(id string, want barrier.State) *client.Rollout {
	f.t.Helper()
	for ro := f.Rollout(id); ro.Open; {
		var err error
		ro, err = f.API.AwaitRollout(f.t.Context(), id, ro.Seen, 20*time.Second)
		f.Must(ro, err)
	}
	return f.WantState(id, want)
}

package authority

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/dnsupdate"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// The log of a zone follows the queue. As with heads, a loop compares the two, which covers every way
// in which a change can end and repairs a missed step.

// deliveryGrace is how long a full log keeps a published update for a node that lacks its version.
const deliveryGrace = 10 * time.Second

// withoutDelivered drops the first entries that all nodes have in their snapshots, or that were
// published before cutoff. Snapshots and states travel apart, so dropping an entry as soon as it is
// published would bring the older value back for a moment.
func withoutDelivered(entries zonedns.Entries, nodes fleet.Active, cutoff time.Time) zonedns.Entries {
	for i, e := range entries {
		lacks := func(n model.Node) bool { return n.Acked != nil && !e.In(n.Acked.Epoch, n.Acked.Generation) }
		awaited := e.Published.At.Time().After(cutoff) && slices.ContainsFunc(nodes, lacks)
		if e.Pending() || awaited {
			return entries[i:]
		}
	}
	return nil
}

// withoutAbsent returns the nodes for which a log keeps its published entries. A dead one would keep it full.
func (s *Updates) withoutAbsent(ctx context.Context, nodes fleet.Active) fleet.Active {
	census, err := s.states.presence.RecentCensus(ctx)
	if err != nil { // the entries only stay longer
		return nodes
	}
	absent := map[string]bool{}
	for _, n := range census.Absent() {
		absent[n.ID] = true
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(n model.Node) bool { return absent[n.ID] })
}

func (s *Updates) outcomesOf(ctx context.Context, state *zonedns.State) (dnsupdate.Outcomes, error) {
	var ids []string
	for _, e := range state.Updates.Entries {
		if e.Pending() {
			ids = append(ids, e.Change())
		}
	}
	if ids == nil {
		return nil, nil
	}
	return s.states.updates.Outcomes(ctx, state.Zone, ids)
}

// settleUpdates brings the logs of all zones up to date.
func (k *Keeper) settleUpdates(ctx context.Context) (err error) {
	for name, state := range k.rows {
		written, failure := k.updates.settle(ctx, state)
		if written { // that has moved the head too, and the row will be read again
			delete(k.stale, name)
		}
		// A row that the database has lost comes back from the nodes.
		if !errors.Is(failure, model.ErrNotFound) && !errors.Is(failure, model.ErrConflict) {
			err = errors.Join(err, failure)
		}
	}
	return err
}

// settle records in a zone's log what has become of its changes. seen may be outdated.
func (s *Updates) settle(ctx context.Context, seen *zonedns.State) (written bool, _ error) {
	outcomes, err := s.outcomesOf(ctx, seen)
	if err != nil || len(outcomes) == 0 {
		return false, err
	}
	if _, written = outcomes.Settle(seen.Updates.Entries); written {
		if err := s.record(ctx, seen, outcomes); err != nil {
			return false, err
		}
	}
	if slices.ContainsFunc(seen.Updates.Entries, outcomes.Orphaned) {
		err = s.requeue(ctx, seen.Name)
	}
	return written, err
}

func (s *Updates) record(ctx context.Context, seen *zonedns.State, outcomes dnsupdate.Outcomes) error {
	l, err := s.states.state.Refresh(ctx)
	if err != nil {
		return err
	}
	p, err := s.states.open(ctx, l)
	if err != nil {
		return err
	}
	nodes, err := s.states.nodes.Active(ctx)
	if err != nil {
		return err
	}
	var served zonedns.Activation
	if z := model.ZoneIn(p.snap, seen.Zone); z != nil {
		served = s.states.activation(p, z)
	}
	_, err = s.states.update(ctx, seen.Name, zonedns.MaxSize, func(r *zonedns.Row, now time.Time) error {
		entries, changed := outcomes.Settle(r.Updates.Entries)
		if !changed { // a batch or another control plane was first
			return model.ErrConflict
		}
		r.Updates.Replace(withoutDelivered(entries, nodes, time.Time{}), now)
		if served.Zone != nil {
			r.Follow(served, now)
		}
		return nil
	})
	return err
}

// requeue gives the orphaned updates of a zone new changes. Nodes serve them in the meantime.
func (s *Updates) requeue(ctx context.Context, name zone.Name) error {
	// In this order, the outlook shows the result of every rollout that is not seen to be open.
	rollingOut, err := s.queue.RolloutOpen(ctx)
	if err != nil {
		return err
	}
	seen, o, err := s.readZone(ctx, name)
	if errors.Is(err, errKey) { // the zone is not served at present
		return nil
	}
	if err != nil || o.Recovering {
		return err
	}
	outcomes, err := s.outcomesOf(ctx, &seen.State)
	if err != nil {
		return err
	}
	entries, _ := outcomes.Settle(seen.Updates.Entries)
	for _, e := range entries {
		c := outcomes[e.Change()]
		switch {
		case c == nil || !outcomes.Orphaned(e):
		case c.Superseded != nil:
			undecided := rollingOut && len(outcomes.Survivors(e, o.Live)) == len(e.Edits)
			if undecided { // the later change may yet be confirmed
				return nil
			}
		case c.Reason.Code == change.CodeHistoryLost:
			if held, err := s.heldSince(ctx, &seen, c.Epoch); !held {
				return err
			}
		}
	}

	entries, again := outcomes.Split(entries, o.Live)
	in := Intake{Zone: seen.Zone, After: o.Newest}
	for _, e := range again {
		c := s.newChange(o.Zone, authorOf(e, &seen), dnsupdate.OpsOf(e.Edits))
		c.Log()
		e.Requeued = c.ID
		entries = append(entries, e)
		in.Changes = append(in.Changes, c)
	}
	_, err = s.states.accept(ctx, o.Zone, in, func(r *zonedns.Row, now time.Time) error {
		if r.Updates.Lineage.Last() != seen.Updates.Lineage.Last() {
			return model.ErrConflict
		}
		r.Updates.Replace(entries, now)
		return nil
	})
	return err
}

// authorOf returns the author of a logged update. The update outlasts its key, whose name and grant the
// log does not have.
func authorOf(e zonedns.Entry, r *zonedns.Row) change.Author {
	if at := slices.IndexFunc(r.Access, func(k zonedns.AccessKey) bool { return k.Created == e.Key }); at >= 0 {
		return change.KeyAuthor(r.Zone, &r.Access[at], "")
	}
	revoked := &zonedns.AccessKey{Name: zone.MustName("revoked"), Created: e.Key}
	for _, edit := range e.Edits {
		revoked.Names = append(revoked.Names, edit.Name)
	}
	return change.KeyAuthor(r.Zone, revoked, "")
}

// heldSince reports whether a node has accepted r since the recovery that began an epoch. Until then,
// the log may be that of a backup, with updates that later ones have replaced.
func (s *Updates) heldSince(ctx context.Context, r *zonedns.Row, epoch uint64) (bool, error) {
	holdings, err := s.states.store.Holdings(ctx)
	if err != nil || r.Head.Epoch < epoch {
		return false, err
	}
	for _, h := range holdings {
		rejects := slices.ContainsFunc(h.Failures, func(f zonedns.Failure) bool { return f.Zone == r.Name })
		if h.Sequence >= r.Sequence && !rejects {
			return true, nil
		}
	}
	return false, nil
}

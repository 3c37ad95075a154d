package authority

import (
	"context"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/dnsupdate"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	// minMergeSaving is the size of the replaced updates that a log may keep, in bytes. Merging fewer
	// would cost more than it saves.
	minMergeSaving = 8 << 10
	// stuckAfter is how long a change waits before the queue counts as held, whatever the cause.
	stuckAfter = 30 * time.Second
	// heldPause is how long a burst may overlook that the queue is held. Its updates wait all the same,
	// but may share their changes.
	heldPause = 250 * time.Millisecond
)

// MergeStore keeps the cost of an update from growing with the number of those that wait.
type MergeStore interface {
	// IDsSince returns the IDs of at least the changes that ChangeStore.Since does, in no order.
	IDsSince(ctx context.Context, id zone.ID, version uint64) ([]string, error)
	// Merge is like UpdateStore.Accept, and also stores the end of the replaced changes. It returns
	// ErrConflict if one of them has left the queue. The limits of the queue do not apply.
	Merge(ctx context.Context, name zone.Name, in Intake, replaced []*change.Change, f func(*zonedns.Row, time.Time) (publish bool, err error)) (zonedns.Row, error)
}

// mergeWaiting replaces the zone's waiting updates with their net effect, so that the log and the queue
// grow with the record sets and not with their history. It reports whether it has done so.
func (b *batch) mergeWaiting(ctx context.Context) (merged bool, _ error) {
	// While the queue moves, merging would only compete with publishing.
	if !b.held || !b.mayMerge(&b.basis) {
		return false, nil
	}
	unfinished, err := b.Updates.changes.Since(ctx, b.row.Zone, b.outlook.Version)
	if err != nil {
		return false, err
	}
	log := b.row.Updates.Entries
	waiting := dnsupdate.Waiting{Published: b.outlook.Live, Outdated: b.before.Outdated, Log: log, Changes: unfinished}
	merges := waiting.Merges(minMergeSaving)
	if len(merges) == 0 {
		return false, nil
	}

	in := Intake{Zone: b.row.Zone, After: b.outlook.Newest}
	var replaced []*change.Change
	for _, m := range merges {
		ids := []string{}
		for _, u := range m.Net {
			c := b.newChange(b.outlook.Zone, u.Author, dnsupdate.OpsOf(u.Edits))
			c.Message = "merged dynamic updates"
			c.Log()
			ids = append(ids, c.ID)
			in.Changes = append(in.Changes, c)
		}
		log = m.ApplyTo(log, ids)
		replaced = append(replaced, m.Replaced...)
	}
	for _, c := range replaced {
		c.State, c.UpdatedAt = change.Cancelled, b.states.clock.DatabaseNow()
		c.Reason = change.Because(change.CodeMerged, "it was merged with later updates of the same names")
	}
	err = b.states.merge(ctx, b.merges, b.outlook.Zone, in, replaced, func(r *zonedns.Row, now time.Time) error {
		if r.Updates.Lineage.Last() != b.row.Updates.Lineage.Last() {
			return model.ErrConflict
		}
		r.Updates.Replace(log, now)
		return nil
	})
	return err == nil, err
}

func (s *Updates) mayMerge(b *basis) bool {
	return s.merges != nil && !b.outlook.Recovering && dnsupdate.PendingSize(b.row.Updates.Entries) >= minMergeSaving
}

func (z *zoneReader) queueIsHeld(ctx context.Context, b *basis) (bool, error) {
	now := z.states.clock.DatabaseNow()
	isStuck := func(e zonedns.Entry) bool { return e.Pending() && now.Sub(e.Accepted.Time()) > stuckAfter }
	unfinished := b.outlook.Unfinished
	firstIsStuck := len(unfinished) > 0 && now.Sub(unfinished[0].CreatedAt) > stuckAfter
	if firstIsStuck || slices.ContainsFunc(b.row.Updates.Entries, isStuck) {
		return true, nil
	}
	if time.Since(z.queueMoved) < heldPause {
		return false, nil
	}
	held, err := z.queue.Held(ctx)
	if err == nil && !held {
		z.queueMoved = time.Now()
	}
	return held, err
}

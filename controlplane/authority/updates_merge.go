package authority

import (
	"context"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/dnsupdate"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

const (
	// minMergeSaving is the size of the replaced updates that a log may keep, in bytes. Merging fewer
	// would cost more than it saves.
	minMergeSaving = 8 << 10
	// stuckAfter is how long an update waits before its fold counts as held, whatever the cause.
	stuckAfter = 2 * time.Minute
)

// mergeWaiting replaces the zone's waiting updates with their net effect, so that the log and the queue
// grow with the record sets and not with their history. It reports whether it has done so.
func (b *batch) mergeWaiting(ctx context.Context) (merged bool, _ error) {
	if b.outlook.Recovering || !zonedns.Crowded(b.row.Updates.Entries) {
		return false, nil
	}
	// A fold is the better relief, because each update keeps its ID.
	if held, err := b.foldIsHeld(ctx); !held {
		return false, err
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
			content := &c.Content.Zones[0]
			content.Found = change.ValuesIn(b.outlook.Live, content.Ops)
			content.JoinsDrafts = slices.ContainsFunc(m.Replaced, joinsDrafts)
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
	err = b.states.merge(ctx, b.outlook.Zone, in, replaced, func(r *zonedns.Row, now time.Time) error {
		if r.Updates.Lineage.Last() != b.row.Updates.Lineage.Last() {
			return model.ErrConflict
		}
		r.Updates.Replace(log, now)
		return nil
	})
	return err == nil, err
}

func joinsDrafts(c *change.Change) bool { return c.Content.Zones[0].JoinsDrafts }

func (b *batch) foldIsHeld(ctx context.Context) (bool, error) {
	isStuck := func(e zonedns.Entry) bool { return e.Pending() && b.now.Sub(e.Accepted.Time()) > stuckAfter }
	if slices.ContainsFunc(b.row.Updates.Entries, isStuck) {
		return true, nil
	}
	return b.queue.RolloutOpen(ctx)
}

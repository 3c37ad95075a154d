package publish

import (
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// maxFrozenUpdates limits the dynamic updates of one workspace that a freeze holds back.
const maxFrozenUpdates = 300

// updatesThatPass returns the updates of a fleet with older nodes that are published in spite of a freeze,
// because they would fill the queue.
func updatesThatPass(b *change.Backlog, frozen func(*change.Change) bool) map[*change.Change]bool {
	if !b.Freeze.Active() {
		return nil
	}
	byWorkspace := map[string][]*change.Change{}
	behindOthers := map[zone.ID]bool{}
	for _, c := range b.Changes {
		switch {
		case c.State != change.Queued:
		case c.Author.Key == nil:
			for _, z := range c.Zones {
				behindOthers[z.ID] = behindOthers[z.ID] || frozen(c)
			}
		case !behindOthers[c.Zones[0].ID]: // otherwise the earlier change would undo it later
			byWorkspace[c.Workspace] = append(byWorkspace[c.Workspace], c)
		}
	}

	passing := map[*change.Change]bool{}
	queueIsFilling := len(b.Changes) > change.MaxOpen/2
	for _, updates := range byWorkspace {
		for _, c := range updates {
			passing[c] = queueIsFilling || len(updates) > maxFrozenUpdates
		}
	}
	return passing
}

// logReturnTime is how long nodes take to send back a log that the database has lost.
const logReturnTime = 3 * zonedns.ReportInterval

// logWait holds back the frozen updates that a process finds at its start. A freeze has no versions
// that would reveal a restore, so only the nodes' logs show which were merged or undone after the backup.
type logWait struct {
	started   time.Time
	sawFreeze bool
}

// holds reports whether c must wait. now is the database's time.
func (w logWait) holds(c *change.Change, now time.Time) bool {
	uptime := time.Since(w.started)
	predatesProcess := now.Sub(c.CreatedAt) >= uptime
	return c.Logged && w.sawFreeze && predatesProcess && uptime < logReturnTime
}

package publish

import (
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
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

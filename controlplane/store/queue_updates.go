package store

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

func (s queue) Newest(ctx context.Context, id zone.ID) (*change.Change, error) {
	c, err := s.db.single().newestChange(ctx, id)
	return c, during("read the newest change", err)
}

func (q querier) newestChange(ctx context.Context, id zone.ID) (*change.Change, error) {
	found, err := q.changes(ctx, ` WHERE zone_id = $1 ORDER BY position DESC LIMIT 1`, string(id))
	return append(found, new(change.Change))[0], err
}

// whereSince selects the changes that may touch zone $1, and that version $2 lacks. SQLite would scan all
// changes in order for a plain UNION. The expression avoids the index of all the zone's changes.
const whereSince = ` WHERE position IN (
		SELECT position FROM edge.change WHERE ` + isOpen + `
		UNION ALL SELECT position FROM edge.change WHERE version > $2 AND state = 'published' AND NOT undone
	) AND zone_id || '' IN ($1, '')`

func (s queue) Since(ctx context.Context, id zone.ID, version uint64) ([]*change.Change, error) {
	q := s.db.single()
	found, err := q.changes(ctx, whereSince+` ORDER BY position`, string(id), int64(version))
	if found = slices.DeleteFunc(found, func(c *change.Change) bool { return !c.Touches(id) }); err == nil {
		err = q.loadContent(ctx, found)
	}
	return found, during("read the unfinished changes of a zone", err)
}

func (s queue) FailedUpdates(ctx context.Context, workspace string, since time.Time) ([]*change.Change, error) {
	var w where
	w.and(isUpdate+` AND state IN ('failed', 'reverted') AND updated_at > ?`, timeArg(since))
	if workspace != "" {
		w.and(`workspace || '' = ?`, workspace) // the expression avoids the index of all the workspace's changes
	}
	found, err := s.db.single().changes(ctx, ` WHERE position IN (SELECT max(position) FROM edge.change`+w.String()+` GROUP BY zone_id || '')`, w.args...)
	return found, during("list failed updates", err)
}

// markEndedUpdates sets Withdrawn for the updates whose log entries are gone. An update outlasts its
// key, because its client has been told that it is stored.
func (q querier) markEndedUpdates(ctx context.Context, changes []*change.Change) error {
	states := map[zone.Name]*zonedns.Row{}
	inLog := map[string]bool{}
	for _, c := range changes {
		if !c.Logged {
			continue
		}
		name := c.Zones[0].Name
		if states[name] == nil {
			found, err := q.zoneDNS(ctx, `WHERE d.name = $1`, name.String())
			if err != nil {
				return err
			}
			states[name] = &append(found, zonedns.Row{})[0]
			for _, e := range states[name].Updates.Entries {
				inLog[e.ID] = true
				inLog[e.Change()] = true
			}
		}
		c.Withdrawn = !inLog[c.ID]
	}
	return nil
}

// markDynamic marks the zones of a version that only updates have changed.
func (b batch) markDynamic(ctx context.Context, q querier, version uint64) error {
	byOthers := map[zone.ID]bool{}
	for _, c := range b.changes {
		for _, z := range c.Zones {
			byOthers[z.ID] = byOthers[z.ID] || c.Author.Key == nil
		}
	}
	var ids []any
	for id, others := range byOthers {
		if !others {
			ids = append(ids, string(id))
		}
	}
	return q.eachIn(ctx, nil, fmt.Sprintf(`UPDATE edge.zone_version SET dynamic = TRUE WHERE version = %d AND zone_id IN (?)`, version), ids)
}

func (s queue) SkipUpdates(ctx context.Context, ids []zone.ID, version uint64) (found uint64, err error) {
	const changed = `SELECT 1 FROM edge.zone_version z WHERE z.version = w.version`
	var w where
	skipped := isFold(`w.version`)
	if ids != nil {
		w = whereZones(ids)
		skipped = `NOT EXISTS (` + changed + ` AND NOT dynamic AND ` + w.conditions[0] + `)`
	}
	query := `
		WITH RECURSIVE walk (version) AS (
			SELECT CAST(` + w.arg(int64(version)) + ` AS bigint)
			UNION SELECT ` + listedParent + ` FROM walk w JOIN edge.snapshot s ON s.version = w.version WHERE ` + skipped + `
		) SELECT min(version) FROM walk`
	err = s.db.single().row(bulk(ctx), query, w.args...).Scan(&found)
	return found, during("look past dynamic updates", err)
}

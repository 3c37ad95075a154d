package store

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// This file records what a publication undoes or overtakes. Nothing clears change.undone; see
// Progress.Undone.

// markUndoneBy marks the changes that c undoes as it goes live in a version.
func (q querier) markUndoneBy(ctx context.Context, c *change.Change, version uint64) error {
	for i, content := range c.Content.Zones {
		if content.From == 0 {
			continue
		}
		if err := q.undoZoneChanges(ctx, c.Zones[i].ID, content, version); err != nil {
			return err
		}
	}
	var err error
	switch {
	case c.RevertsVersion != 0:
		_, err = q.exec(ctx, `UPDATE edge.change SET undone = TRUE WHERE version = $1 AND state = 'published'`, int64(c.RevertsVersion))
	case c.Reverts != "":
		_, err = q.exec(ctx, `UPDATE edge.change SET undone = TRUE WHERE id = $1`, c.Reverts)
	}
	return err
}

const undoAfter = `UPDATE edge.change SET undone = TRUE WHERE version > $1 AND state = 'published' AND NOT undone`

// undoChangesAfter marks the changes that the return to an earlier version undoes.
func (q querier) undoChangesAfter(ctx context.Context, version uint64) error {
	_, err := q.exec(bulk(ctx), undoAfter, int64(version))
	return err
}

// undoZoneChanges marks the changes that a rollback of one zone, published as version, undoes.
func (q querier) undoZoneChanges(ctx context.Context, id zone.ID, rollback change.ZoneContent, version uint64) error {
	condition := ` WHERE zone_id IN ($1, '') AND version > $2 AND version <= $3 AND state = 'published' AND NOT undone`
	last := rollback.Undoes
	if last == 0 { // only a bake's rollback undoes updates
		last = version - 1
		condition += ` AND NOT ` + outlastsRollback
	} else {
		condition += ` AND (version = $3 OR NOT ` + isRenewal + `)`
	}
	changes, err := q.changes(ctx, condition, string(id), int64(rollback.From), int64(last))
	if err != nil {
		return err
	}
	changes = slices.DeleteFunc(changes, func(c *change.Change) bool { return !c.Touches(id) || slices.Contains(rollback.Spares, c.ID) })
	return q.eachIn(ctx, nil, `UPDATE edge.change SET undone = TRUE WHERE id IN (?)`, changeIDs(changes))
}

// endOvertaken stores the final state of the overtaken changes that are queued. One whose failed
// rollout has not been settled yet is only marked, so that it gets that rollout's verdict first.
func (b batch) endOvertaken(ctx context.Context, q querier) error {
	for _, c := range b.overtaken {
		if _, err := q.setProgress(ctx, c, `state = 'queued'`); err != nil {
			return err
		}
	}
	return q.eachIn(ctx, nil, `UPDATE edge.change SET overtaken = TRUE WHERE `+isOpen+` AND id IN (?)`, changeIDs(b.overtaken))
}

// noteRequest records a publication that has no changes as its actor's last one. It must run while
// the previous version is still live. zones may be nil.
func (b batch) noteRequest(ctx context.Context, q querier, actor string, p change.Publication, zones *model.ZoneRecord) error {
	if len(b.changes) > 0 {
		return nil
	}
	// A rollback of all zones is a new version if it keeps what updates or renewals wrote.
	if p.Rollback && zones != nil && len(zones.Changed) > 0 {
		if _, err := q.exec(bulk(ctx), undoAfter+` AND NOT `+outlastsRollback, int64(zones.Changed[0].RestoredFrom)); err != nil {
			return err
		}
	}
	_, err := q.exec(ctx, `
		INSERT INTO edge.last_publication (actor, epoch, generation, from_version, to_version, is_rollback, rollout, at)
		VALUES ($1, $2, $3, coalesce((SELECT version FROM edge.snapshot WHERE activated_at IS NOT NULL), 0), $4, $5, $6, $7)
		ON CONFLICT (actor) DO UPDATE SET epoch = excluded.epoch, generation = excluded.generation, from_version = excluded.from_version,
			to_version = excluded.to_version, is_rollback = excluded.is_rollback, rollout = excluded.rollout, at = excluded.at`,
		actor, int64(p.Epoch), int64(p.Generation), int64(p.To), p.Rollback, string(p.Rollout), timeArg(p.At))
	return err
}

func (s queue) LastPublication(ctx context.Context, actor string) (p change.Publication, err error) {
	err = s.db.single().row(ctx, `
		SELECT epoch, generation, from_version, to_version, is_rollback, rollout, at FROM edge.last_publication WHERE actor = $1`, actor).
		Scan(&p.Epoch, &p.Generation, &p.From, &p.To, &p.Rollback, &p.Rollout, timeColumn{&p.At})
	return p, during("read the last publication", missing(err))
}

func (s queue) WasReplaced(ctx context.Context, from, to uint64) (replaced bool, err error) {
	err = s.db.single().row(ctx, `SELECT EXISTS (SELECT 1 FROM edge.activation a WHERE a.version = $2 AND $1 = (
			SELECT version FROM edge.activation b WHERE (b.epoch, b.generation) < (a.epoch, a.generation)
			ORDER BY b.epoch DESC, b.generation DESC LIMIT 1))`, int64(from), int64(to)).Scan(&replaced)
	return replaced, during("read the activations", err)
}

func (s queue) MarkRefused(ctx context.Context, c *change.Change) error {
	return during("update a change", s.db.write(ctx, func(q querier) error {
		_, err := q.writeProgress(ctx, c, `state = 'failed'`)
		return err
	}))
}

// endLostChanges ends the changes that were unfinished in a restored database. The lost history may
// have published, replaced or cancelled them. Those that were sent after the loss was noticed stay.
func (q querier) endLostChanges(ctx context.Context, b model.EpochBump) error {
	why := change.Because(change.CodeHistoryLost, "the database was restored to a time when it was unfinished, so its outcome is unknown; "+
		"check the zone, and send it again if it is missing and still wanted")
	n, err := q.exec(bulk(ctx), `
		UPDATE edge.change SET state = 'failed', interrupted = FALSE, retry = $1, updated_at = $2, epoch = $3, generation = 0
		WHERE `+isOpen+` AND NOT EXISTS (SELECT 1 FROM edge.ahead WHERE seen_at < created_at)`,
		jsonColumn{&change.Retry{Reason: why}}, timeArg(b.Audit.At), int64(b.Epoch))
	q.noteEnded(&change.Progress{State: change.Failed}, n)
	return err
}

// deleteSaved deletes the saved zones whose addition c undoes. A zone that was edited in the meantime
// stays.
func (q querier) deleteSaved(ctx context.Context, c *change.Change) error {
	for i, content := range c.Content.Zones {
		if content.Deletes == nil {
			continue
		}
		if err := q.deleteUnedited(ctx, c.Zones[i], content.Deletes); err != nil {
			return err
		}
	}
	return nil
}

// deleteEmptyZone deletes the zone that was created for c, which has ended unpublished. A zone that is
// in another version stays, because it may be live.
func (q querier) deleteEmptyZone(ctx context.Context, c *change.Change) error {
	var inOtherVersion bool
	err := q.row(ctx, `SELECT EXISTS (SELECT 1 FROM edge.zone_version WHERE zone_id = $1 AND version <> $2)`,
		string(c.Zones[0].ID), int64(c.Version)).Scan(&inOtherVersion)
	if err != nil || inOtherVersion {
		return err
	}
	return q.deleteUnedited(ctx, c.Zones[0], c.EmptyZone)
}

func (q querier) deleteUnedited(ctx context.Context, ref change.ZoneRef, d *change.Deletion) error {
	_, err := q.editZone(ctx, ref.Workspace, ref.ID, d.Revision)
	if errors.Is(err, model.ErrConflict) || errors.Is(err, model.ErrNotFound) {
		return nil
	}
	if err == nil {
		err = q.deleteZone(ctx, ref.Workspace, ref.ID)
	}
	if err == nil {
		err = q.appendAudit(ctx, d.Audit)
	}
	if err != nil {
		return fmt.Errorf("delete zone %s: %w", ref.Name, err)
	}
	return nil
}

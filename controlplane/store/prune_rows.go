package store

import (
	"context"
	"database/sql"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/zone"
)

// A pruned version still has rows that describe it. The cluster's retention deletes those too, or the
// database would keep growing.

// deleteOldRows deletes the rows of the old versions that are pruned, now that p has pruned some.
func (db *DB) deleteOldRows(ctx context.Context, p *prunePlan, pruned []uint64) error {
	// This comes first. Otherwise a rollback of a zone could skip a deleted change, and undo an older one.
	if err := db.trimZoneHistories(ctx, p); err != nil {
		return err
	}
	listed, err := db.versionsToList(ctx)
	if err != nil {
		return err
	}
	maps.Copy(listed, p.zones.listed)
	for batch := range slices.Chunk(p.unlistable(pruned, listed), pruneBatch) {
		err := db.writeAndYield(ctx, func(q querier) error {
			if err := q.noteExpired(ctx, batch); err != nil {
				return err
			}
			for _, table := range []string{"edge.activation", "edge.zone_version", "edge.snapshot"} {
				if err := q.eachIn(bulk(ctx), nil, `DELETE FROM `+table+` WHERE version IN (?)`, versionArgs(batch)); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// trimZoneHistories deletes each zone's old changes before the oldest one that it needs.
func (db *DB) trimZoneHistories(ctx context.Context, p *prunePlan) error {
	var old [][]any
	err := db.single().each(bulk(ctx), func(r *sql.Rows) error {
		var id, text string
		var version uint64
		err := r.Scan(&id, &version, &text)
		if version < p.zones.oldest[zone.ID(id)] {
			old = append(old, []any{id, text})
		}
		return err
	}, `SELECT zone_id, version, CAST(version AS text) AS digits FROM edge.zone_version WHERE version < $1 ORDER BY version`, int64(p.firstRecent))
	if err != nil {
		return err
	}
	return db.deleteRows(ctx, `gone (z, v)`, old, `DELETE FROM edge.zone_version WHERE (zone_id, version) IN (SELECT z, CAST(v AS bigint) FROM gone)`)
}

// versionsToList returns the versions that other state refers to: those of rollouts, those that
// nodes last reported, and those from which counters continue.
func (db *DB) versionsToList(ctx context.Context) (map[uint64]bool, error) {
	nodes, err := db.ListNodes(ctx)
	if err != nil {
		return nil, err
	}
	listed := map[uint64]bool{}
	for _, n := range nodes {
		if n.Acked != nil {
			listed[n.Acked.Version] = true
		}
	}
	return listed, db.single().each(bulk(ctx), func(r *sql.Rows) error {
		var version uint64
		err := r.Scan(&version)
		listed[version] = true
		return err
	}, `SELECT version FROM edge.rollout
		UNION ALL SELECT coalesce(max(version), 0) FROM edge.activation
		UNION ALL SELECT version FROM edge.snapshot WHERE written = `+lastWritten)
}

// unlistable returns the old, pruned versions whose rows can go, oldest first. listed holds others that
// must stay, and is modified.
//
// The parent of a deleted version is taken to be the next lower one; see listedParent. So a version
// stays if another one lies between it and its parent.
func (p *prunePlan) unlistable(pruned []uint64, listed map[uint64]bool) (versions []uint64) {
	for _, v := range p.versions {
		justPruned := len(pruned) > 0 && pruned[0] == v.version
		if justPruned {
			pruned = pruned[1:]
		}
		// The parent's row says that a rollback's target was pruned, rather than that it never existed.
		if hasContent := !v.pruned && !justPruned; hasContent || v.version >= p.firstRecent {
			listed[v.version], listed[v.parent] = true, true
		}
	}
	for _, r := range slices.Backward(p.returns) {
		if listed[r.to] { // the timeline shows what the rollback replaced
			listed[r.from] = true
		}
	}
	var below uint64 // the highest version so far that stays
	for _, v := range slices.Backward(p.versions) {
		if listed[v.version] || below > v.parent {
			below = v.version
		} else {
			versions = append(versions, v.version)
		}
	}
	return versions
}

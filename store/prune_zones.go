package store

import (
	"context"
	"database/sql"

	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// zoneVersionsKept is the number of a zone's versions that pruning retains, unless Keep is lower.
const zoneVersionsKept = 3

// recentZoneVersions returns the versions that hold the last few changes of each live zone, and
// those that a rollback of the zone between them reads. A keep of 1 retains none, so that any old
// version can be deleted.
func (q querier) recentZoneVersions(ctx context.Context, keep int) (map[uint64]bool, error) {
	if keep == 1 {
		return nil, nil
	}
	if keep == 0 || keep > zoneVersionsKept {
		keep = zoneVersionsKept
	}
	var (
		retained = map[uint64]bool{}
		current  zone.ID
		left     int    // changes of the current zone still to retain
		upTo     uint64 // later changes were undone
	)
	err := q.each(bulk(ctx), func(r *sql.Rows) error {
		var (
			id                            zone.ID
			action                        string
			version, parent, restoredFrom uint64
		)
		if err := r.Scan(&id, &version, &parent, &action, &restoredFrom); err != nil {
			return err
		}
		if id != current {
			current, left, upTo = id, keep, version
		}
		switch {
		case left == 0 || version > upTo:
		case action == snapshot.ActionRemove:
			left = 0
		case restoredFrom != 0:
			retained[version], upTo = retained[version] || left == keep && version == upTo, restoredFrom
		default:
			retained[version] = true
			if left--; left > 0 && action != snapshot.ActionAdd {
				retained[parent] = true
			}
		}
		return nil
	}, `WITH RECURSIVE ancestor (version, parent) AS (
			SELECT version, parent_version FROM edge.snapshot WHERE activated_at IS NOT NULL
			UNION SELECT s.version, s.parent_version FROM ancestor a JOIN edge.snapshot s ON s.version = a.parent)
		SELECT z.zone_id, z.version, a.parent, z.action, z.restored_from
		FROM edge.zone_version z JOIN ancestor a ON a.version = z.version ORDER BY z.zone_id, z.version DESC`)
	return retained, err
}

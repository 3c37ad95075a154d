package store

import (
	"context"
	"database/sql"

	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// zoneQuota is how many of a live zone's last versions are retained, however old they are.
type zoneQuota struct {
	versions int
	// edits counts only the versions that dynamic updates did not make. A rollback looks past those,
	// so they must not displace its targets.
	edits int
}

// zoneVersionsKept is the number of a zone's versions that Prune retains, unless Keep is lower.
const zoneVersionsKept = 3

var automaticQuota = zoneQuota{versions: history.ZoneVersionsRetained, edits: history.ZoneVersionsRetained}

// manualQuota returns the quota of Prune. A keep of 1 retains none, so that any old version can be deleted.
func manualQuota(keep int) zoneQuota {
	switch {
	case keep == 1:
		return zoneQuota{}
	case keep == 0 || keep > zoneVersionsKept:
		return zoneQuota{versions: zoneVersionsKept}
	}
	return zoneQuota{versions: keep}
}

// take counts a change against the quota. It reports whether the change is retained, and whether an
// earlier one will be.
func (left *zoneQuota) take(dynamic bool) (retained, more bool) {
	if left.versions > 0 {
		left.versions--
		retained, more = true, left.versions > 0
	}
	if left.edits > 0 && !dynamic {
		left.edits--
		retained, more = true, more || left.edits > 0
	}
	return retained, more
}

// zoneRetention holds what the histories of the zones need.
type zoneRetention struct {
	// content holds the versions with the last changes of each live zone, and those that a rollback
	// of the zone between them reads.
	content map[uint64]bool
	listed  map[uint64]bool    // versions of which only the row is needed
	oldest  map[zone.ID]uint64 // the oldest change of each zone that is needed
}

func newZoneRetention() zoneRetention {
	return zoneRetention{content: map[uint64]bool{}, listed: map[uint64]bool{}, oldest: map[zone.ID]uint64{}}
}

// read adds what the zones need in the version head.
func (z zoneRetention) read(ctx context.Context, q querier, head uint64, quota zoneQuota) error {
	if quota == (zoneQuota{}) {
		return nil
	}
	var (
		current zone.ID
		left    zoneQuota
		upTo    uint64 // later changes were undone
	)
	return q.each(ctx, func(r *sql.Rows) error {
		var (
			id                            zone.ID
			action                        string
			version, parent, restoredFrom uint64
			dynamic                       bool
		)
		if err := r.Scan(&id, &version, &parent, &action, &restoredFrom, &dynamic); err != nil {
			return err
		}
		newest := id != current
		if newest {
			current, left, upTo = id, quota, version
		}
		if left == (zoneQuota{}) || version > upTo {
			return nil
		}
		if oldest, ok := z.oldest[id]; !ok || version < oldest {
			z.oldest[id] = version
		}
		switch {
		case action == snapshot.ActionRemove:
			z.listed[version], z.listed[parent], left = true, true, zoneQuota{}
		case restoredFrom != 0:
			z.listed[version], upTo = true, restoredFrom
			if newest {
				z.content[version] = true
			}
		default:
			retained, more := left.take(dynamic)
			if retained {
				z.content[version] = true
			}
			if more && action != snapshot.ActionAdd {
				z.content[parent] = true
			}
		}
		return nil
	}, `WITH RECURSIVE ancestor (version, parent, next) AS (
			SELECT version, parent_version, `+listedParent+` FROM edge.snapshot s WHERE version = $1
			UNION SELECT s.version, s.parent_version, `+listedParent+` FROM ancestor a JOIN edge.snapshot s ON s.version = a.next)
		SELECT z.zone_id, z.version, a.parent, z.action, z.restored_from, z.dynamic
		FROM edge.zone_version z JOIN ancestor a ON a.version = z.version ORDER BY z.zone_id, z.version DESC`, int64(head))
}

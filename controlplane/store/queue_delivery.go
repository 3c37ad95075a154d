package store

import (
	"context"
	"database/sql"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/zone"
)

// ZonesBetween replaces the newer of two versions by its parent until they meet, so its cost follows
// their distance and the size of the workspace, not the length of the history.
func (s queue) ZonesBetween(ctx context.Context, workspace string, a, b uint64) (found []change.ZoneRef, err error) {
	err = s.db.single().each(ctx, func(r *sql.Rows) error {
		var id, name string
		if err := r.Scan(&id, &name); err != nil {
			return err
		}
		parsed, err := zone.ParseName(name)
		found = append(found, change.ZoneRef{ID: zone.ID(id), Name: parsed, Workspace: workspace})
		return err
	}, `
		WITH RECURSIVE walk (newer, older) AS (
			SELECT CAST($1 AS bigint), CAST($2 AS bigint)
			UNION SELECT CASE WHEN `+listedParent+` > w.older THEN `+listedParent+` ELSE w.older END,
				CASE WHEN `+listedParent+` > w.older THEN w.older ELSE `+listedParent+` END
			FROM walk w JOIN edge.snapshot s ON s.version = w.newer WHERE w.newer > w.older
		)
		SELECT z.id, z.name FROM (
			SELECT id, name FROM edge.zone WHERE workspace_id = $3
			UNION ALL SELECT id, name FROM edge.deleted_zone WHERE workspace_id = $3
		) z WHERE EXISTS (
			SELECT 1 FROM edge.zone_version v
			WHERE v.zone_id = z.id AND v.version >= (SELECT min(newer) FROM walk)
				AND v.version IN (SELECT newer FROM walk WHERE newer > older)
		)`, int64(max(a, b)), int64(min(a, b)), workspace)
	return found, during("compare versions", err)
}

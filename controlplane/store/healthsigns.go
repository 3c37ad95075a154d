package store

import (
	"context"
	"database/sql"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// healthSigns implements status.SignStore.
type healthSigns struct{ db *DB }

// zonesIn returns a clause that selects the rows of a workspace's zones, or all rows if it is empty.
func zonesIn(workspace string) (w where) {
	if workspace != "" {
		w.and(`zone_id IN (SELECT id FROM edge.zone WHERE workspace_id = ?)`, workspace)
	}
	return w
}

func (s healthSigns) Requested(ctx context.Context, workspace string, since time.Time) (ids []zone.ID, err error) {
	w := zonesIn(workspace)
	w.and(`minute >= ?`, since.Unix()/60)
	err = s.db.single().each(bulk(ctx), scanZoneIDs(&ids), `SELECT DISTINCT zone_id FROM edge.request_count`+w.String(), w.args...)
	return ids, during("list the zones that have requests", err)
}

func (s healthSigns) Delegated(ctx context.Context, workspace string, since time.Time) (map[zone.ID]bool, error) {
	w := zonesIn(workspace)
	w.and(`checked_at >= ? AND delegated IS NOT FALSE`, timeArg(since))
	delegated := map[zone.ID]bool{}
	err := s.db.single().each(bulk(ctx), func(rows *sql.Rows) error {
		var id string
		var unclassified sql.NullString // the observation, if an earlier release has stored it
		if err := rows.Scan(&id, &unclassified); err != nil {
			return err
		}
		if unclassified.Valid {
			var d zonedns.Delegation
			err := jsonColumn{&d}.Scan(unclassified.String)
			if err != nil || d.State() != zonedns.Delegated {
				return err
			}
		}
		delegated[zone.ID(id)] = true
		return nil
	}, `SELECT zone_id, CASE WHEN delegated IS NULL THEN observation END FROM edge.zone_delegation`+w.String(), w.args...)
	return delegated, during("list the delegated zones", err)
}

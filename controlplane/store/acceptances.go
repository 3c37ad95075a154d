package store

import (
	"context"
	"database/sql"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/timeline"
)

// searchedEntries is how many of the newest audit entries Acceptances reads. Only the index by zone
// has their time.
const searchedEntries = 20_000

// acceptances implements timeline.AcceptanceStore.
type acceptances struct{ db *DB }

func (s acceptances) Acceptances(ctx context.Context, workspace, zone string, after time.Time) (found []timeline.Acceptance, _ error) {
	var w where
	if workspace != "" {
		w.and(`workspace = ?`, workspace)
	}
	newest := `position`
	if zone != "" { // its index spares the entries of all other zones
		w.and(s.db.dialect.auditZone()+` = ?`, zone)
		w.and(`at > ?`, timeArg(after))
		newest = `at`
	}
	// A message cannot match the pattern, because JSON escapes its quotes.
	query := `
		SELECT target, actor, detail FROM (
			SELECT position, at, action, outcome, target, actor, detail FROM edge.audit` + w.String() + `
			ORDER BY ` + newest + ` DESC LIMIT ` + w.arg(searchedEntries) + `) AS newest
		WHERE at > ` + w.arg(timeArg(after)) + ` AND action IN ('zone.publish', 'zone.rollback') AND outcome = 'ok'
			AND detail LIKE '%"accepted":%'
		ORDER BY position DESC`
	err := s.db.single().each(ctx, func(r *sql.Rows) error {
		var a timeline.Acceptance
		err := r.Scan(&a.Zone, &a.Actor, jsonColumn{&a})
		found = append(found, a)
		return err
	}, query, w.args...)
	return found, during("read the accepted harm", err)
}

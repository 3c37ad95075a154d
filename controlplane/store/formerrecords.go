package store

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// formerRevisions is the number of edits of a zone for which a record's old ID is remembered.
const formerRevisions = 1000

// rememberRecords stores the IDs of up to chunkRows records that the edit with this revision removed.
func (q querier) rememberRecords(ctx context.Context, id zone.ID, removed []model.RecordRow, revision int64) error {
	const columns = 6
	args := make([]any, 0, len(removed)*columns)
	for _, r := range removed {
		args = append(args, string(id), r.Name.String(), int64(r.Type), contentKey(r.Content), r.ID, revision)
	}
	_, err := q.exec(ctx, `
		INSERT INTO edge.former_record (zone_id, name, type, content_key, id, revision) VALUES `+tuples(len(removed), columns)+`
		ON CONFLICT (zone_id, name, type, content_key) DO UPDATE SET id = excluded.id, revision = excluded.revision`, args...)
	if err == nil && revision > formerRevisions {
		_, err = q.exec(bulk(ctx), `DELETE FROM edge.former_record WHERE zone_id = $1 AND revision <= $2`, string(id), revision-formerRevisions)
	}
	return err
}

// FormerIDs implements edit.Index.
func (x index) FormerIDs(ctx context.Context, id zone.ID, records []model.RecordRow) ([]string, error) {
	type value struct {
		name, content string
		rrType        zone.RRType
	}
	positions := make(map[value]int, len(records))
	for i, r := range records {
		positions[value{r.Name.String(), contentKey(r.Content), r.Type}] = i
	}
	ids := make([]string, len(records))
	err := x.single().each(bulk(ctx), func(rows *sql.Rows) error {
		var (
			v      value
			former string
		)
		err := rows.Scan(&v.name, &v.rrType, &v.content, &former)
		if i, ok := positions[v]; ok {
			ids[i] = former
		}
		return err
	}, `SELECT name, type, content_key, id FROM edge.former_record WHERE zone_id = $1`, string(id))
	if err != nil {
		return nil, fmt.Errorf("read the former record IDs of zone %s: %w", id, err)
	}
	return ids, nil
}

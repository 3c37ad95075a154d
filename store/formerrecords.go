package store

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/guardyn-edge/guardyn/control"
	"github.com/guardyn-edge/guardyn/zone"
)

// formerRevisions is the number of edits of a zone for which a record's old ID is remembered.
const formerRevisions = 1000

// rememberRecords stores the IDs of records that the edit with this revision is about to replace.
func (q querier) rememberRecords(ctx context.Context, id zone.ID, records []string, revision int64) error {
	for len(records) > 0 {
		chunk := records[:min(len(records), chunkRows)]
		records = records[len(chunk):]
		_, err := q.exec(ctx, `
			INSERT INTO edge.former_record (zone_id, name, type, content_key, id, revision)
			SELECT zone_id, name, type, content_key, id, CAST($2 AS bigint) FROM edge.record
			WHERE zone_id = $1 AND id IN (`+places(len(chunk), 3)+`)
			ON CONFLICT (zone_id, name, type, content_key) DO UPDATE SET id = excluded.id, revision = excluded.revision`,
			append([]any{string(id), revision}, textArgs(chunk)...)...)
		if err == nil && len(records) == 0 {
			_, err = q.exec(bulk(ctx), `DELETE FROM edge.former_record WHERE zone_id = $1 AND revision <= $2`, string(id), revision-formerRevisions)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// FormerIDs implements edit.Index.
func (x index) FormerIDs(ctx context.Context, id zone.ID, records []control.RecordRow) ([]string, error) {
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

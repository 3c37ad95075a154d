package store

import (
	"context"
	"database/sql"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/protocol/problem"
)

type problemStore struct{ db *DB }

func (s problemStore) Put(ctx context.Context, nodeID string, received time.Time, r *problem.Report) error {
	rows, summary := make([][]any, 0, len(r.Zones)), *r
	for id, share := range r.Zones {
		rows = append(rows, []any{nodeID, id, jsonColumn{&share}})
	}
	summary.Zones = nil
	return during("store a node's problems", s.db.write(ctx, func(q querier) error {
		// The row of the report orders concurrent writes for one node.
		if n, err := q.countRows(ctx, `edge.node WHERE id = $1`, nodeID); err != nil || n == 0 {
			return err
		}
		_, err := q.exec(ctx, `
			INSERT INTO edge.problem_report (node, received, summary) VALUES ($1, $2, $3)
			ON CONFLICT (node) DO UPDATE SET received = excluded.received, summary = excluded.summary`,
			nodeID, timeArg(received), jsonColumn{&summary})
		if err != nil {
			return err
		}
		if _, err := q.exec(ctx, `DELETE FROM edge.zone_problems WHERE node = $1`, nodeID); err != nil {
			return err
		}
		return q.insertAll(ctx, `edge.zone_problems (node, zone_id, problems)`, rows)
	}))
}

func (s problemStore) Reports(ctx context.Context, workspace string) (map[string]fleet.StoredReport, error) {
	reports := map[string]fleet.StoredReport{}
	err := s.db.single().each(ctx, func(rows *sql.Rows) error {
		var node, summary string
		var received time.Time
		var id, share sql.Null[string]
		if err := rows.Scan(&node, timeColumn{&received}, &summary, &id, &share); err != nil {
			return err
		}
		r, known := reports[node]
		if !known {
			if err := (jsonColumn{&r.Report}).Scan(summary); err != nil {
				return err
			}
			r.Received, r.Zones = received, map[string]problem.Share{}
			reports[node] = r
		}
		if !id.Valid {
			return nil
		}
		var decoded problem.Share
		err := jsonColumn{&decoded}.Scan(share.V)
		r.Zones[id.V] = decoded
		return err
	}, `SELECT r.node, r.received, r.summary, p.zone_id, p.problems FROM edge.problem_report r
		LEFT JOIN edge.zone_problems p ON p.node = r.node AND ($1 = ''
			OR EXISTS (SELECT 1 FROM edge.zone z WHERE z.id = p.zone_id AND z.workspace_id = $1)
			OR EXISTS (SELECT 1 FROM edge.deleted_zone d WHERE d.id = p.zone_id AND d.workspace_id = $1))`, workspace)
	return reports, during("read the problems of nodes", err)
}

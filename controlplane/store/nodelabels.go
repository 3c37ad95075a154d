package store

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/policy"
)

// NodeLabels implements fleet.Store.
func (db *DB) NodeLabels(ctx context.Context) (map[string]map[string]string, error) {
	all := map[string]map[string]string{}
	err := db.single().each(ctx, func(rows *sql.Rows) error {
		var node, name, value string
		if err := rows.Scan(&node, &name, &value); err != nil {
			return err
		}
		if all[node] == nil {
			all[node] = map[string]string{}
		}
		all[node][name] = value
		return nil
	}, `SELECT node, name, value FROM edge.node_label`)
	if err != nil {
		return nil, fmt.Errorf("read node labels: %w", err)
	}
	return all, nil
}

// ChangeNodeLabels implements fleet.Store.
func (db *DB) ChangeNodeLabels(ctx context.Context, nodeID string, changes map[string]string, a model.AuditEntry) error {
	return db.write(ctx, func(q querier) error {
		// Lock the node, so that concurrent changes cannot exceed the limit together.
		var count int
		if err := q.row(ctx, `UPDATE edge.node SET name = name WHERE id = $1 RETURNING 1`, nodeID).Scan(&count); err != nil {
			return missing(err)
		}
		for name, value := range changes {
			_, err := q.exec(ctx, `DELETE FROM edge.node_label WHERE node = $1 AND name = $2`, nodeID, name)
			if err == nil && value != "" {
				_, err = q.exec(ctx, `INSERT INTO edge.node_label (node, name, value) VALUES ($1, $2, $3)`, nodeID, name, value)
			}
			if err != nil {
				return err
			}
		}
		err := q.row(ctx, `SELECT count(*) FROM edge.node_label WHERE node = $1`, nodeID).Scan(&count)
		if err == nil && count > policy.MaxLabels {
			return model.ErrTooManyLabels
		}
		return err
	}, a)
}

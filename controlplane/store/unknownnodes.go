package store

import (
	"context"
	"database/sql"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/fleet"
)

// unknownNodes implements fleet.UnknownStore.
type unknownNodes struct{ db *DB }

func (s unknownNodes) Put(ctx context.Context, n fleet.UnknownNode, since time.Time) error {
	return during("record an unknown node", s.db.write(ctx, func(q querier) error {
		if _, err := q.exec(ctx, `DELETE FROM edge.unknown_node WHERE seen_at < $1`, timeArg(since)); err != nil {
			return err
		}
		_, err := q.exec(ctx, `INSERT INTO edge.unknown_node (hash, address, version, rejoined, seen_at) VALUES ($1, $2, $3, $4, $5)
			ON CONFLICT (hash) DO UPDATE SET address = excluded.address, version = excluded.version, seen_at = excluded.seen_at,
				rejoined = unknown_node.rejoined OR excluded.rejoined`,
			n.TokenHash[:], n.Address, n.Version, n.Rejoined, timeArg(n.SeenAt))
		return err
	}))
}

func (s unknownNodes) List(ctx context.Context, since time.Time, limit int) (all []fleet.UnknownNode, err error) {
	err = s.db.single().each(ctx, func(rows *sql.Rows) error {
		var n fleet.UnknownNode
		err := rows.Scan(&n.Address, &n.Version)
		all = append(all, n)
		return err
	}, `SELECT DISTINCT address, version FROM edge.unknown_node WHERE seen_at >= $1 AND NOT rejoined ORDER BY address, version LIMIT $2`,
		timeArg(since), limit)
	return all, during("list the unknown nodes", err)
}

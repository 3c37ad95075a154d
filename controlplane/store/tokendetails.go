package store

import (
	"context"
	"database/sql"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
)

// TokenDetails implements access.Index.
func (x index) TokenDetails(ctx context.Context, ids []string) (map[string]access.TokenDetails, error) {
	all := map[string]access.TokenDetails{}
	if len(ids) == 0 {
		return all, nil
	}
	var w where
	list := make([]string, len(ids))
	for i, id := range ids {
		list[i] = w.arg(id)
	}
	err := x.single().each(ctx, func(rows *sql.Rows) error {
		var id string
		var d access.TokenDetails
		err := rows.Scan(&id, textColumn{&d.Owner}, textColumn{&d.Issuer}, timeColumn{&d.LastUsed})
		all[id] = d
		return err
	}, `SELECT t.id, u.email, t.issued_by, t.last_used_at FROM edge.token t LEFT JOIN edge.app_user u ON u.id = t.user_id
		WHERE t.id IN (`+strings.Join(list, ", ")+`)`, w.args...)
	return all, during("read token details", err)
}

// SaveTokenUses implements access.Index.
func (x index) SaveTokenUses(ctx context.Context, uses map[string]time.Time) error {
	return during("save the last use of tokens", x.write(ctx, func(q querier) error {
		for _, id := range slices.Sorted(maps.Keys(uses)) { // every process locks rows in the same order
			_, err := q.exec(ctx, `UPDATE edge.token SET last_used_at = $1 WHERE id = $2 AND (last_used_at IS NULL OR last_used_at < $1)`,
				timeArg(uses[id]), id)
			if err != nil {
				return err
			}
		}
		return nil
	}))
}

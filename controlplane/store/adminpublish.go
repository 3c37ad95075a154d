package store

import (
	"context"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// adminPublish implements access.AdminStore.
type adminPublish struct{ db *DB }

func (s adminPublish) AdminPublish(ctx context.Context, ws string) (on bool, err error) {
	err = s.db.single().row(ctx, `SELECT admin_publish FROM edge.workspace WHERE id = $1`, ws).Scan(&on)
	return on, during("read admin_publish of workspace "+ws, missing(err))
}

func (s adminPublish) SetAdminPublish(ctx context.Context, ws string, on bool, a model.AuditEntry) error {
	return during("set admin_publish of workspace "+ws, s.db.writeDirectory(ctx, func(q querier) error {
		return q.execFound(ctx, `UPDATE edge.workspace SET admin_publish = $1 WHERE id = $2`, on, ws)
	}, a))
}

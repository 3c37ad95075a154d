package store

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

const userColumns = `id, email, operator, created_at`

func scanUser(scan func(...any) error) (u model.User, err error) {
	err = scan(&u.ID, &u.Email, &u.Operator, timeColumn{&u.CreatedAt})
	return u, err
}

// CreateUser implements access.BootstrapStore. It returns ErrExists if the address is taken. The
// comparison is case-sensitive.
func (db *DB) CreateUser(ctx context.Context, u model.User, a model.AuditEntry) error {
	err := db.write(ctx, func(q querier) error {
		_, err := q.exec(ctx, `INSERT INTO edge.app_user (id, email, operator, created_at) VALUES ($1, $2, $3, $4)`,
			u.ID, u.Email, u.Operator, timeArg(u.CreatedAt))
		if err != nil {
			return q.identity(err)
		}
		return q.touchDirectory(ctx)
	}, a)
	if err != nil {
		return fmt.Errorf("create user %q: %w", u.Email, err)
	}
	return nil
}

// ListUsers implements access.Store; the page key is the address.
func (db *DB) ListUsers(ctx context.Context, p model.Page) ([]model.User, error) {
	if err := checkPage(p); err != nil {
		return nil, fmt.Errorf("list users: %w", err)
	}
	var users []model.User
	err := db.single().each(ctx, func(rows *sql.Rows) error {
		u, err := scanUser(rows.Scan)
		users = append(users, u)
		return err
	}, `SELECT `+userColumns+` FROM edge.app_user WHERE email > $1 ORDER BY email LIMIT $2`, p.After, p.Limit)
	if err != nil {
		return nil, fmt.Errorf("list users: %w", err)
	}
	return users, nil
}

// UserByEmail implements access.BootstrapStore.
func (db *DB) UserByEmail(ctx context.Context, email string) (model.User, error) {
	u, err := scanUser(db.single().row(ctx, `SELECT `+userColumns+` FROM edge.app_user WHERE email = $1`, email).Scan)
	if err != nil {
		return u, fmt.Errorf("user %q: %w", email, missing(err))
	}
	return u, nil
}

// SetMembership implements access.BootstrapStore. It returns ErrNotFound if the user or workspace
// does not exist. Removing a non-existent membership is not an error.
func (db *DB) SetMembership(ctx context.Context, m model.Membership, a model.AuditEntry) error {
	err := db.write(ctx, func(q querier) error {
		if m.Role == "" {
			return q.deleteMembership(ctx, m)
		}
		// The directory is locked first, as when an invitation is answered.
		if err := q.touchDirectory(ctx); err != nil {
			return err
		}
		if _, err := q.deleteInvitation(ctx, m.Workspace, m.UserID); err != nil {
			return err
		}
		return q.upsertMembership(ctx, m)
	}, a)
	if err != nil {
		return fmt.Errorf("set membership of user %s in workspace %s: %w", m.UserID, m.Workspace, err)
	}
	return nil
}

func (q querier) upsertMembership(ctx context.Context, m model.Membership) error {
	wasAdmin, err := q.countRows(ctx, members+` AND user_id = $2 AND role = 'admin'`, m.Workspace, m.UserID)
	if err != nil {
		return err
	}
	_, err = q.exec(ctx, `
		INSERT INTO edge.membership (user_id, workspace_id, role) VALUES ($1, $2, $3)
		ON CONFLICT (user_id, workspace_id) DO UPDATE SET role = excluded.role`, m.UserID, m.Workspace, string(m.Role))
	if err != nil || wasAdmin == 0 {
		return q.identity(err)
	}
	return q.endForbiddenLinks(ctx, m.UserID)
}

func (q querier) deleteMembership(ctx context.Context, m model.Membership) error {
	if _, err := q.deleteInvitation(ctx, m.Workspace, m.UserID); err != nil {
		return err
	}
	n, err := q.exec(ctx, `DELETE FROM edge.membership WHERE user_id = $1 AND workspace_id = $2`, m.UserID, m.Workspace)
	if err != nil {
		return err
	}
	if n > 0 {
		if err := q.touchDirectory(ctx); err != nil {
			return err
		}
		return q.endCredentialsWithoutAccess(ctx, m.UserID)
	}
	var one int
	return missing(q.row(ctx, `SELECT 1 FROM edge.app_user, edge.workspace WHERE app_user.id = $1 AND workspace.id = $2`,
		m.UserID, m.Workspace).Scan(&one))
}

// ListMemberships implements access.Store, ordered by workspace.
func (db *DB) ListMemberships(ctx context.Context, userID string) ([]model.Membership, error) {
	var memberships []model.Membership
	err := db.single().each(ctx, func(rows *sql.Rows) error {
		var m model.Membership
		err := rows.Scan(&m.UserID, &m.Workspace, &m.Role)
		memberships = append(memberships, m)
		return err
	}, `SELECT user_id, workspace_id, role FROM edge.membership WHERE user_id = $1 ORDER BY workspace_id`, userID)
	if err != nil {
		return nil, fmt.Errorf("list memberships of user %s: %w", userID, err)
	}
	return memberships, nil
}

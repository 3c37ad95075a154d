package store

import (
	"context"
	"database/sql"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
)

// writeDirectory is like write, but first locks the directory. Two administrators therefore cannot
// remove each other concurrently.
func (db *DB) writeDirectory(ctx context.Context, f func(querier) error, a ...model.AuditEntry) error {
	return db.write(ctx, func(q querier) error {
		if err := q.touchDirectory(ctx); err != nil {
			return err
		}
		return f(q)
	}, a...)
}

// countRows counts the rows of a FROM clause.
func (q querier) countRows(ctx context.Context, from string, args ...any) (n int, err error) {
	err = q.row(ctx, `SELECT count(*) FROM `+from, args...).Scan(&n)
	return n, err
}

// texts returns the result of a query for one text column.
func (q querier) texts(ctx context.Context, query string, args ...any) (all []string, err error) {
	err = q.each(ctx, func(rows *sql.Rows) error {
		all = append(all, "")
		return rows.Scan(&all[len(all)-1])
	}, query, args...)
	return all, err
}

// execFound is like exec, but returns ErrNotFound if no row is affected.
func (q querier) execFound(ctx context.Context, statement string, args ...any) error {
	n, err := q.exec(ctx, statement, args...)
	if err == nil && n == 0 {
		return model.ErrNotFound
	}
	return err
}

// SetOperator implements access.Store.
func (db *DB) SetOperator(ctx context.Context, userID string, operator bool, a model.AuditEntry) error {
	return db.writeDirectory(ctx, func(q querier) error {
		if operator {
			return q.promote(ctx, userID)
		}
		return q.setOperator(ctx, userID, false)
	}, a)
}

// promote makes a user an operator, unless someone may have claimed their address at a provider.
func (q querier) promote(ctx context.Context, userID string) error {
	n, err := q.countRows(ctx, `edge.user_identity JOIN edge.app_user ON id = user_id WHERE id = $1 AND NOT email_verified AND NOT operator`, userID)
	if err != nil {
		return err
	}
	if n > 0 {
		return &model.ProblemsError{Problems: []model.Problem{{
			Code: "email_unverified",
			Message: "the user signed in with an address that the identity provider has not verified; " +
				"have the provider verify it, map one of their groups to operator, or delete the user and create them again",
		}}}
	}
	return q.setOperator(ctx, userID, true)
}

func (q querier) setOperator(ctx context.Context, userID string, operator bool) error {
	if err := q.execFound(ctx, `UPDATE edge.app_user SET operator = $1 WHERE id = $2`, operator, userID); err != nil || operator {
		return err
	}
	if _, err := q.exec(ctx, `UPDATE edge.token SET granted_by = NULL WHERE granted_by = $1`, userID); err != nil {
		return err
	}
	if err := q.endCredentialsWithoutAccess(ctx, userID); err != nil {
		return err
	}
	n, err := q.countRows(ctx, `edge.app_user WHERE operator`)
	if err == nil && n == 0 {
		return fmt.Errorf("the account is %w as the only operator; make another user an operator first", model.ErrInUse)
	}
	return err
}

// DeleteUser implements access.Store.
func (db *DB) DeleteUser(ctx context.Context, userID string, entries ...model.AuditEntry) error {
	return db.writeDirectory(ctx, func(q querier) error {
		if err := q.setOperator(ctx, userID, false); err != nil {
			return err
		}
		return q.execFound(ctx, `DELETE FROM edge.app_user WHERE id = $1`, userID)
	}, entries...)
}

// DeleteWorkspace implements access.Store.
func (db *DB) DeleteWorkspace(ctx context.Context, ws string, zones []model.ZoneChange, a model.AuditEntry) error {
	var entries []model.AuditEntry
	for _, ch := range zones {
		entries = append(entries, ch.Audit...)
	}
	return db.writeDirectory(ctx, func(q querier) error {
		for _, ch := range zones {
			if err := q.changeZone(ctx, ws, ch); err != nil {
				return err
			}
		}
		members, err := q.texts(ctx, `SELECT user_id FROM `+members, ws)
		if err != nil {
			return err
		}
		err = q.execFound(ctx, `DELETE FROM edge.workspace WHERE id = $1`, ws)
		if q.dialect.fault(err) == faultReference {
			return fmt.Errorf("the workspace is %w: it has zones; delete them first, or pass --delete-zones", model.ErrInUse)
		}
		if err != nil {
			return err
		}
		for _, userID := range members {
			if err := q.endCredentialsWithoutAccess(ctx, userID); err != nil {
				return err
			}
		}
		return q.waiveGrants(ctx)
	}, append(entries, a)...)
}

// DeletePlan implements access.Store.
func (db *DB) DeletePlan(ctx context.Context, name string, a model.AuditEntry) error {
	return db.write(ctx, func(q querier) error {
		err := q.execFound(ctx, `DELETE FROM edge.plan WHERE name = $1`, name)
		if q.dialect.fault(err) == faultReference {
			return fmt.Errorf("plan %q is %w; move its workspaces to another plan first", name, model.ErrInUse)
		}
		return err
	}, a)
}

const zonesOfWorkspace = `edge.zone WHERE workspace_id = $1`

// CountZones implements access.Store.
func (db *DB) CountZones(ctx context.Context, ws string) (int, error) {
	return db.single().countRows(ctx, zonesOfWorkspace, ws)
}

// checkZoneCeiling fails if ws has more zones than its plan allows. Call it after createZone, whose
// lock excludes concurrent creations.
func (q querier) checkZoneCeiling(ctx context.Context, ws string) error {
	var limit int
	err := q.row(ctx, `SELECT p.zones FROM edge.plan p JOIN edge.workspace w ON w.plan = p.name WHERE w.id = $1`, ws).Scan(&limit)
	if err != nil || limit == 0 {
		return err
	}
	return q.checkCeiling(ctx, zonesOfWorkspace, ws, "zone", limit)
}

func (q querier) checkCeiling(ctx context.Context, from, ws, noun string, limit int) error {
	n, err := q.countRows(ctx, from, ws)
	if err != nil || n <= limit {
		return err
	}
	return &model.ProblemsError{Problems: []model.Problem{{
		Code:    "ceiling_exceeded",
		Message: fmt.Sprintf("the workspace can have at most %s; remove one or contact an operator", plural.Count(limit, noun)),
	}}}
}

// WorkspaceMembers implements access.Store.
func (db *DB) WorkspaceMembers(ctx context.Context, ws string) (members []access.WorkspaceMember, err error) {
	err = db.single().each(ctx, func(rows *sql.Rows) (err error) {
		var m access.WorkspaceMember
		m.User, err = scanUser(func(to ...any) error { return rows.Scan(append(to, &m.Role)...) })
		members = append(members, m)
		return err
	}, `SELECT `+userColumns+`, role FROM edge.app_user JOIN edge.membership ON user_id = id WHERE workspace_id = $1 ORDER BY email`, ws)
	return members, err
}

// ensureUser returns the user with the address of u, inserting u if there is none.
func (q querier) ensureUser(ctx context.Context, u model.User) (model.User, error) {
	return scanUser(q.row(ctx, `
		INSERT INTO edge.app_user (id, email, operator, created_at) VALUES ($1, $2, false, $3)
		ON CONFLICT (email) DO UPDATE SET email = excluded.email RETURNING `+userColumns, u.ID, u.Email, timeArg(u.CreatedAt)).Scan)
}

// PutWorkspaceMember implements access.Store.
func (db *DB) PutWorkspaceMember(ctx context.Context, ws string, u model.User, role model.Role, limit int, a model.AuditEntry) error {
	return db.writeDirectory(ctx, func(q querier) error {
		u, err := q.ensureUser(ctx, u)
		if err != nil {
			return err
		}
		if _, err := q.deleteInvitation(ctx, ws, u.ID); err != nil {
			return err
		}
		return q.putMember(ctx, ws, u.ID, role, limit, a.At)
	}, a)
}

const (
	members = `edge.membership WHERE workspace_id = $1`
	// seats lists a workspace's members and invited users.
	seats = `(SELECT user_id FROM ` + members + ` UNION SELECT user_id FROM edge.invitation WHERE workspace_id = $1) seats`
)

// putMember sets or removes a role within the rules for admins.
func (q querier) putMember(ctx context.Context, ws, userID string, role model.Role, limit int, now time.Time) error {
	existing, err := q.countRows(ctx, members+` AND user_id = $2`, ws, userID)
	if err != nil {
		return err
	}
	if role == "" {
		err = q.removeMember(ctx, ws, userID, now)
	} else {
		err = q.upsertMembership(ctx, model.Membership{UserID: userID, Workspace: ws, Role: role})
	}
	if err != nil {
		return err
	}
	if existing == 0 {
		return q.checkCeiling(ctx, seats, ws, "member", limit)
	}
	admins, err := q.countRows(ctx, members+` AND role = 'admin'`, ws)
	if err == nil && admins == 0 {
		return fmt.Errorf("the account is %w as the workspace's only admin; add another admin first", model.ErrInUse)
	}
	return err
}

// removeMember removes a role, and revokes the user's tokens for ws. An operator's own tokens stay
// valid, because an admin must not be able to lock operators out.
func (q querier) removeMember(ctx context.Context, ws, userID string, now time.Time) error {
	if _, err := q.exec(ctx, `DELETE FROM `+members+` AND user_id = $2`, ws, userID); err != nil {
		return err
	}
	_, err := q.exec(ctx, `UPDATE edge.token SET revoked_at = $1 WHERE user_id = $2 AND workspace_id = $3 AND revoked_at IS NULL
		AND (delegated OR NOT (SELECT operator FROM edge.app_user WHERE id = $2))`, timeArg(now), userID, ws)
	if err != nil {
		return err
	}
	return q.endCredentialsWithoutAccess(ctx, userID)
}

// RecoverOperator implements access.RecoveryStore.
func (db *DB) RecoverOperator(ctx context.Context, u model.User, t model.Token, a model.AuditEntry) error {
	return db.writeDirectory(ctx, func(q querier) error {
		u, err := q.ensureUser(ctx, u)
		if err != nil {
			return err
		}
		if err := q.promote(ctx, u.ID); err != nil {
			return err
		}
		t.UserID = u.ID
		return q.insertToken(ctx, t)
	}, a)
}

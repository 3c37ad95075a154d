package store

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/guardyn-edge/guardyn/control"
	"github.com/guardyn-edge/guardyn/internal/controlplane/access"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
)

// persons implements access.PersonStore.
type persons struct{ db *DB }

// lockUser orders the changes of a user's personal sessions and passkeys. Without it, a session that a
// link is ending could still add a passkey.
func (q querier) lockUser(ctx context.Context, userID string) error {
	return q.execFound(ctx, `UPDATE edge.app_user SET confined = confined WHERE id = $1`, userID)
}

// lockSession is like lockUser, but also checks that the user still has a personal session.
func (q querier) lockSession(ctx context.Context, session [32]byte, userID string) error {
	if err := q.lockUser(ctx, userID); err != nil && !errors.Is(err, control.ErrNotFound) {
		return err
	}
	n, err := q.countRows(ctx, `edge.session WHERE hash = $1 AND user_id = $2 AND personal AND NOT link`, session[:], userID)
	if err == nil && n == 0 {
		return control.ErrUnauthenticated
	}
	return err
}

func (s persons) Person(ctx context.Context, userID string) (p access.Person, err error) {
	err = s.db.read(ctx, func(q querier) (err error) {
		row := q.row(ctx, `SELECT `+userColumns+`, confined FROM edge.app_user WHERE id = $1`, userID)
		p.User, err = scanUser(func(to ...any) error { return row.Scan(append(to, &p.Confined)...) })
		if err != nil {
			return missing(err)
		}
		return q.each(ctx, func(rows *sql.Rows) error {
			var w control.SessionWorkspace
			err := rows.Scan(&w.ID, &w.Name)
			p.Workspaces = append(p.Workspaces, w)
			return err
		}, `SELECT id, name FROM edge.workspace JOIN edge.membership ON workspace_id = id
			WHERE user_id = $1 AND (unlocked OR NOT $2) ORDER BY name LIMIT $3`, userID, p.Confined, control.MaxPage)
	})
	return p, during("read the workspaces of user "+userID, err)
}

func (s persons) CreateLink(ctx context.Context, l access.SignInLink, a control.AuditEntry) error {
	return s.db.write(ctx, func(q querier) error {
		if err := q.lockUser(ctx, l.UserID); err != nil {
			return err
		}
		if err := q.checkLink(ctx, l); err != nil {
			return err
		}
		if _, err := q.exec(ctx, `DELETE FROM edge.session WHERE user_id = $1 AND personal AND link`, l.UserID); err != nil {
			return err
		}
		return q.insertSession(ctx, l.Session, true, l.IssuerID)
	}, a)
}

// checkLink returns an error that wraps ErrForbidden unless the issuer of l may sign in its user.
func (q querier) checkLink(ctx context.Context, l access.SignInLink) error {
	var byOperator, byAdmin, isMember, elsewhere bool
	err := q.row(ctx, `SELECT
		EXISTS (SELECT 1 FROM edge.app_user WHERE id = $1 AND operator),
		EXISTS (SELECT 1 FROM edge.membership WHERE user_id = $1 AND workspace_id = $3 AND role = 'admin'),
		EXISTS (SELECT 1 FROM edge.membership WHERE user_id = $2 AND workspace_id = $3),
		EXISTS (SELECT 1 FROM edge.membership WHERE user_id = $2 AND workspace_id <> $3)
			OR EXISTS (SELECT 1 FROM edge.app_user WHERE id = $2 AND operator)`,
		l.IssuerID, l.UserID, l.Workspace).Scan(&byOperator, &byAdmin, &isMember, &elsewhere)
	switch {
	case err != nil:
		return err
	case l.Workspace == "" && byOperator:
		return nil
	case !byAdmin || !isMember:
		return control.ErrForbidden
	case elsewhere:
		return access.ErrAccessElsewhere
	}
	return nil
}

func (s persons) Link(ctx context.Context, hash [32]byte, now time.Time) (access.SignInLink, error) {
	return s.db.single().validLink(ctx, hash, now)
}

func (q querier) validLink(ctx context.Context, hash [32]byte, now time.Time) (l access.SignInLink, err error) {
	err = q.row(ctx, `SELECT user_id, workspace_id, issuer_id FROM edge.session WHERE hash = $1 AND personal AND link AND expires_at > $2`,
		hash[:], timeArg(now)).Scan(&l.UserID, textColumn{&l.Workspace}, &l.IssuerID)
	if err != nil {
		return l, missing(err)
	}
	if err = q.checkLink(ctx, l); errors.Is(err, control.ErrForbidden) {
		return l, control.ErrNotFound
	}
	return l, err
}

func (s persons) RedeemLink(ctx context.Context, link [32]byte, session control.Session, a control.AuditEntry) error {
	return s.db.write(ctx, func(q querier) error {
		user := session.UserID
		if err := q.lockUser(ctx, user); err != nil {
			return err
		}
		l, err := q.validLink(ctx, link, session.CreatedAt)
		if err != nil {
			return err
		}
		if _, err := q.exec(ctx, `DELETE FROM edge.session WHERE user_id = $1 AND personal`, user); err != nil {
			return err
		}
		if _, err := q.exec(ctx, `DELETE FROM edge.passkey WHERE user_id = $1`, user); err != nil {
			return err
		}
		if _, err := q.exec(ctx, `UPDATE edge.app_user SET confined = $1 WHERE id = $2`, l.Workspace != "", user); err != nil {
			return err
		}
		if _, err := q.exec(ctx, `UPDATE edge.membership SET unlocked = (workspace_id = $1) WHERE user_id = $2`, l.Workspace, user); err != nil {
			return err
		}
		return q.insertSession(ctx, session, true, "")
	}, a)
}

func (s persons) SessionOwner(ctx context.Context, hash [32]byte, now time.Time) (p control.Principal, err error) {
	var confined bool
	var adminPublish sql.NullBool
	err = s.db.single().row(ctx, `
		SELECT u.id, u.email, u.operator AND NOT u.confined, u.confined, w.id, w.name, coalesce(m.role, ''), w.admin_publish
		FROM edge.session s
		JOIN edge.app_user u ON u.id = s.user_id
		LEFT JOIN edge.workspace w ON w.id = s.workspace_id
		LEFT JOIN edge.membership m ON m.user_id = s.user_id AND m.workspace_id = s.workspace_id AND (m.unlocked OR NOT u.confined)
		WHERE s.hash = $1 AND s.personal AND NOT s.link AND s.expires_at > $2`, hash[:], timeArg(now)).
		Scan(&p.UserID, &p.Email, &p.Operator, &confined, textColumn{&p.Workspace}, textColumn{&p.WorkspaceName}, &p.Role, &adminPublish)
	if confined {
		// The session's tokens are then delegated too, so they cannot escape the confinement.
		p = model.IssuedBy(p, model.Issuer{Email: p.Email})
	}
	return model.WithAdminPublish(p, adminPublish.Bool), missing(err)
}

func (s persons) SetInvitationCode(ctx context.Context, ws, userID string, code [32]byte, a control.AuditEntry) error {
	return s.db.write(ctx, func(q querier) error {
		return q.execFound(ctx, `UPDATE edge.invitation SET code = $1 WHERE user_id = $2 AND workspace_id = $3`, code[:], userID, ws)
	}, a)
}

func (s persons) AcceptByCode(ctx context.Context, session [32]byte, userID string, code [32]byte, a control.AuditEntry) (ws string, err error) {
	err = s.db.writeDirectory(ctx, func(q querier) error {
		if err := q.lockSession(ctx, session, userID); err != nil {
			return err
		}
		var role string
		err := q.row(ctx, `SELECT workspace_id, role FROM edge.invitation WHERE user_id = $1 AND code = $2`, userID, code[:]).Scan(&ws, &role)
		if err != nil {
			return missing(err)
		}
		// If the user has access that this session lacks, the session may not be theirs.
		locked, err := q.countRows(ctx, `edge.app_user WHERE id = $1 AND confined
			AND (operator OR EXISTS (SELECT 1 FROM edge.membership WHERE user_id = $1 AND workspace_id <> $2 AND NOT unlocked))`, userID, ws)
		if err != nil {
			return err
		}
		if locked > 0 {
			return access.ErrConfined
		}
		_, err = q.exec(ctx, `INSERT INTO edge.membership (user_id, workspace_id, role, unlocked) VALUES ($1, $2, $3, true)
			ON CONFLICT (user_id, workspace_id) DO UPDATE SET unlocked = true`, userID, ws, role)
		if err != nil {
			return err
		}
		// This includes the workspace that first added the user, which would otherwise become pending.
		_, err = q.exec(ctx, `DELETE FROM edge.invitation WHERE user_id = $1
			AND workspace_id IN (SELECT workspace_id FROM edge.membership WHERE user_id = $1 AND unlocked)`, userID)
		if err != nil {
			return err
		}
		a.Workspace, a.Detail = ws, model.AuditDetail(map[string]any{"role": role})
		return q.appendAudit(ctx, a)
	})
	return ws, err
}

package store

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// lockUser orders the changes of a user's personal sessions and passkeys. Without it, a session that a
// link is ending could still add a passkey.
func (q querier) lockUser(ctx context.Context, userID string) error {
	return q.execFound(ctx, `UPDATE edge.app_user SET signed_in_at = signed_in_at WHERE id = $1`, userID)
}

// lockSession is like lockUser, but also checks that the user still has a session. It returns the ID of
// the session's login, which is empty unless the session is personal.
func (q querier) lockSession(ctx context.Context, session [32]byte, userID string) (login string, err error) {
	if err := q.lockUser(ctx, userID); err != nil && !errors.Is(err, model.ErrNotFound) {
		return "", err
	}
	err = q.row(ctx, `SELECT login_id FROM edge.session WHERE hash = $1 AND user_id = $2 AND token_id IS NULL AND NOT link`,
		session[:], userID).Scan(textColumn{&login})
	if errors.Is(err, sql.ErrNoRows) {
		return "", model.ErrUnauthenticated
	}
	return login, err
}

func (s logins) SessionOwner(ctx context.Context, hash [32]byte, now time.Time) (p model.Principal, err error) {
	var everywhere, adminPublish bool
	source := &p.Source
	err = s.db.single().row(ctx, `
		SELECT u.id, u.email, u.operator AND l.everywhere, l.everywhere, w.id, w.name, coalesce(m.role, ''),
			coalesce(w.admin_publish, false), coalesce(w.require_review, false), l.id, o.issuers, o.operators
		FROM edge.session s
		JOIN edge.app_user u ON u.id = s.user_id
		JOIN edge.login l ON l.id = s.login_id
		LEFT JOIN edge.credential_origin o ON o.id = l.id
		LEFT JOIN edge.workspace w ON w.id = s.workspace_id
		LEFT JOIN edge.membership m ON m.user_id = s.user_id AND m.workspace_id = s.workspace_id AND `+loginOpens(`s.workspace_id`)+`
		WHERE s.hash = $1 AND s.personal AND NOT s.link AND s.expires_at > $2`, hash[:], timeArg(now)).
		Scan(&p.UserID, &p.Email, &p.Operator, &everywhere, textColumn{&p.Workspace}, textColumn{&p.WorkspaceName}, &p.Role,
			&adminPublish, &source.ReviewRequired, &source.Login, textColumn{&source.Issuers}, textColumn{&source.Operators})
	if !everywhere {
		// The session's tokens are then delegated too, so they cannot escape the confinement.
		p = model.IssuedBy(p, model.Issuer{Email: p.Email})
	}
	return model.WithAdminPublish(p, adminPublish), missing(err)
}

func (s logins) SetInvitationCode(ctx context.Context, ws, userID string, code [32]byte, a model.AuditEntry) error {
	return s.db.write(ctx, func(q querier) error {
		return q.execFound(ctx, `UPDATE edge.invitation SET code = $1 WHERE user_id = $2 AND workspace_id = $3`, code[:], userID, ws)
	}, a)
}

func (s logins) AcceptByCode(ctx context.Context, session [32]byte, userID string, code [32]byte, a model.AuditEntry) (ws string, err error) {
	err = s.db.writeDirectory(ctx, func(q querier) error {
		login, err := q.lockSession(ctx, session, userID)
		if err != nil {
			return err
		}
		var role string
		err = q.row(ctx, `SELECT workspace_id, role FROM edge.invitation WHERE user_id = $1 AND code = $2`, userID, code[:]).Scan(&ws, &role)
		if err != nil {
			return missing(err)
		}
		if err := q.joinWorkspace(ctx, userID, login, ws); err != nil {
			return err
		}
		a.Workspace, a.Detail = ws, model.AuditDetail(map[string]any{"role": role})
		return q.appendAudit(ctx, a)
	})
	return ws, err
}

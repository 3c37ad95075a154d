package store

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// CreateSession implements access.Store.
func (db *DB) CreateSession(ctx context.Context, s access.Session, a model.AuditEntry) error {
	row := sessionRow{Session: s, via: access.ViaToken, address: a.From}
	if s.TokenID == "" {
		row.via = access.ViaOIDC
	}
	return db.write(ctx, func(q querier) error { return q.insertSession(ctx, row) }, a)
}

// sessionRow is a session or a link, with where it came from.
type sessionRow struct {
	access.Session
	via      access.Via
	address  string
	personal bool
	login    string // of a personal session or a device link
	// These two fields are set for a person's link.
	issuerID, originID string
}

// insertSession also deletes expired sessions and those beyond MaxSessions.
func (q querier) insertSession(ctx context.Context, s sessionRow) error {
	if err := q.noteSignIn(ctx, s); err != nil {
		return err
	}
	const siblings = `user_id = $2 AND coalesce(token_id, '') = $3 AND link = $4 AND personal = $5`
	_, err := q.exec(ctx, `DELETE FROM edge.session WHERE expires_at <= $1 OR `+siblings+`
		AND hash NOT IN (SELECT hash FROM edge.session WHERE `+siblings+` ORDER BY expires_at DESC LIMIT $6)`,
		timeArg(s.CreatedAt), s.UserID, s.TokenID, s.Link, s.personal, access.MaxSessions-1)
	if err != nil {
		return err
	}
	_, err = q.exec(ctx, `INSERT INTO edge.session (hash, link, user_id, token_id, workspace_id, expires_at, personal, issuer_id,
		login_id, origin_id, via, address, created_at) VALUES (`+places(13, 1)+`)`,
		s.Hash[:], s.Link, s.UserID, textArg(s.TokenID), textArg(s.Workspace), timeArg(s.ExpiresAt), s.personal, textArg(s.issuerID),
		textArg(s.login), s.originID, string(s.via), s.address, timeArg(s.CreatedAt))
	return q.identity(err)
}

// noteSignIn records a person's last sign-in. Someone else may be using a token.
func (q querier) noteSignIn(ctx context.Context, s sessionRow) error {
	if s.Link || s.TokenID != "" {
		return nil
	}
	_, err := q.exec(ctx, `UPDATE edge.app_user SET signed_in_at = $1 WHERE id = $2`, timeArg(s.CreatedAt), s.UserID)
	return err
}

// SessionOwner implements access.LoginStore.
func (db *DB) SessionOwner(ctx context.Context, hash [32]byte, link bool, now time.Time) (t model.Token, p model.Principal, err error) {
	var token []byte
	var adminPublish sql.NullBool
	err = db.single().row(ctx, `
		SELECT t.hash, u.id, u.email, u.operator, w.id, w.name, coalesce(m.role, ''), w.admin_publish, coalesce(w.require_review, false)
		FROM edge.session s
		JOIN edge.app_user u ON u.id = s.user_id
		LEFT JOIN edge.token t ON t.id = s.token_id
		LEFT JOIN edge.workspace w ON w.id = s.workspace_id
		LEFT JOIN edge.membership m ON m.user_id = s.user_id AND m.workspace_id = s.workspace_id
		WHERE s.hash = $1 AND s.link = $2 AND NOT s.personal AND s.expires_at > $3 AND (s.token_id IS NULL OR t.id IS NOT NULL)`, hash[:], link, timeArg(now)).
		Scan(&token, &p.UserID, &p.Email, &p.Operator, textColumn{&p.Workspace}, textColumn{&p.WorkspaceName}, &p.Role, &adminPublish,
			&p.Source.ReviewRequired)
	if err == nil && token != nil {
		return db.TokenByHash(ctx, [32]byte(token))
	}
	return t, model.WithAdminPublish(p, adminPublish.Bool), missing(err)
}

// DeleteSession implements access.Store.
func (db *DB) DeleteSession(ctx context.Context, hash [32]byte, a ...model.AuditEntry) error {
	return db.write(ctx, func(q querier) error {
		return q.execFound(ctx, `DELETE FROM edge.session WHERE hash = $1`, hash[:])
	}, a...)
}

// SetSessionWorkspace implements access.Store.
func (db *DB) SetSessionWorkspace(ctx context.Context, hash [32]byte, ws string) error {
	return db.write(ctx, func(q querier) error {
		return q.moveSession(ctx, hash, ws)
	})
}

// moveSession also makes the next session of the same login open ws.
func (q querier) moveSession(ctx context.Context, hash [32]byte, ws string) error {
	_, err := q.exec(ctx, `UPDATE edge.login SET workspace_id = $1 WHERE id = (SELECT login_id FROM edge.session WHERE hash = $2)`, ws, hash[:])
	if err != nil {
		return err
	}
	return q.identity(q.execFound(ctx, `UPDATE edge.session SET workspace_id = $1 WHERE hash = $2`, ws, hash[:]))
}

// UserWorkspaces implements access.Store.
func (db *DB) UserWorkspaces(ctx context.Context, userID string) ([]access.SessionWorkspace, error) {
	return db.single().userWorkspaces(ctx, userID)
}

func (q querier) userWorkspaces(ctx context.Context, userID string) (all []access.SessionWorkspace, err error) {
	err = q.each(ctx, func(rows *sql.Rows) error {
		var w access.SessionWorkspace
		err := rows.Scan(&w.ID, &w.Name)
		all = append(all, w)
		return err
	}, `SELECT id, name FROM edge.workspace JOIN edge.membership ON workspace_id = id WHERE user_id = $1 ORDER BY name LIMIT $2`, userID, model.MaxPage)
	return all, err
}

// SyncIdentity implements access.Store.
func (db *DB) SyncIdentity(ctx context.Context, issuer, subject string, fresh model.User, g access.Grants, a model.AuditEntry) (model.User, error) {
	return db.syncIdentity(ctx, issuer, subject, fresh, true, g, a)
}

// SyncAssumedIdentity implements access.People.
func (s people) SyncAssumedIdentity(ctx context.Context, issuer, subject string, fresh model.User, g access.Grants, a model.AuditEntry) (model.User, error) {
	return s.db.syncIdentity(ctx, issuer, subject, fresh, false, g, a)
}

func (db *DB) syncIdentity(ctx context.Context, issuer, subject string, fresh model.User, verified bool, g access.Grants, a model.AuditEntry) (u model.User, err error) {
	err = db.writeDirectory(ctx, func(q querier) (err error) {
		var before access.Grants
		var proven sql.NullBool // the provider has verified the user's address
		row := q.row(ctx, `SELECT `+userColumns+`, grants, email_verified FROM edge.app_user JOIN edge.user_identity ON user_id = id
			WHERE issuer = $1 AND subject = $2`, issuer, subject)
		u, err = scanUser(func(to ...any) error { return row.Scan(append(to, jsonColumn{&before}, &proven)...) })
		first := errors.Is(missing(err), model.ErrNotFound)
		if first {
			u, err = q.userForIdentity(ctx, issuer, fresh, g)
		}
		switch {
		case err != nil:
			return err
		case first && !verified && u.Operator:
			return access.ErrIdentityOperator
		case verified && fresh.Email == u.Email:
			proven = sql.NullBool{Bool: true, Valid: true}
		case !verified:
			proven.Valid = true
		}
		changed, err := q.applyGrants(ctx, &u, before, g)
		if err != nil {
			return err
		}
		_, err = q.exec(ctx, `INSERT INTO edge.user_identity (issuer, subject, user_id, grants, email_verified) VALUES ($1, $2, $3, $4, $5)
			ON CONFLICT (issuer, subject) DO UPDATE SET grants = excluded.grants, email_verified = excluded.email_verified`,
			issuer, subject, u.ID, jsonColumn{&g}, proven)
		if err != nil || !first && !changed {
			return err
		}
		a.Target = u.Email
		return q.appendAudit(ctx, a)
	})
	return u, err
}

// userForIdentity returns the user to attach a new identity to.
func (q querier) userForIdentity(ctx context.Context, issuer string, fresh model.User, g access.Grants) (model.User, error) {
	if fresh.Email == "" {
		return fresh, access.ErrIdentityEmail
	}
	u, err := q.ensureUser(ctx, fresh)
	if err != nil || u.ID == fresh.ID && !g.Operator && len(g.Roles) == 0 {
		return u, cmp.Or(err, access.ErrIdentityNoRole)
	}
	n, err := q.countRows(ctx, `edge.user_identity WHERE user_id = $1 AND issuer = $2`, u.ID, issuer)
	if n > 0 {
		err = access.ErrIdentityTaken
	}
	return u, err
}

// applyGrants replaces the rights in before with those in after, and reports whether any changed.
func (q querier) applyGrants(ctx context.Context, u *model.User, before, after access.Grants) (changed bool, err error) {
	if u.Operator != after.Operator && (before.Operator || after.Operator) {
		// The identity provider may demote even the last operator, because RecoverOperator can
		// restore access.
		if err := q.setOperator(ctx, u.ID, after.Operator); err != nil && !errors.Is(err, model.ErrInUse) {
			return false, err
		}
		u.Operator, changed = after.Operator, true
	}
	apply := func(statement string, args ...any) {
		if err == nil {
			var n int64
			n, err = q.exec(ctx, statement, args...)
			changed = changed || n > 0
		}
	}
	for ws := range before.Roles {
		if after.Roles[ws] == "" {
			apply(`DELETE FROM edge.membership WHERE user_id = $1 AND workspace_id = $2`, u.ID, ws)
		}
	}
	for ws, role := range after.Roles {
		apply(`DELETE FROM edge.invitation WHERE user_id = $1 AND workspace_id = $2`, u.ID, ws)
		apply(`INSERT INTO edge.membership AS m (user_id, workspace_id, role) VALUES ($1, $2, $3)
			ON CONFLICT (user_id, workspace_id) DO UPDATE SET role = excluded.role WHERE m.role <> excluded.role`, u.ID, ws, string(role))
	}
	if err == nil && changed {
		err = q.endCredentialsWithoutAccess(ctx, u.ID)
	}
	return changed, err
}

package store

import (
	"context"
	"database/sql"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/zone"
)

// logins implements access.LoginStore.
type logins struct{ db *DB }

// loginOpens returns the condition that login l opens a workspace, if its user has a role there.
func loginOpens(workspace string) string {
	return `(l.everywhere OR EXISTS (SELECT 1 FROM edge.login_workspace r WHERE r.login_id = l.id AND r.workspace_id = ` + workspace + `))`
}

func (s logins) Account(ctx context.Context, userID string) (a access.Account, err error) {
	err = s.db.read(ctx, func(q querier) (err error) {
		a, err = q.account(ctx, userID)
		return err
	})
	return a, during("read the account of user "+userID, err)
}

func (q querier) account(ctx context.Context, userID string) (a access.Account, err error) {
	row := q.row(ctx, `SELECT `+userColumns+`, signed_in_at, EXISTS (SELECT 1 FROM edge.user_identity WHERE user_id = $1),
		EXISTS (SELECT 1 FROM edge.invitation WHERE user_id = $1 AND code IS NOT NULL) FROM edge.app_user WHERE id = $1`, userID)
	a.User, err = scanUser(func(to ...any) error {
		return row.Scan(append(to, timeColumn{&a.SignedInAt}, &a.HasIdentity, &a.HasCode)...)
	})
	if err != nil {
		return a, missing(err)
	}
	if a.Workspaces, err = q.userWorkspaces(ctx, userID); err != nil {
		return a, err
	}
	err = q.each(ctx, func(rows *sql.Rows) error {
		var l access.Login
		err := rows.Scan(&l.ID, &l.Everywhere, &l.Last)
		a.Logins = append(a.Logins, l)
		return err
	}, `SELECT id, everywhere, workspace_id FROM edge.login WHERE user_id = $1 ORDER BY id`, userID)
	for i := 0; err == nil && i < len(a.Logins); i++ {
		err = q.completeLogin(ctx, &a.Logins[i], a.Workspaces)
	}
	return a, err
}

// completeLogin adds the passkeys of l, and those of its user's workspaces that it opens.
func (q querier) completeLogin(ctx context.Context, l *access.Login, workspaces []access.SessionWorkspace) error {
	accepted, err := q.texts(ctx, `SELECT workspace_id FROM edge.login_workspace WHERE login_id = $1`, l.ID)
	if err != nil {
		return err
	}
	for _, w := range workspaces {
		if l.Everywhere || slices.Contains(accepted, w.ID) {
			l.Workspaces = append(l.Workspaces, w)
		}
	}
	l.Passkeys, err = q.texts(ctx, `SELECT id FROM edge.passkey WHERE login_id = $1`, l.ID)
	return err
}

func (s logins) Activity(ctx context.Context, ws string, now time.Time) (map[string]access.MemberActivity, error) {
	all := map[string]access.MemberActivity{}
	const sessions = `(SELECT count(*) FROM edge.session s WHERE s.user_id = u.id AND s.token_id IS NULL AND s.expires_at > $2`
	err := s.db.single().each(ctx, func(rows *sql.Rows) error {
		var id string
		var a access.MemberActivity
		var needsPasskey bool
		err := rows.Scan(&id, timeColumn{&a.SignedInAt}, &a.Passkeys, &a.Sessions, &a.Links, &needsPasskey)
		a.NeedsInvitation = needsPasskey && a.Passkeys == 0
		all[id] = a
		return err
	}, `SELECT u.id, u.signed_in_at,
			(SELECT count(*) FROM edge.passkey k JOIN edge.login l ON l.id = k.login_id WHERE k.user_id = u.id AND `+loginOpens(`$1`)+`),
			`+sessions+` AND NOT s.link AND s.workspace_id = $1),
			`+sessions+` AND s.link AND s.login_id IS NULL AND coalesce(s.workspace_id, $1) = $1 AND `+issuerIsValid(`$2`)+`),
			EXISTS (SELECT 1 FROM edge.passkey WHERE user_id = u.id) AND NOT EXISTS (SELECT 1 FROM edge.user_identity WHERE user_id = u.id)
		FROM edge.app_user u JOIN edge.membership m ON m.user_id = u.id WHERE m.workspace_id = $1`, ws, timeArg(now))
	return all, during("read how members sign in", err)
}

// joinWorkspace accepts a user's invitation to ws, if there is one, and lets a login open ws. login is
// empty after single sign-on.
func (q querier) joinWorkspace(ctx context.Context, userID, login, ws string) error {
	if err := q.takeInvitedRole(ctx, ws, userID); err != nil {
		return err
	}
	if _, err := q.deleteInvitation(ctx, ws, userID); err != nil || login == "" {
		return err
	}
	return q.identity(q.insertAll(ctx, `edge.login_workspace (login_id, user_id, workspace_id)`, [][]any{{login, userID, ws}}))
}

func (s logins) RemoveRole(ctx context.Context, ws, userID string, a model.AuditEntry) error {
	return s.db.writeDirectory(ctx, func(q querier) error {
		if _, err := q.deleteInvitation(ctx, ws, userID); err != nil {
			return err
		}
		return q.removeMember(ctx, ws, userID, a.At)
	}, a)
}

// endCredentialsWithoutAccess deletes the logins, sessions and links of a user that no longer have any
// rights, and the links that the user could no longer issue. They would otherwise work again if the user
// regained access.
func (q querier) endCredentialsWithoutAccess(ctx context.Context, userID string) error {
	const hasAccess = `(EXISTS (SELECT 1 FROM edge.membership WHERE user_id = $1) OR EXISTS (SELECT 1 FROM edge.app_user WHERE id = $1 AND operator))`
	for _, statement := range []string{
		`DELETE FROM edge.login WHERE user_id = $1 AND NOT (everywhere AND ` + hasAccess + `)
			AND id NOT IN (SELECT login_id FROM edge.login_workspace WHERE user_id = $1)`,
		// An operator's link names no workspace.
		`DELETE FROM edge.session WHERE user_id = $1 AND personal AND link AND workspace_id IS NULL AND NOT ` + hasAccess,
		`DELETE FROM edge.session WHERE hash IN (
			SELECT s.hash FROM edge.session s
			JOIN edge.app_user u ON u.id = s.user_id
			LEFT JOIN edge.token t ON t.id = s.token_id
			LEFT JOIN edge.login l ON l.id = s.login_id
			LEFT JOIN edge.membership m ON m.user_id = s.user_id AND m.workspace_id = coalesce(s.workspace_id, t.workspace_id)
			WHERE s.user_id = $1 AND NOT (s.personal AND s.link) AND m.role IS NULL AND (NOT u.operator OR t.delegated OR NOT l.everywhere))`,
	} {
		if _, err := q.exec(ctx, statement, userID); err != nil {
			return err
		}
	}
	return q.endForbiddenLinks(ctx, userID)
}

func (s logins) WorkspacesWith(ctx context.Context, ref string) ([]string, error) {
	ref = strings.ToLower(ref)
	name, err := zone.ParseName(ref)
	if err != nil { // an ID is a valid name too
		return nil, nil
	}
	first, last, isID := shortid.Range(ref)
	if !isID {
		first, last = ref, ref
	}
	found, err := s.db.single().texts(ctx, `
		SELECT workspace_id FROM edge.zone WHERE backwards = $1 OR id = $2
		UNION SELECT workspace_id FROM edge.deleted_zone WHERE name = $3 OR id = $2
		UNION SELECT workspace FROM edge.change WHERE id >= $4 AND id <= $5 AND workspace <> ''
		UNION SELECT workspace_id FROM edge.review_request WHERE id = $2
		ORDER BY 1 LIMIT $6`, backwards(name), ref, name.String(), first, last, model.MaxPage)
	return found, during("find the workspace of "+ref, err)
}

package store

import (
	"context"
	"database/sql"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// insertOrigin does nothing if the origin is unknown.
func (q querier) insertOrigin(ctx context.Context, id, userID string, o model.Origin) error {
	if o.Issuer == "" {
		return nil
	}
	return q.insertAll(ctx, `edge.credential_origin (id, user_id, email, parent, issuer, issuers, operators)`,
		[][]any{{id, userID, o.User, o.Parent, o.Issuer, o.Issuers, o.Operators}})
}

// issuerIsValid returns the condition that the token or login that issued link s, if any, still works.
// A device link is deleted with its login instead.
func issuerIsValid(now string) string {
	return `(s.login_id IS NOT NULL OR NOT EXISTS (SELECT 1 FROM edge.credential_origin i WHERE i.id = s.origin_id AND i.parent <> ''
		AND NOT EXISTS (SELECT 1 FROM edge.login WHERE id = i.parent)
		AND NOT EXISTS (SELECT 1 FROM edge.token WHERE id = i.parent AND revoked_at IS NULL AND (expires_at IS NULL OR expires_at > ` + now + `))))`
}

func (s logins) IssueLink(ctx context.Context, l access.Link, a model.AuditEntry) error {
	return s.db.writeDirectory(ctx, func(q querier) error {
		if err := q.lockUser(ctx, l.UserID); err != nil {
			return err
		}
		facts, err := q.linkFacts(ctx, l, l.CreatedAt)
		if err != nil {
			return err
		}
		if err := facts.Forbids(l); err != nil {
			return err
		}
		row := sessionRow{Session: l.Session, via: l.Via, address: a.From, personal: true, issuerID: l.IssuerID, originID: l.OriginID}
		var replaced where
		replaced.and(`user_id = ? AND personal AND link AND via = ?`, l.UserID, string(l.Via))
		switch l.Via {
		case access.ViaInvitation:
			replaced.and(`coalesce(workspace_id, '') = ?`, l.Workspace)
		case access.ViaDevice:
			row.login = l.OriginID
			replaced.and(`login_id = ?`, row.login)
		}
		if _, err := q.exec(ctx, `DELETE FROM edge.session`+replaced.String(), replaced.args...); err != nil {
			return err
		}
		if err := q.insertOrigin(ctx, l.OriginID, l.UserID, l.Origin); err != nil {
			return err
		}
		return q.insertSession(ctx, row)
	}, a)
}

func (q querier) linkFacts(ctx context.Context, l access.Link, now time.Time) (f access.LinkFacts, err error) {
	err = q.row(ctx, `SELECT
		EXISTS (SELECT 1 FROM edge.app_user WHERE id = $1 AND operator),
		EXISTS (SELECT 1 FROM edge.membership WHERE user_id = $1 AND workspace_id = $3 AND role = 'admin'),
		EXISTS (SELECT 1 FROM edge.workspace WHERE id = $3 AND require_review),
		(SELECT role FROM edge.membership WHERE user_id = $2 AND workspace_id = $3),
		(SELECT role FROM edge.invitation WHERE user_id = $2 AND workspace_id = $3),
		EXISTS (SELECT 1 FROM edge.membership WHERE user_id = $2 AND workspace_id <> $3)
			OR EXISTS (SELECT 1 FROM edge.app_user WHERE id = $2 AND operator),
		EXISTS (SELECT 1 FROM edge.user_identity WHERE user_id = $2)
			OR EXISTS (SELECT 1 FROM edge.login l WHERE l.user_id = $2 AND `+loginOpens(`$3`)+`
				AND (EXISTS (SELECT 1 FROM edge.passkey WHERE login_id = l.id)
					OR EXISTS (SELECT 1 FROM edge.session WHERE login_id = l.id AND expires_at > $4))),
		EXISTS (SELECT 1 FROM edge.app_user WHERE id = $2 AND signed_in_at IS NOT NULL)
			OR EXISTS (SELECT 1 FROM edge.token WHERE user_id = $2 AND NOT delegated)`,
		l.IssuerID, l.UserID, l.Workspace, timeArg(now)).
		Scan(&f.ByOperator, &f.ByAdmin, &f.Review, textColumn{(*string)(&f.Role)}, textColumn{(*string)(&f.Offered)}, &f.Elsewhere, &f.SignsIn, &f.Used)
	return f, err
}

const selectLinks = `SELECT s.hash, s.user_id, s.workspace_id, s.issuer_id, s.expires_at, s.via, s.origin_id, i.email, w.name
	FROM edge.session s JOIN edge.app_user i ON i.id = s.issuer_id LEFT JOIN edge.workspace w ON w.id = s.workspace_id
	WHERE s.personal AND s.link AND `

func scanLink(scan func(...any) error) (l access.Link, err error) {
	var hash []byte
	err = scan(&hash, &l.UserID, textColumn{&l.Workspace}, &l.IssuerID, timeColumn{&l.ExpiresAt}, &l.Via, &l.OriginID,
		&l.Origin.Issuer, textColumn{&l.WorkspaceName})
	copy(l.Hash[:], hash)
	l.Link = true
	return l, err
}

func (s logins) FindLink(ctx context.Context, hash [32]byte, now time.Time) (access.Link, error) {
	return s.db.single().validLink(ctx, hash, now)
}

func (q querier) validLink(ctx context.Context, hash [32]byte, now time.Time) (access.Link, error) {
	l, err := scanLink(q.row(ctx, selectLinks+`s.hash = $1 AND s.expires_at > $2 AND `+issuerIsValid(`$2`), hash[:], timeArg(now)).Scan)
	if err != nil {
		return l, missing(err)
	}
	facts, err := q.linkFacts(ctx, l, now)
	if err != nil {
		return l, err
	}
	if facts.Forbids(l) != nil {
		return l, model.ErrNotFound
	}
	return facts.Complete(l), nil
}

// endForbiddenLinks deletes the links for a user, or from them, whose issuer could not create them now.
func (q querier) endForbiddenLinks(ctx context.Context, userID string) error {
	var links []access.Link
	err := q.each(ctx, func(rows *sql.Rows) error {
		l, err := scanLink(rows.Scan)
		links = append(links, l)
		return err
	}, selectLinks+`(s.user_id = $1 OR s.issuer_id = $1)`, userID)
	if err != nil {
		return err
	}
	for _, l := range links {
		facts, err := q.linkFacts(ctx, l, l.ExpiresAt)
		if err == nil && facts.Forbids(l) != nil {
			_, err = q.exec(ctx, `DELETE FROM edge.session WHERE hash = $1`, l.Hash[:])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// takeLink deletes a valid link of a user, who must be locked.
func (q querier) takeLink(ctx context.Context, hash [32]byte, userID string, now time.Time) (access.Link, error) {
	l, err := q.validLink(ctx, hash, now)
	if err != nil {
		return l, err
	}
	return l, q.execFound(ctx, `DELETE FROM edge.session WHERE hash = $1 AND user_id = $2`, hash[:], userID)
}

func (s logins) UseLink(ctx context.Context, link [32]byte, session access.Session, a model.AuditEntry) error {
	return s.db.writeDirectory(ctx, func(q querier) error {
		if err := q.lockUser(ctx, session.UserID); err != nil {
			return err
		}
		l, err := q.takeLink(ctx, link, session.UserID, session.CreatedAt)
		if err != nil {
			return err
		}
		if l.Via != access.ViaDevice {
			if err := q.startLogin(ctx, l, session); err != nil {
				return err
			}
		}
		return q.insertSession(ctx, sessionRow{Session: session, via: l.Via, address: a.From, personal: true, login: l.OriginID})
	}, a)
}

// startLogin creates the login of an invitation or a recovery, whose first session is s.
func (q querier) startLogin(ctx context.Context, l access.Link, s access.Session) error {
	if l.OnlyExisting != nil {
		return l.OnlyExisting
	}
	// An invitation only clears away the logins that can no longer be used.
	ending := []string{`DELETE FROM edge.login WHERE user_id = $1 AND id NOT IN (SELECT login_id FROM edge.passkey WHERE user_id = $1)
		AND id NOT IN (SELECT login_id FROM edge.session WHERE user_id = $1 AND login_id IS NOT NULL)`}
	if l.Via == access.ViaRecovery {
		ending = []string{`DELETE FROM edge.login WHERE user_id = $1`, `DELETE FROM edge.session WHERE user_id = $1 AND personal AND workspace_id IS NULL`}
	}
	for _, statement := range ending {
		if _, err := q.exec(ctx, statement, l.UserID); err != nil {
			return err
		}
	}
	_, err := q.exec(ctx, `INSERT INTO edge.login (id, user_id, everywhere, workspace_id) VALUES ($1, $2, $3, $4)`,
		l.OriginID, l.UserID, l.Workspace == "", s.Workspace)
	if err != nil || l.Workspace == "" {
		return err
	}
	return q.joinWorkspace(ctx, l.UserID, l.OriginID, l.Workspace)
}

func (s logins) AcceptLink(ctx context.Context, link [32]byte, p model.Principal, a model.AuditEntry) error {
	session := p.Source.Session
	return s.db.writeDirectory(ctx, func(q querier) error {
		login, err := q.lockSession(ctx, session, p.UserID)
		if err != nil {
			return err
		}
		l, err := q.takeLink(ctx, link, p.UserID, a.At)
		if err != nil {
			return err
		}
		if l.Workspace == "" { // an operator has vouched for the recipient of the link
			_, err = q.exec(ctx, `UPDATE edge.login SET everywhere = TRUE WHERE id = $1`, login)
			return err
		}
		if err := q.joinWorkspace(ctx, p.UserID, login, l.Workspace); err != nil {
			return err
		}
		return q.moveSession(ctx, session, l.Workspace)
	}, a)
}

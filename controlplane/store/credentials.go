package store

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// A credentialFilter selects credentials by their user or by their origin. $1 is its argument.
type credentialFilter struct {
	with      string // precedes each query
	condition func(user, origin string) string
	argument  string
}

func (s logins) Credentials(ctx context.Context, userID string, now time.Time) (all []access.Credential, err error) {
	ofUser := credentialFilter{condition: func(user, _ string) string { return user + ` = $1` }, argument: userID}
	err = s.db.read(ctx, func(q querier) (err error) {
		if all, err = q.credentials(ctx, ofUser, now); err != nil {
			return err
		}
		account, err := q.account(ctx, userID)
		if err != nil {
			return err
		}
		issuers, err := q.texts(ctx, `SELECT issuer FROM edge.user_identity WHERE user_id = $1 ORDER BY issuer`, userID)
		if err != nil {
			return err
		}
		for _, issuer := range issuers {
			all = append(all, access.Credential{
				Kind: access.KindIdentity, Key: userID + " " + issuer, UserID: userID, Email: account.Email, Name: issuer,
				Via: access.ViaOIDC, Workspaces: account.Workspaces, Operator: account.Operator,
			})
		}
		keys, err := q.keysAddedBy(ctx, map[string]keyAdder{userID: {email: account.Email}}, now)
		all = append(all, keys...)
		return err
	})
	return all, during("list the credentials of user "+userID, err)
}

func (s logins) Descendants(ctx context.Context, email, tokenID string, now time.Time) (all []access.Credential, err error) {
	f := credentialFilter{condition: func(_, origin string) string { return origin + ` IN (SELECT id FROM descendant)` }, argument: tokenID}
	first := `parent = $1`
	if email != "" { // the tokens of earlier releases name the first issuer of a chain, but no parent
		f.argument = email
		first = `issuer = $1 OR email = $1 OR replace(' ' || issuers || ' ', ' ' || $1 || ' ', '') <> ' ' || issuers || ' '`
	}
	f.with = `WITH RECURSIVE descendant (id) AS (SELECT id FROM edge.credential_origin WHERE ` + first + `
		UNION SELECT o.id FROM edge.credential_origin o JOIN descendant d ON o.parent = d.id) `
	err = s.db.read(ctx, func(q querier) (err error) {
		if all, err = q.credentials(bulk(ctx), f, now); err != nil {
			return err
		}
		adders, err := q.keyAdders(bulk(ctx), f)
		if err != nil {
			return err
		}
		keys, err := q.keysAddedBy(ctx, adders, now)
		all = append(all, keys...)
		return err
	})
	return all, during("list what follows from the credentials of "+f.argument, err)
}

// credentialRow is a credential with what decides where it acts.
type credentialRow struct {
	access.Credential
	workspace access.SessionWorkspace // of a token, or of an admin's link
	// unconfined means that it has its user's operator rights, if any.
	unconfined bool
}

// credentials lists passkeys, sessions, links and tokens, each oldest first.
func (q querier) credentials(ctx context.Context, f credentialFilter, now time.Time) ([]access.Credential, error) {
	var rows []credentialRow
	read := func(kind access.CredentialKind, query string) error {
		args := []any{f.argument}
		if kind != access.KindPasskey { // the others expire
			args = append(args, timeArg(now))
		}
		return q.each(ctx, func(found *sql.Rows) error {
			var key []byte
			r := credentialRow{Credential: access.Credential{Kind: kind}}
			err := found.Scan(&key, &r.UserID, &r.Name, textColumn{&r.Login}, &r.Via, textColumn{&r.Issuer}, &r.Address,
				timeColumn{&r.CreatedAt}, timeColumn{&r.UsedAt}, timeColumn{&r.ExpiresAt},
				textColumn{&r.workspace.ID}, textColumn{&r.workspace.Name}, &r.unconfined)
			r.Key = string(key)
			rows = append(rows, r)
			return err
		}, f.with+query, args...)
	}
	const validToken = `t.revoked_at IS NULL AND (t.expires_at IS NULL OR t.expires_at > $2)`
	const sessionOrigin = `coalesce(s.token_id, s.login_id, s.origin_id)`
	sessions := `SELECT s.hash, s.user_id, coalesce(t.name, ''), s.login_id, s.via, o.issuer, s.address, s.created_at, NULL, s.expires_at,
			w.id, w.name, t.id IS NULL OR (NOT t.delegated AND t.scope IS NULL)
		FROM edge.session s LEFT JOIN edge.token t ON t.id = s.token_id LEFT JOIN edge.credential_origin o ON o.id = ` + sessionOrigin + `
		LEFT JOIN edge.workspace w ON w.id = CASE WHEN s.personal AND s.link THEN s.workspace_id ELSE t.workspace_id END
		WHERE s.expires_at > $2 AND ` + validToken + ` AND ` + f.condition(`s.user_id`, sessionOrigin)
	for _, part := range []struct {
		kind  access.CredentialKind
		query string
	}{
		{access.KindPasskey, `SELECT k.id, k.user_id, k.name, k.login_id, k.via, o.issuer, k.address, k.created_at, k.used_at, NULL, NULL, NULL, TRUE
			FROM edge.passkey k LEFT JOIN edge.credential_origin o ON o.id = k.login_id
			WHERE ` + f.condition(`k.user_id`, `k.login_id`) + ` ORDER BY k.created_at, k.id`},
		{access.KindSession, sessions + ` AND NOT s.link ORDER BY s.expires_at`},
		{access.KindLink, sessions + ` AND s.link AND ` + issuerIsValid(`$2`) + ` ORDER BY s.expires_at`},
		{access.KindToken, `SELECT t.id, t.user_id, t.name, NULL, '', o.issuer, '', t.created_at, t.last_used_at, t.expires_at,
				w.id, w.name, NOT t.delegated AND t.scope IS NULL
			FROM edge.token t LEFT JOIN edge.credential_origin o ON o.id = t.id LEFT JOIN edge.workspace w ON w.id = t.workspace_id
			WHERE ` + validToken + ` AND ` + f.condition(`t.user_id`, `t.id`) + ` ORDER BY t.created_at, t.id`},
	} {
		if err := read(part.kind, part.query); err != nil {
			return nil, err
		}
	}
	accounts := map[string]access.Account{}
	all := make([]access.Credential, len(rows))
	for i, r := range rows {
		account, known := accounts[r.UserID]
		if !known {
			var err error
			if account, err = q.account(ctx, r.UserID); err != nil {
				return nil, err
			}
			accounts[r.UserID] = account
		}
		all[i] = r.within(account)
	}
	return all, nil
}

// within returns the credential with its user's address and the rights that it has.
func (r credentialRow) within(account access.Account) access.Credential {
	c := r.Credential
	c.Email, c.Workspaces, c.Operator = account.Email, account.Workspaces, account.Operator && r.unconfined
	followsToken := c.Kind == access.KindToken || c.Via == access.ViaToken
	login := slices.IndexFunc(account.Logins, func(l access.Login) bool { return l.ID == c.Login })
	switch {
	case login >= 0:
		c.Workspaces = account.Logins[login].Workspaces
		c.Operator = c.Operator && account.Logins[login].Everywhere
	case r.workspace.ID != "":
		c.Workspaces = []access.SessionWorkspace{r.workspace}
		c.Operator = c.Operator && followsToken
	case followsToken: // a token from gdn user recover
		c.Workspaces = nil
	}
	return c
}

// keyAdder is a user whose TSIG keys are wanted, if they were added since a time.
type keyAdder struct {
	email string
	since time.Time
}

// keyAdders returns, by user ID, as whom the credentials that f starts from or selects have acted. A key
// records only its user.
func (q querier) keyAdders(ctx context.Context, f credentialFilter) (map[string]keyAdder, error) {
	adders := map[string]keyAdder{}
	err := q.each(ctx, func(rows *sql.Rows) error {
		var id string
		var adder keyAdder
		err := rows.Scan(&id, &adder.email, timeColumn{&adder.since})
		if earlier, known := adders[id]; !known || adder.since.Before(earlier.since) {
			adders[id] = adder
		}
		return err
	}, f.with+`SELECT o.user_id, o.email, t.created_at FROM edge.credential_origin o LEFT JOIN edge.token t ON t.id = o.id
			WHERE `+f.condition(``, `o.id`)+`
		UNION ALL SELECT u.id, u.email, t.created_at FROM edge.token t JOIN edge.app_user u ON u.id = t.user_id WHERE t.id = $1
		UNION ALL SELECT id, email, NULL FROM edge.app_user WHERE email = $1`, f.argument)
	return adders, err
}

// keysAddedBy lists the unexpired TSIG keys that some users have added.
func (q querier) keysAddedBy(ctx context.Context, adders map[string]keyAdder, now time.Time) (keys []access.Credential, _ error) {
	states, err := q.zoneDNS(bulk(ctx), `WHERE m.value LIKE '%created_by%' ORDER BY d.name`)
	if err != nil {
		return nil, err
	}
	for _, state := range states {
		for _, k := range state.Access {
			adder, wanted := adders[k.CreatedBy]
			if !wanted || k.Expired(now) || k.Created.Time().Before(adder.since) {
				continue
			}
			w := access.SessionWorkspace{ID: state.Workspace}
			if err := q.row(ctx, `SELECT (SELECT name FROM edge.workspace WHERE id = $1)`, w.ID).Scan(textColumn{&w.Name}); err != nil {
				return nil, err
			}
			keys = append(keys, access.Credential{
				Kind: access.KindKey, Key: fmt.Sprint(state.Name, " ", k.Created), UserID: k.CreatedBy, Email: adder.email,
				Name: k.Name.String(), Zone: state.Name.String(), Workspaces: []access.SessionWorkspace{w},
				CreatedAt: k.Created.Time(), ExpiresAt: k.Expires,
			})
		}
	}
	return keys, nil
}

func (s logins) EndCredential(ctx context.Context, c access.Credential, spared [32]byte, a model.AuditEntry) error {
	return s.db.write(ctx, func(q querier) error {
		if err := q.lockUser(ctx, c.UserID); err != nil {
			return err
		}
		if c.Kind == access.KindPasskey {
			return q.deletePasskey(ctx, c.UserID, c.Key, spared)
		}
		return q.execFound(ctx, `DELETE FROM edge.session WHERE hash = $1`, []byte(c.Key))
	}, a)
}

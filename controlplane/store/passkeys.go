package store

import (
	"context"
	"database/sql"
	"errors"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

const selectPasskeys = `SELECT id, user_id, name, host, credential, created_at, used_at FROM edge.passkey `

func scanPasskey(scan func(...any) error) (k access.Passkey, err error) {
	err = scan(&k.ID, &k.UserID, &k.Name, &k.Host, &k.Credential, timeColumn{&k.CreatedAt}, timeColumn{&k.UsedAt})
	return k, err
}

func (s logins) ChallengeKey(ctx context.Context, fresh []byte) (key []byte, err error) {
	err = s.db.single().row(ctx, `SELECT secret FROM edge.challenge_key`).Scan(&key)
	if errors.Is(err, sql.ErrNoRows) {
		err = s.db.write(ctx, func(q querier) error {
			return q.row(ctx, `INSERT INTO edge.challenge_key (one, secret) VALUES (1, $1)
				ON CONFLICT (one) DO UPDATE SET one = excluded.one RETURNING secret`, fresh).Scan(&key)
		})
	}
	return key, during("read the key of passkey challenges", err)
}

func (s logins) Passkeys(ctx context.Context, userID string) (all []access.Passkey, err error) {
	err = s.db.single().each(ctx, func(rows *sql.Rows) error {
		k, err := scanPasskey(rows.Scan)
		all = append(all, k)
		return err
	}, selectPasskeys+`WHERE user_id = $1 ORDER BY created_at, id`, userID)
	return all, during("list passkeys", err)
}

func (s logins) Passkey(ctx context.Context, id string) (access.Passkey, error) {
	k, err := scanPasskey(s.db.single().row(ctx, selectPasskeys+`WHERE id = $1`, id).Scan)
	return k, during("read a passkey", missing(err))
}

func (s logins) AddPasskey(ctx context.Context, session [32]byte, k access.Passkey, a model.AuditEntry) error {
	return s.db.write(ctx, func(q querier) error {
		login, err := q.lockSession(ctx, session, k.UserID)
		if err != nil {
			return err
		}
		n, err := q.countRows(ctx, `edge.passkey WHERE user_id = $1`, k.UserID)
		if err != nil {
			return err
		}
		if n >= access.MaxPasskeys {
			return access.ErrPasskeyLimit
		}
		_, err = q.exec(ctx, `INSERT INTO edge.passkey (id, user_id, name, host, credential, created_at, address, login_id, via)
			VALUES ($1, $2, $3, $4, $5, $6, $7, $8, (SELECT via FROM edge.session WHERE hash = $9))`,
			k.ID, k.UserID, k.Name, k.Host, k.Credential, timeArg(k.CreatedAt), a.From, login, session[:])
		return q.identity(err)
	}, a)
}

// deletePasskey also ends what the passkey may have begun: the sessions of its login, except spared, and
// the unused links that they have issued. The user must be locked.
func (q querier) deletePasskey(ctx context.Context, userID, id string, spared [32]byte) error {
	var login string
	if err := q.row(ctx, `DELETE FROM edge.passkey WHERE id = $1 AND user_id = $2 RETURNING login_id`, id, userID).Scan(&login); err != nil {
		return missing(err)
	}
	_, err := q.exec(ctx, `DELETE FROM edge.session WHERE hash <> $2
		AND (login_id = $1 OR link AND origin_id IN (SELECT id FROM edge.credential_origin WHERE parent = $1))`, login, spared[:])
	return err
}

func (s logins) UsePasskey(ctx context.Context, k access.Passkey, session access.Session, a model.AuditEntry) error {
	return s.db.write(ctx, func(q querier) error {
		if err := q.lockUser(ctx, k.UserID); err != nil {
			return err
		}
		row := sessionRow{Session: session, via: access.ViaPasskey, address: a.From, personal: true}
		err := q.row(ctx, `UPDATE edge.passkey SET credential = $1, used_at = $2
			WHERE id = $3 AND user_id = $4 AND created_at = $5 AND (used_at IS NULL OR used_at < $2) RETURNING login_id`,
			k.Credential, timeArg(k.UsedAt), k.ID, k.UserID, timeArg(k.CreatedAt)).Scan(&row.login)
		if errors.Is(err, sql.ErrNoRows) {
			return access.ErrChallenge
		}
		if err != nil {
			return err
		}
		return q.insertSession(ctx, row)
	}, a)
}

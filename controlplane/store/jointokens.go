package store

import (
	"context"
	"database/sql"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/joining"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// joinTokens implements joining.Store.
type joinTokens struct{ db *DB }

const (
	joinTokenColumns = `id, created_by, expires_at, uses, used, revoked, encrypted_settings, encrypted_identities`
	// joinTokenUsable takes the current time as $1.
	joinTokenUsable = `(NOT revoked AND used < uses AND expires_at > $1)`
)

func scanJoinToken(scan func(...any) error) (t joining.Token, err error) {
	err = scan(&t.ID, &t.CreatedBy, timeColumn{&t.ExpiresAt}, &t.Uses, &t.Used, &t.Revoked, &t.EncryptedSettings, &t.EncryptedIdentities)
	return t, missing(err)
}

// write runs f, and then does what joining.Store requires of every write.
func (s joinTokens) write(ctx context.Context, now time.Time, a model.AuditEntry, f func(querier) error) error {
	return s.db.write(ctx, func(q querier) error {
		if err := f(q); err != nil {
			return err
		}
		if err := q.touchDirectory(ctx); err != nil {
			return err
		}
		_, err := q.exec(ctx, `UPDATE edge.join_token SET encrypted_settings = '', encrypted_identities = ''
			WHERE (encrypted_settings <> '' OR encrypted_identities <> '') AND NOT `+joinTokenUsable, timeArg(now))
		return err
	}, a)
}

func (s joinTokens) Create(ctx context.Context, t joining.Token, hash [32]byte, now time.Time, a model.AuditEntry) error {
	err := s.write(ctx, now, a, func(q querier) error {
		_, err := q.exec(ctx, `INSERT INTO edge.join_token (hash, `+joinTokenColumns+`) VALUES (`+places(9, 1)+`)`,
			hash[:], t.ID, t.CreatedBy, timeArg(t.ExpiresAt), t.Uses, t.Used, t.Revoked, t.EncryptedSettings, t.EncryptedIdentities)
		return err
	})
	return during("create the join token", err)
}

func (s joinTokens) Find(ctx context.Context, hash [32]byte) (joining.Token, error) {
	row := s.db.single().row(ctx, `SELECT `+joinTokenColumns+` FROM edge.join_token WHERE hash = $1`, hash[:])
	t, err := scanJoinToken(row.Scan)
	return t, during("look up the join token", err)
}

func (s joinTokens) Usable(ctx context.Context, now time.Time) (all []joining.Token, err error) {
	err = s.db.single().each(ctx, func(rows *sql.Rows) error {
		t, err := scanJoinToken(rows.Scan)
		all = append(all, t)
		return err
	}, `SELECT `+joinTokenColumns+` FROM edge.join_token WHERE `+joinTokenUsable+` ORDER BY id`, timeArg(now))
	return all, during("list the join tokens", err)
}

func (s joinTokens) Revoke(ctx context.Context, id string, now time.Time, a model.AuditEntry) error {
	err := s.write(ctx, now, a, func(q querier) error {
		n, err := q.exec(ctx, `UPDATE edge.join_token SET revoked = true WHERE id = $1`, id)
		if err == nil && n == 0 {
			return model.ErrNotFound
		}
		return err
	})
	return during("revoke the join token", err)
}

func (s joinTokens) Redeem(ctx context.Context, id string, n model.Node, t model.Token, a model.AuditEntry) error {
	err := s.write(ctx, n.CreatedAt, a, func(q querier) error {
		// The update locks the row, so each concurrent join sees the uses of those before it.
		row := q.row(ctx, `UPDATE edge.join_token SET used = used + 1 WHERE id = $1 RETURNING `+joinTokenColumns, id)
		before, err := scanJoinToken(row.Scan)
		if err != nil {
			return err
		}
		before.Used--
		if refusal := before.Refusal(n.CreatedAt); refusal != nil {
			return refusal
		}
		return q.createNode(ctx, n, t)
	})
	return during("redeem the join token", err)
}

func (s joinTokens) Demand(ctx context.Context) (d joining.Demand, err error) {
	row := s.db.single().row(ctx, `SELECT EXISTS (SELECT 1 FROM edge.join_token WHERE used > 0),
		(SELECT max(expires_at) FROM edge.join_token WHERE NOT revoked)`)
	err = row.Scan(&d.Joined, timeColumn{&d.LastExpiry})
	return d, during("read the join tokens", err)
}

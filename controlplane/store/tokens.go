package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/failpoint"
)

const tokenColumns = `t.id, t.name, t.hash, t.user_id, t.node_id, t.workspace_id, t.created_at, t.expires_at, t.revoked_at,
	coalesce(t.scope, 'null'), t.granted_by, t.parent_id, t.delegated, t.issuer, t.first_issuer`

// tokenTargets returns the Scan destinations for tokenColumns.
func tokenTargets(t *model.Token, hash *[]byte) []any {
	return []any{
		&t.ID, &t.Name, hash,
		textColumn{&t.UserID},
		textColumn{&t.NodeID},
		textColumn{&t.Workspace},
		timeColumn{&t.CreatedAt},
		timeColumn{&t.ExpiresAt},
		timeColumn{&t.RevokedAt},
		jsonColumn{&t.Scope},
		textColumn{&t.GrantedBy},
		textColumn{&t.Parent},
		&t.Delegated,
		textColumn{&t.Issuer.Email},
		textColumn{&t.Issuer.First},
	}
}

// CreateToken implements access.BootstrapStore. It returns ErrExists for a duplicate ID or hash,
// and ErrNotFound if the user, node or workspace does not exist.
func (db *DB) CreateToken(ctx context.Context, t model.Token, a model.AuditEntry) error {
	err := db.write(ctx, func(q querier) error {
		// This lock orders the insertion with a revocation of the parent.
		if err := q.touchDirectory(ctx); err != nil {
			return err
		}
		if t.Parent != "" {
			var one int
			if err := q.row(ctx, `SELECT 1 FROM edge.token WHERE id = $1 AND revoked_at IS NULL`, t.Parent).Scan(&one); err != nil {
				return missing(err)
			}
		}
		if err := q.insertToken(ctx, t); err != nil {
			return err
		}
		_, err := q.exec(ctx, `UPDATE edge.token SET issued_by = $1 WHERE id = $2`, textArg(a.Actor), t.ID)
		return err
	}, a)
	if err != nil {
		return fmt.Errorf("create token %s: %w", t.ID, err)
	}
	return nil
}

func (q querier) insertToken(ctx context.Context, t model.Token) error {
	if err := failpoint.Hit(failpoint.TokenInsert); err != nil {
		return err
	}
	issuer := &t.Issuer
	_, err := q.exec(ctx, `
		INSERT INTO edge.token (id, name, hash, user_id, node_id, workspace_id, created_at, expires_at, revoked_at,
			scope, granted_by, parent_id, delegated, issuer, first_issuer)
		VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9,
			nullif($10, 'null'), (SELECT id FROM edge.app_user WHERE id = $11 AND operator), $12, $13, $14, $15)`,
		t.ID, t.Name, t.Hash[:], textArg(t.UserID), textArg(t.NodeID), textArg(t.Workspace),
		timeArg(t.CreatedAt), timeArg(t.ExpiresAt), timeArg(t.RevokedAt),
		jsonColumn{t.Scope}, t.GrantedBy, textArg(t.Parent), t.Delegated, textArg(issuer.Email), textArg(issuer.First))
	if err != nil {
		return q.identity(err)
	}
	return q.insertOrigin(ctx, t.ID, t.UserID, t.Origin)
}

// ListTokens implements access.BootstrapStore. It includes revoked tokens.
func (db *DB) ListTokens(ctx context.Context, ws string, p model.Page) ([]model.Token, error) {
	l, err := index{db}.TokenPage(ctx, ws, "", p)
	return l.Items, err
}

// tokenKey is the sort key of a token.
type tokenKey struct {
	CreatedAt time.Time `json:"at"`
	ID        string    `json:"id"`
}

// TokenPage implements access.Index.
func (x index) TokenPage(ctx context.Context, ws, userID string, p model.Page) (none model.Listing[model.Token], err error) {
	if err := checkPage(p); err != nil {
		return none, fmt.Errorf("list tokens: %w", err)
	}
	w := tokensOf(ws)
	if userID != "" {
		w.and(`user_id = ?`, userID)
	}
	var tokens []model.Token
	err = x.read(ctx, func(q querier) error {
		if k, ok := sortKeyOf[tokenKey](p); ok {
			w.and(`(created_at, id) < (?, ?)`, timeArg(k.CreatedAt), k.ID)
		} else if p.After != "" {
			return unknownPageKey(p)
		}
		return q.each(ctx, func(rows *sql.Rows) error {
			t, err := scanToken(rows.Scan)
			tokens = append(tokens, t)
			return err
		}, `SELECT `+tokenColumns+` FROM edge.token t`+w.String()+` ORDER BY created_at DESC, id DESC LIMIT `+w.arg(p.Limit), w.args...)
	})
	if err != nil {
		return none, fmt.Errorf("list tokens: %w", err)
	}
	return listing(tokens, p, func(t model.Token) tokenKey { return tokenKey{t.CreatedAt, t.ID} })
}

// TokenByID implements access.Index.
func (x index) TokenByID(ctx context.Context, ws, id string) (model.Token, error) {
	w := tokensOf(ws)
	w.and(`id = ?`, id)
	t, err := scanToken(x.single().row(ctx, `SELECT `+tokenColumns+` FROM edge.token t`+w.String(), w.args...).Scan)
	return t, during("read token "+id, missing(err))
}

// tokensOf selects the tokens of ws, or all tokens if ws is empty.
func tokensOf(ws string) (w where) {
	if ws != "" {
		w.and(`workspace_id = ?`, ws)
	}
	return w
}

func scanToken(scan func(...any) error) (t model.Token, err error) {
	var hash []byte
	err = scan(tokenTargets(&t, &hash)...)
	copy(t.Hash[:], hash)
	return t, err
}

// RevokeToken implements access.Store. It returns ErrNotFound for a token outside ws. An
// empty ws matches all tokens, including those of nodes. Revoking a token again does not change its
// revocation time.
func (db *DB) RevokeToken(ctx context.Context, ws, id string, at time.Time, a model.AuditEntry) error {
	if at.IsZero() {
		return errors.New("revoke token: no time given")
	}
	err := db.write(ctx, func(q querier) error {
		var w where
		set := w.arg(timeArg(at))
		w.and(`id = ?`, id)
		if ws != "" {
			w.and(`workspace_id = ?`, ws)
		}
		a := a
		err := q.row(ctx, `UPDATE edge.token SET revoked_at = coalesce(revoked_at, `+set+`)`+w.String()+
			` RETURNING coalesce(workspace_id, '')`, w.args...).Scan(&a.Workspace)
		if err != nil {
			return missing(err)
		}
		if err := q.touchDirectory(ctx); err != nil {
			return err
		}
		_, err = q.exec(ctx, `
			WITH RECURSIVE descendant (id) AS (
				SELECT id FROM edge.token WHERE parent_id = $1
				UNION SELECT t.id FROM edge.token t JOIN descendant d ON t.parent_id = d.id)
			UPDATE edge.token SET revoked_at = $2 WHERE revoked_at IS NULL AND id IN (SELECT id FROM descendant)`, id, timeArg(at))
		if err != nil {
			return err
		}
		return q.appendAudit(ctx, a)
	})
	if err != nil {
		return fmt.Errorf("revoke token %s: %w", id, err)
	}
	return nil
}

// TokenByHash implements access.Store. The principal has no role if the user is not a
// member of the token's workspace.
func (db *DB) TokenByHash(ctx context.Context, hash [32]byte) (model.Token, model.Principal, error) {
	var (
		t    model.Token
		p    model.Principal
		sum  []byte
		role string
		oper sql.NullBool

		adminPublish sql.NullBool
	)
	source := &p.Source
	targets := append(tokenTargets(&t, &sum),
		textColumn{&p.Email}, &oper, textColumn{&p.WorkspaceName}, textColumn{&role}, textColumn{&p.NodeName}, &adminPublish,
		textColumn{&source.Issuers}, textColumn{&source.Operators}, &source.ReviewRequired, &source.ReviewExempt)
	err := db.single().row(ctx, `
		SELECT `+tokenColumns+`, u.email, u.operator, w.name, m.role, n.name, w.admin_publish,
			o.issuers, o.operators, coalesce(w.require_review, false), t.review_exempt
		FROM edge.token t
		LEFT JOIN edge.credential_origin o ON o.id = t.id
		LEFT JOIN edge.app_user u ON u.id = t.user_id
		LEFT JOIN edge.workspace w ON w.id = t.workspace_id
		LEFT JOIN edge.membership m ON m.user_id = t.user_id AND m.workspace_id = t.workspace_id
		LEFT JOIN edge.node n ON n.id = t.node_id
		WHERE t.hash = $1 AND t.revoked_at IS NULL`, hash[:]).Scan(targets...)
	if err != nil {
		return model.Token{}, model.Principal{}, fmt.Errorf("token: %w", missing(err))
	}
	copy(t.Hash[:], sum)
	p.TokenID, p.UserID, p.NodeID, p.Workspace = t.ID, t.UserID, t.NodeID, t.Workspace
	p.Operator, p.Role = oper.Bool, model.Role(role)
	return t, model.WithAdminPublish(p, adminPublish.Bool), nil
}

// NodeTokens implements access.Store.
func (db *DB) NodeTokens(ctx context.Context) (map[[32]byte]model.Principal, error) {
	nodes := map[[32]byte]model.Principal{}
	err := db.single().each(ctx, func(rows *sql.Rows) error {
		var p model.Principal
		var hash []byte
		if err := rows.Scan(&hash, &p.TokenID, &p.NodeID, &p.NodeName); err != nil {
			return err
		}
		nodes[[32]byte(hash)] = p
		return nil
	}, `SELECT t.hash, t.id, n.id, n.name FROM edge.token t JOIN edge.node n ON n.id = t.node_id
		WHERE t.revoked_at IS NULL AND t.expires_at IS NULL`)
	return nodes, err
}

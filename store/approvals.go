package store

import (
	"context"
	"database/sql"

	"github.com/guardyn-edge/guardyn/control"
	"github.com/guardyn-edge/guardyn/internal/controlplane/access"
	"github.com/guardyn-edge/guardyn/internal/controlplane/approval"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/zone"
)

// approvals implements approval.Store.
type approvals struct{ db *DB }

func (s approvals) Required(ctx context.Context, ws string) (on bool, err error) {
	err = s.db.single().row(ctx, `SELECT require_review FROM edge.workspace WHERE id = $1`, ws).Scan(&on)
	return on, during("read require_review of workspace "+ws, missing(err))
}

func (s approvals) SetRequired(ctx context.Context, ws string, on bool, a control.AuditEntry) error {
	return during("set require_review of workspace "+ws, s.db.writeDirectory(ctx, func(q querier) error {
		if err := q.execFound(ctx, `UPDATE edge.workspace SET require_review = $1 WHERE id = $2`, on, ws); err != nil {
			return err
		}
		_, err := q.exec(ctx, `UPDATE edge.review_request SET state = 'void' WHERE workspace_id = $1 AND kind = $2 AND state IN ('open', 'approved')`,
			ws, string(approval.KindStop))
		if err != nil || !on {
			return err
		}
		_, err = q.exec(ctx, `DELETE FROM edge.session WHERE link AND workspace_id = $1 AND via = $2`, ws, string(access.ViaRecovery))
		return err
	}, a))
}

func (s approvals) ExemptTokens(ctx context.Context, ws string) (all []approval.ExemptToken, err error) {
	err = s.db.single().each(ctx, func(rows *sql.Rows) error {
		var t approval.ExemptToken
		err := rows.Scan(&t.ID, &t.Name, &t.Email)
		all = append(all, t)
		return err
	}, `SELECT t.id, t.name, u.email FROM edge.token t JOIN edge.app_user u ON u.id = t.user_id
		WHERE t.workspace_id = $1 AND t.review_exempt AND t.revoked_at IS NULL ORDER BY t.id`, ws)
	return all, during("list exempt tokens", err)
}

func (s approvals) SetExempt(ctx context.Context, tokenID string, exempt bool, a control.AuditEntry) error {
	return during("exempt token "+tokenID, s.db.writeDirectory(ctx, func(q querier) error {
		return q.execFound(ctx, `UPDATE edge.token SET review_exempt = $1 WHERE id = $2`, exempt, tokenID)
	}, a))
}

func (s approvals) Add(ctx context.Context, r approval.Request, a control.AuditEntry) error {
	return during("store a review request", s.db.write(ctx, func(q querier) error {
		if r.Kind == approval.KindPlan {
			_, err := q.exec(ctx, `UPDATE edge.review_request SET state = 'void' WHERE zone_id = $1 AND state = 'open' AND kind = 'plan'`, string(r.Zone))
			if err != nil {
				return err
			}
		}
		_, err := q.exec(ctx, `INSERT INTO edge.review_request (`+requestColumns+`, state) VALUES (`+places(15, 1)+`)`,
			r.ID, r.Workspace, string(r.Kind), r.Subject, string(r.Zone), r.ZoneName, r.Revision, r.Summary, r.Message,
			r.By, jsonColumn{&r.Holders}, timeArg(r.CreatedAt), r.DecidedBy, r.Reason, string(r.State))
		if err != nil {
			return q.identity(err)
		}
		_, err = q.exec(ctx, `DELETE FROM edge.review_request WHERE workspace_id = $1
			AND id <= (SELECT id FROM edge.review_request WHERE workspace_id = $1 ORDER BY id DESC LIMIT 1 OFFSET $2)`, r.Workspace, approval.MaxRequests)
		return err
	}, a))
}

const requestColumns = `id, workspace_id, kind, subject, zone_id, zone_name, draft_revision, summary, message,
	requested_by, holders, created_at, decided_by, reason`

// requests lists up to limit requests, newest first.
func (s approvals) requests(ctx context.Context, w where, limit int) (all []approval.Request, err error) {
	query := `SELECT ` + requestColumns + `, CASE WHEN state = 'open' AND kind = 'plan'
			AND draft_revision <> coalesce((SELECT max(revision) FROM edge.draft_edit e WHERE e.zone_id = r.zone_id), 0) THEN 'void' ELSE state END
		FROM edge.review_request r` + w.String() + ` ORDER BY id DESC LIMIT ` + w.arg(limit)
	err = s.db.single().each(ctx, func(rows *sql.Rows) error {
		var r approval.Request
		err := rows.Scan(&r.ID, &r.Workspace, &r.Kind, &r.Subject, &r.Zone, &r.ZoneName, &r.Revision, &r.Summary, &r.Message,
			&r.By, jsonColumn{&r.Holders}, timeColumn{&r.CreatedAt}, &r.DecidedBy, &r.Reason, &r.State)
		all = append(all, r)
		return err
	}, query, w.args...)
	return all, during("read review requests", err)
}

func (s approvals) newest(ctx context.Context, condition string, args ...any) (approval.Request, error) {
	var w where
	w.and(condition, args...)
	all, err := s.requests(ctx, w, 1)
	switch {
	case err != nil:
		return approval.Request{}, err
	case len(all) == 0:
		return approval.Request{}, control.ErrNotFound
	}
	return all[0], nil
}

func (s approvals) Get(ctx context.Context, id string) (approval.Request, error) {
	return s.newest(ctx, `id = ?`, id)
}

func (s approvals) Latest(ctx context.Context, a approval.Action) (approval.Request, error) {
	return s.newest(ctx, `workspace_id = ? AND kind = ? AND zone_id = ? AND subject = ?`, a.Workspace, string(a.Kind), string(a.Zone), a.Subject)
}

func (s approvals) List(ctx context.Context, ws string, p control.Page) ([]approval.Request, error) {
	var w where
	if ws != "" {
		w.and(`workspace_id = ?`, ws)
	}
	if p.After != "" {
		w.and(`id < ?`, p.After)
	}
	return s.requests(ctx, w, p.Limit)
}

func (s approvals) OpenApply(ctx context.Context, id zone.ID) (string, error) {
	open, err := s.db.single().changes(ctx, ` WHERE `+isOpen+` ORDER BY position`)
	for _, c := range open {
		if c.Kind == change.KindApply && c.Touches(id) {
			return c.ID, nil
		}
	}
	return "", during("read the open changes", err)
}

func (s approvals) Decide(ctx context.Context, r approval.Request, from approval.State, a ...control.AuditEntry) error {
	return during("answer review request "+r.ID, s.db.write(ctx, func(q querier) error {
		n, err := q.exec(ctx, `UPDATE edge.review_request SET state = $1, decided_by = $2, reason = $3 WHERE id = $4 AND state = $5`,
			string(r.State), r.DecidedBy, r.Reason, r.ID, string(from))
		if err == nil && n == 0 {
			return control.ErrConflict
		}
		return err
	}, a...))
}

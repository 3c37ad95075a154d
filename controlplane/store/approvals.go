package store

import (
	"context"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/approval"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// approvals implements approval.Store.
type approvals struct{ db *DB }

func (s approvals) Required(ctx context.Context, ws string) (on bool, err error) {
	err = s.db.single().row(ctx, `SELECT require_review FROM edge.workspace WHERE id = $1`, ws).Scan(&on)
	return on, during("read require_review of workspace "+ws, missing(err))
}

func (s approvals) SetRequired(ctx context.Context, ws string, on bool, a model.AuditEntry) error {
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

func (s approvals) SetExempt(ctx context.Context, tokenID string, exempt bool, a model.AuditEntry) error {
	return during("exempt token "+tokenID, s.db.writeDirectory(ctx, func(q querier) error {
		return q.execFound(ctx, `UPDATE edge.token SET review_exempt = $1 WHERE id = $2`, exempt, tokenID)
	}, a))
}

func (s approvals) Credentials(ctx context.Context, ws string, now time.Time) (all []approval.Credential, err error) {
	err = s.db.single().each(ctx, func(rows *sql.Rows) error {
		var c approval.Credential
		var role model.Role
		var operator, adminsPublish bool
		err := rows.Scan(&c.User, textColumn{&c.Issuers}, textColumn{&c.Operators}, &operator, &role, &adminsPublish)
		c.Edits = model.RoleRank(role) >= model.RoleRank(model.RoleEditor)
		c.Publishes = operator || (role == model.RoleAdmin && adminsPublish)
		all = append(all, c)
		return err
	}, `SELECT DISTINCT u.email, o.issuers, o.operators, u.operator, coalesce(m.role, ''), w.admin_publish
		FROM (SELECT id, user_id, workspace_id = $1 AS opens FROM edge.token
				WHERE revoked_at IS NULL AND scope IS NULL AND (expires_at IS NULL OR expires_at > $2)
			UNION ALL SELECT l.id, l.user_id, `+loginOpens(`$1`)+` FROM edge.login l) c
		JOIN edge.app_user u ON u.id = c.user_id
		JOIN edge.workspace w ON w.id = $1
		LEFT JOIN edge.credential_origin o ON o.id = c.id
		LEFT JOIN edge.membership m ON m.user_id = u.id AND m.workspace_id = w.id AND c.opens
		WHERE u.operator OR m.role IS NOT NULL`, ws, timeArg(now))
	return all, during("list the credentials of workspace "+ws, err)
}

func (s approvals) Add(ctx context.Context, r approval.Request, a model.AuditEntry) error {
	return during("store a review request", s.db.write(ctx, func(q querier) error {
		if err := q.noteEdits(ctx, r.Zone, r.Revision, a, r.Adopted...); err != nil {
			return err
		}
		if err := q.amendRequests(ctx, r.Amends); err != nil {
			return err
		}
		return q.insertRequest(ctx, r)
	}, a))
}

func (q querier) insertRequest(ctx context.Context, r approval.Request) error {
	_, err := q.exec(ctx, `INSERT INTO edge.review_request (`+requestColumns+`, content) VALUES (`+places(16, 1)+`)`,
		r.ID, r.Workspace, string(r.Kind), r.Subject, string(r.Zone), r.ZoneName, r.Revision, r.Summary, r.Message,
		r.By, jsonColumn{&r.Holders}, timeArg(r.CreatedAt), r.DecidedBy, r.Reason, string(r.State), contentArg(r.Content))
	if err != nil {
		return q.identity(err)
	}
	_, err = q.exec(ctx, `DELETE FROM edge.review_request WHERE workspace_id = $1
		AND id <= (SELECT id FROM edge.review_request WHERE workspace_id = $1 ORDER BY id DESC LIMIT 1 OFFSET $2)
		AND (content IS NULL OR NOT (EXISTS (SELECT 1 FROM edge.zone z WHERE z.id = review_request.zone_id)
			OR EXISTS (SELECT 1 FROM edge.zone_version v WHERE v.zone_id = review_request.zone_id)))`, r.Workspace, approval.MaxRequests)
	return err
}

func contentArg(c model.RequestContent) any {
	if c.IsEmpty() {
		return nil
	}
	return jsonColumn{&c}
}

func (q querier) amendRequests(ctx context.Context, contents map[string]model.RequestContent) error {
	for _, id := range slices.Sorted(maps.Keys(contents)) {
		if _, err := q.exec(ctx, `UPDATE edge.review_request SET content = $1 WHERE id = $2`, contentArg(contents[id]), id); err != nil {
			return err
		}
	}
	return nil
}

func (s approvals) RejectPlan(ctx context.Context, r approval.Request, version uint64, a model.AuditEntry) error {
	return during("reject the plan of "+r.ZoneName, s.db.write(ctx, func(q querier) error {
		// A publication holds this lock while it calls checkRejections, so one of the two sees the other.
		if err := q.lockPlatform(ctx); err != nil {
			return err
		}
		newest, err := q.lastZoneVersions(ctx, []zone.ID{r.Zone})
		if err != nil {
			return err
		}
		if newest[r.Zone] != version {
			return model.ErrConflict
		}
		if err := q.amendRequests(ctx, r.Amends); err != nil {
			return err
		}
		if r.By == "" {
			return q.insertRequest(ctx, r)
		}
		return q.decideRequest(ctx, r, approval.Open)
	}, a))
}

// checkRejections returns ErrConflict if a zone has a rejection that is not among the checked ones.
func (q querier) checkRejections(ctx context.Context, checked map[zone.ID][]string) error {
	return q.eachIn(ctx, func(rows *sql.Rows) error {
		var id zone.ID
		var request string
		if err := rows.Scan(&id, &request); err != nil || slices.Contains(checked[id], request) {
			return err
		}
		return fmt.Errorf("%w: review request %s has just been rejected", model.ErrConflict, request)
	}, `SELECT zone_id, id FROM edge.review_request WHERE zone_id IN (?) AND content IS NOT NULL AND state = 'rejected'`,
		textArgs(slices.Collect(maps.Keys(checked))))
}

func (s approvals) NewestVersions(ctx context.Context, ids []zone.ID) (map[zone.ID]uint64, error) {
	newest, err := s.db.single().lastZoneVersions(ctx, ids)
	return newest, during("read the versions of zones", err)
}

func (q querier) lastZoneVersions(ctx context.Context, ids []zone.ID) (map[zone.ID]uint64, error) {
	newest := map[zone.ID]uint64{}
	return newest, q.eachIn(ctx, func(rows *sql.Rows) error {
		var id zone.ID
		var version uint64
		err := rows.Scan(&id, &version)
		newest[id] = version
		return err
	}, `SELECT zone_id, max(version) FROM edge.zone_version WHERE zone_id IN (?) GROUP BY zone_id`, textArgs(ids))
}

const requestColumns = `id, workspace_id, kind, subject, zone_id, zone_name, draft_revision, summary, message,
	requested_by, holders, created_at, decided_by, reason, state`

// requests lists up to limit requests, newest first.
func (s approvals) requests(ctx context.Context, w where, limit int) (all []approval.Request, err error) {
	query := `SELECT ` + requestColumns + `, coalesce(content, '{}') FROM edge.review_request` + w.String() + ` ORDER BY id DESC LIMIT ` + w.arg(limit)
	err = s.db.single().each(ctx, func(rows *sql.Rows) error {
		var r approval.Request
		err := rows.Scan(&r.ID, &r.Workspace, &r.Kind, &r.Subject, &r.Zone, &r.ZoneName, &r.Revision, &r.Summary, &r.Message,
			&r.By, jsonColumn{&r.Holders}, timeColumn{&r.CreatedAt}, &r.DecidedBy, &r.Reason, &r.State, jsonColumn{&r.Content})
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
		return approval.Request{}, model.ErrNotFound
	}
	return all[0], nil
}

func (s approvals) Get(ctx context.Context, id string) (approval.Request, error) {
	return s.newest(ctx, `id = ?`, id)
}

func (s approvals) Latest(ctx context.Context, a approval.Action) (approval.Request, error) {
	return s.newest(ctx, `workspace_id = ? AND kind = ? AND zone_id = ? AND subject = ?`, a.Workspace, string(a.Kind), string(a.Zone), a.Subject)
}

func (s approvals) List(ctx context.Context, ws string, p model.Page) ([]approval.Request, error) {
	var w where
	if ws != "" {
		w.and(`workspace_id = ?`, ws)
	}
	if p.After != "" {
		w.and(`id < ?`, p.After)
	}
	return s.requests(ctx, w, p.Limit)
}

func (s approvals) Unfinished(ctx context.Context, ws string, after time.Time) ([]approval.Request, error) {
	var w where
	if ws != "" {
		w.and(`workspace_id = ?`, ws)
	}
	w.and(`((state IN ('open', 'approved') AND (kind = 'plan' OR created_at > ?))
		OR (content IS NOT NULL AND EXISTS (SELECT 1 FROM edge.draft_edit e WHERE e.zone_id = review_request.zone_id AND NOT e.published)))`, timeArg(after))
	return s.requests(ctx, w, approval.MaxRequests)
}

func (s approvals) OpenChanges(ctx context.Context, id zone.ID) (open []*change.Change, err error) {
	err = s.db.read(ctx, func(q querier) (err error) {
		open, err = q.changes(ctx, ` WHERE `+isOpen+` ORDER BY position`)
		if err != nil {
			return err
		}
		open = slices.DeleteFunc(open, func(c *change.Change) bool { return !c.Touches(id) })
		return q.loadContent(ctx, open)
	})
	if err != nil {
		return nil, during("read the open changes", err)
	}
	return open, nil
}

func (s approvals) Decide(ctx context.Context, r approval.Request, from approval.State, a ...model.AuditEntry) error {
	r.Content = model.RequestContent{} // only RejectPlan keeps edits
	return during("answer review request "+r.ID, s.db.write(ctx, func(q querier) error { return q.decideRequest(ctx, r, from) }, a...))
}

func (q querier) decideRequest(ctx context.Context, r approval.Request, from approval.State) error {
	n, err := q.exec(ctx, `UPDATE edge.review_request SET state = $1, decided_by = $2, reason = $3, content = $4 WHERE id = $5 AND state = $6`,
		string(r.State), r.DecidedBy, r.Reason, contentArg(r.Content), r.ID, string(from))
	if err == nil && n == 0 {
		return model.ErrConflict
	}
	return err
}

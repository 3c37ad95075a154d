package store

import (
	"context"
	"database/sql"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// people implements access.People.
type people struct{ db *DB }

func (s people) Invite(ctx context.Context, ws string, u model.User, role model.Role, limit int, a model.AuditEntry) (invited bool, err error) {
	err = s.db.writeDirectory(ctx, func(q querier) error {
		u, err := q.ensureUser(ctx, u)
		if err != nil {
			return err
		}
		var here, elsewhere int
		err = q.row(ctx, `SELECT count(*) FILTER (WHERE workspace_id = $1), count(*) FILTER (WHERE workspace_id <> $1)
			FROM edge.membership WHERE user_id = $2`, ws, u.ID).Scan(&here, &elsewhere)
		if err != nil {
			return err
		}
		if here == 0 {
			_, err = q.exec(ctx, `INSERT INTO edge.invitation (user_id, workspace_id, role, invited_by, invited_at) VALUES ($1, $2, $3, $4, $5)
				ON CONFLICT (user_id, workspace_id) DO UPDATE SET role = excluded.role, invited_by = excluded.invited_by, invited_at = excluded.invited_at`,
				u.ID, ws, string(role), a.Actor, timeArg(a.At))
			if err != nil {
				return q.identity(err)
			}
		}
		a := a
		if invited = here == 0 && (elsewhere > 0 || u.Operator); invited {
			a.Action, err = "invitation.create", q.checkCeiling(ctx, seats, ws, "member", limit)
		} else {
			err = q.putMember(ctx, ws, u.ID, role, limit, a.At)
		}
		if err != nil {
			return err
		}
		return q.appendAudit(ctx, a)
	})
	return invited, err
}

func (s people) PendingInvitations(ctx context.Context, ws, userID string) (all []access.Invitation, err error) {
	var w where
	w.and(`(m.role IS NULL OR u.operator OR EXISTS (SELECT 1 FROM edge.membership o WHERE o.user_id = u.id AND o.workspace_id <> w.id))`)
	if ws != "" {
		w.and(`i.workspace_id = ?`, ws)
	}
	if userID != "" {
		w.and(`i.user_id = ?`, userID)
	}
	err = s.db.single().each(ctx, func(rows *sql.Rows) error {
		var v access.Invitation
		err := rows.Scan(&v.UserID, &v.Email, &v.Workspace, &v.WorkspaceName, &v.Role, &v.By, timeColumn{&v.At}, &v.Enrolled)
		all = append(all, v)
		return err
	}, `SELECT u.id, u.email, w.id, w.name, coalesce(m.role, i.role), i.invited_by, i.invited_at, m.role IS NOT NULL
		FROM edge.invitation i JOIN edge.app_user u ON u.id = i.user_id JOIN edge.workspace w ON w.id = i.workspace_id
		LEFT JOIN edge.membership m ON m.user_id = u.id AND m.workspace_id = w.id`+w.String()+` ORDER BY w.name, u.email`, w.args...)
	return all, during("list invitations", err)
}

func (s people) EndInvitation(ctx context.Context, ws, userID string, accepted bool, a model.AuditEntry) error {
	return s.db.writeDirectory(ctx, func(q querier) error {
		if accepted {
			if err := q.takeInvitedRole(ctx, ws, userID); err != nil {
				return err
			}
		}
		switch found, err := q.deleteInvitation(ctx, ws, userID); {
		case err != nil:
			return err
		case !found:
			return model.ErrNotFound
		case accepted:
			return nil
		}
		// Even the last admin can decline. Otherwise an admin could trap the user by leaving.
		return q.removeMember(ctx, ws, userID, a.At)
	}, a)
}

// takeInvitedRole gives a user the role of their invitation, if they have one and no role yet.
func (q querier) takeInvitedRole(ctx context.Context, ws, userID string) error {
	_, err := q.exec(ctx, `INSERT INTO edge.membership (user_id, workspace_id, role)
		SELECT user_id, workspace_id, role FROM edge.invitation WHERE user_id = $1 AND workspace_id = $2
		ON CONFLICT (user_id, workspace_id) DO NOTHING`, userID, ws)
	return err
}

func (q querier) deleteInvitation(ctx context.Context, ws, userID string) (found bool, err error) {
	n, err := q.exec(ctx, `DELETE FROM edge.invitation WHERE user_id = $1 AND workspace_id = $2`, userID, ws)
	return n > 0, err
}

package access

import (
	"context"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// AdminStore holds whether the admins of each workspace may publish. Its methods return ErrNotFound
// for an unknown workspace.
type AdminStore interface {
	AdminPublish(ctx context.Context, ws string) (bool, error)
	// SetAdminPublish also advances the directory revision, because principals carry the setting.
	SetAdminPublish(ctx context.Context, ws string, on bool, a model.AuditEntry) error
}

// Admins lets operators decide which workspaces' admins may publish. See model.PublishesAsAdmin.
type Admins struct {
	store      AdminStore
	audit      *AuditLog
	auth       *Authenticator
	workspaces *Workspaces
	wakeQueue  func()
}

// NewAdmins returns an Admins that calls wakeQueue after each change.
func NewAdmins(store AdminStore, a Services, wakeQueue func()) *Admins {
	return &Admins{store: store, audit: a.Audit, auth: a.Auth, workspaces: a.Workspaces, wakeQueue: wakeQueue}
}

// Allowed returns a workspace's setting. The caller must be an operator.
func (s *Admins) Allowed(ctx context.Context, p model.Principal, workspace string) (bool, error) {
	w, err := s.workspaces.Workspace(ctx, p, workspace)
	if err != nil {
		return false, err
	}
	return s.store.AdminPublish(ctx, w.ID)
}

// Allow changes a workspace's setting. Turning it off makes the queue revoke the waiting changes of
// the admins. The caller must be an operator.
func (s *Admins) Allow(ctx context.Context, p model.Principal, workspace string, on bool) error {
	w, err := s.workspaces.Workspace(ctx, p, workspace)
	if err != nil {
		return err
	}
	entry := s.audit.Entry(p, w.ID, "workspace.admin_publish", w.Name)
	entry.Detail = model.AuditDetail(map[string]any{"admin_publish": on})
	defer s.wakeQueue()
	defer s.auth.Forget()
	return s.store.SetAdminPublish(ctx, w.ID, on, entry)
}

package access

import (
	"context"
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// Accounts removes users, workspaces and workspace plans, and manages the members of a workspace.
type Accounts struct {
	store      Store
	people     People
	audit      *AuditLog
	auth       *Authenticator
	tokens     *Tokens
	users      *Users
	workspaces *Workspaces
}

// SetOperator grants or removes operator rights. The caller must be an operator.
func (c *Accounts) SetOperator(ctx context.Context, p model.Principal, email string, operator bool) (model.User, error) {
	if err := model.RequireOperator(p); err != nil {
		return model.User{}, err
	}
	u, err := c.users.find(ctx, email)
	if err != nil || u.Operator == operator {
		return u, err
	}
	a := c.audit.Entry(p, "", "user.update", u.Email)
	a.Detail = model.AuditDetail(map[string]any{"before": map[string]bool{"operator": u.Operator}, "after": map[string]bool{"operator": operator}})
	defer c.auth.Forget()
	u.Operator = operator
	return u, c.store.SetOperator(ctx, u.ID, operator, a)
}

// DeleteUser deletes a user with their roles and tokens. The caller must be an operator.
func (c *Accounts) DeleteUser(ctx context.Context, p model.Principal, email string) error {
	if err := model.RequireOperator(p); err != nil {
		return err
	}
	u, err := c.users.find(ctx, email)
	if err != nil {
		return err
	}
	a := c.audit.Entry(p, "", "user.delete", u.Email)
	a.Detail = model.AuditDetail(map[string]any{"user_id": u.ID, "operator": u.Operator})
	workspaces, err := c.store.UserWorkspaces(ctx, u.ID)
	if err != nil {
		return err
	}
	// Admins see only the entries of their workspace.
	var entries []model.AuditEntry
	for _, w := range workspaces {
		entries = append(entries, c.audit.Entry(p, w.ID, a.Action, u.Email))
	}
	defer c.auth.Forget()
	return c.store.DeleteUser(ctx, u.ID, append(entries, a)...)
}

// DeleteWorkspace deletes a workspace with its roles and tokens. Unless deleteZones is set, it must
// have no zones. The caller must be an operator whose token belongs to another workspace.
func (c *Accounts) DeleteWorkspace(ctx context.Context, p model.Principal, ref string, deleteZones bool) error {
	if err := model.RequireOperator(p); err != nil {
		return err
	}
	w, err := c.workspaces.Find(ctx, ref)
	if err != nil {
		return err
	}
	if w.ID == p.Workspace {
		return fmt.Errorf("workspace %q is %w by this token; use a token of another workspace", w.Name, model.ErrInUse)
	}
	p.Workspace = w.ID
	var zones []model.ZoneChange
	for page, more := (model.Page{Limit: model.MaxPage}), deleteZones; more; {
		rows, err := c.store.ListZones(ctx, w.ID, page)
		if err != nil {
			return err
		}
		for _, z := range rows {
			zones = append(zones, model.ZoneChange{Zone: z, Delete: true, Audit: []model.AuditEntry{c.audit.ZoneDeleteEntry(p, z)}})
			page.After = z.Name.String()
		}
		more = len(rows) == page.Limit
	}
	defer c.auth.Forget()
	return c.store.DeleteWorkspace(ctx, w.ID, zones, c.audit.Entry(p, w.ID, "workspace.delete", w.Name))
}

// DeletePlan deletes a workspace plan that no workspace has. The caller must be an operator.
func (c *Accounts) DeletePlan(ctx context.Context, p model.Principal, name string) error {
	if err := model.RequireOperator(p); err != nil {
		return err
	}
	before, err := c.workspaces.plan(ctx, name)
	if err != nil {
		return err
	}
	a := c.audit.Entry(p, "", "plan.delete", name)
	a.Detail = model.AuditDetail(map[string]any{"before": before})
	return c.store.DeletePlan(ctx, name, a)
}

// Quota returns the caller's workspace plan, with defaults filled in, and the number of zones in
// the workspace. It requires the viewer role.
func (c *Accounts) Quota(ctx context.Context, p model.Principal) (plan zone.Plan, zones int, err error) {
	if err := model.Require(p, model.RoleViewer); err != nil {
		return plan, 0, err
	}
	w, err := c.workspaces.Find(ctx, p.Workspace)
	if err != nil {
		return plan, 0, err
	}
	if plan, err = c.workspaces.plan(ctx, w.Plan); err != nil {
		return plan, 0, err
	}
	plan.Ceilings = plan.Ceilings.Effective()
	zones, err = c.store.CountZones(ctx, w.ID)
	return plan, zones, err
}

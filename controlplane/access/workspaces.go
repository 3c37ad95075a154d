package access

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// Workspaces manages workspaces and their plans.
type Workspaces struct {
	store Store
	clock *model.Clock
	audit *AuditLog
}

// ListWorkspaces lists workspaces by name. The caller must be an operator.
func (s *Workspaces) ListWorkspaces(ctx context.Context, p model.Principal, page model.Page) (model.Listing[model.Workspace], error) {
	if err := model.RequireOperator(p); err != nil {
		return model.Listing[model.Workspace]{}, err
	}
	page, err := model.CheckPage(page)
	if err != nil {
		return model.Listing[model.Workspace]{}, err
	}
	rows, err := s.store.ListWorkspaces(ctx, page)
	if err != nil {
		return model.Listing[model.Workspace]{}, fmt.Errorf("listing workspaces: %w", err)
	}
	return model.NewListing(rows, page, func(w model.Workspace) string { return w.Name }), nil
}

// CreateWorkspace creates a workspace with the given workspace plan. It returns ErrExists if the
// name is taken and a *ProblemsError if the plan does not exist. The caller must be an operator.
func (s *Workspaces) CreateWorkspace(ctx context.Context, p model.Principal, name, plan string) (model.Workspace, error) {
	if err := model.RequireOperator(p); err != nil {
		return model.Workspace{}, err
	}
	w := model.Workspace{ID: model.NewID(), Name: strings.TrimSpace(name), Plan: plan, CreatedAt: s.clock.Now().UTC()}
	if err := s.checkWorkspace(ctx, w); err != nil {
		return model.Workspace{}, err
	}
	if err := s.store.CreateWorkspace(ctx, w, s.audit.Entry(p, w.ID, "workspace.create", w.Name)); err != nil {
		return model.Workspace{}, fmt.Errorf("workspace %q: %w", w.Name, model.Unrepeated(err))
	}
	return w, nil
}

// WorkspacePatch is a partial update of a workspace. Nil fields are left unchanged.
type WorkspacePatch struct {
	Name *string
	Plan *string
}

// UpdateWorkspace updates a workspace, identified by ID or name. A new plan's ceilings take effect
// at the next apply. The caller must be an operator.
func (s *Workspaces) UpdateWorkspace(ctx context.Context, p model.Principal, ref string, patch WorkspacePatch) (model.Workspace, error) {
	if err := model.RequireOperator(p); err != nil {
		return model.Workspace{}, err
	}
	w, err := s.Find(ctx, ref)
	if err != nil {
		return model.Workspace{}, err
	}
	before := w
	if patch.Name != nil {
		w.Name = strings.TrimSpace(*patch.Name)
	}
	if patch.Plan != nil {
		w.Plan = *patch.Plan
	}
	if w == before {
		return w, nil
	}
	if err := s.checkWorkspace(ctx, w); err != nil {
		return model.Workspace{}, err
	}
	a := s.audit.Entry(p, w.ID, "workspace.update", before.Name)
	a.Detail = model.AuditDetail(map[string]any{"name": w.Name, "plan": w.Plan, "before": map[string]string{"name": before.Name, "plan": before.Plan}})
	if err := s.store.UpdateWorkspace(ctx, w, a); err != nil {
		return model.Workspace{}, fmt.Errorf("workspace %q: %w", w.Name, model.Unrepeated(err))
	}
	return w, nil
}

// checkWorkspace validates the name and plan of w.
func (s *Workspaces) checkWorkspace(ctx context.Context, w model.Workspace) error {
	var problems []model.Problem
	if msg := model.BadTitle(w.Name); msg != "" {
		problems = append(problems, model.Problem{Object: "workspace", Code: "name_invalid", Message: msg})
	} else if _, err := zone.ParseID(w.Name); err == nil {
		problems = append(problems, model.Problem{Object: "workspace", Code: "name_invalid", Message: "name must not be a UUID"})
	}
	switch _, err := s.plan(ctx, w.Plan); {
	case errors.Is(err, model.ErrNotFound):
		problems = append(problems, model.Problem{
			Object: "plan", Code: "plan_unknown",
			Message: fmt.Sprintf("there is no plan %q; gdn workspace plan list shows the existing ones", w.Plan),
		})
	case err != nil:
		return err
	}
	if problems != nil {
		return &model.ProblemsError{Problems: problems}
	}
	return nil
}

// Workspace returns a workspace by ID or name. The caller must be an operator.
func (s *Workspaces) Workspace(ctx context.Context, p model.Principal, ref string) (model.Workspace, error) {
	if err := model.RequireOperator(p); err != nil {
		return model.Workspace{}, err
	}
	return s.Find(ctx, ref)
}

// Find reads a workspace by id or name.
func (s *Workspaces) Find(ctx context.Context, ref string) (model.Workspace, error) {
	var (
		w   model.Workspace
		err error
	)
	if id, idErr := zone.ParseID(ref); idErr == nil {
		w, err = s.store.WorkspaceByID(ctx, string(id))
	} else {
		w, err = s.store.WorkspaceByName(ctx, ref)
	}
	if err != nil {
		if errors.Is(err, model.ErrNotFound) {
			err = model.ErrNotFound // the store's error names the workspace too
		}
		return model.Workspace{}, fmt.Errorf("workspace %q: %w", ref, err)
	}
	return w, nil
}

// ListPlans lists workspace plans by name. The caller must be an operator.
func (s *Workspaces) ListPlans(ctx context.Context, p model.Principal) ([]zone.Plan, error) {
	if err := model.RequireOperator(p); err != nil {
		return nil, err
	}
	plans, err := s.store.ListPlans(ctx)
	if err != nil {
		return nil, fmt.Errorf("listing plans: %w", err)
	}
	slices.SortFunc(plans, func(a, b zone.Plan) int { return strings.Compare(a.Name, b.Name) })
	return plans, nil
}

// PlanByName returns the named workspace plan. The caller must be an operator.
func (s *Workspaces) PlanByName(ctx context.Context, p model.Principal, name string) (zone.Plan, error) {
	if err := model.RequireOperator(p); err != nil {
		return zone.Plan{}, err
	}
	return s.plan(ctx, name)
}

func (s *Workspaces) plan(ctx context.Context, name string) (zone.Plan, error) {
	plans, err := s.store.ListPlans(ctx)
	if err != nil {
		return zone.Plan{}, fmt.Errorf("listing plans: %w", err)
	}
	for _, pl := range plans {
		if pl.Name == name {
			return pl, nil
		}
	}
	return zone.Plan{}, fmt.Errorf("plan %q: %w", name, model.ErrNotFound)
}

// PutPlan creates or replaces a workspace plan. Changed ceilings take effect at the next apply. The
// caller must be an operator.
func (s *Workspaces) PutPlan(ctx context.Context, p model.Principal, plan zone.Plan) (zone.Plan, error) {
	if err := model.RequireOperator(p); err != nil {
		return zone.Plan{}, err
	}
	var problems []model.Problem
	name, err := zone.ParseObjectName(plan.Name)
	if err != nil {
		problems = append(problems, model.Problem{Object: "plan", Code: "name_invalid", Message: err.Error()})
	}
	if plan.Zones < 0 {
		problems = append(problems, model.Problem{Object: "plan " + plan.Name, Code: "malformed", Message: "zones must be positive, or 0 for no limit"})
	}
	ceilings, err := plan.Ceilings.Normalize()
	for _, e := range kinds.Unjoin(err) {
		problems = append(problems, model.Problem{Object: "plan " + plan.Name, Code: "malformed", Message: e.Error()})
	}
	if problems != nil {
		return zone.Plan{}, &model.ProblemsError{Problems: problems}
	}
	plan = zone.Plan{Name: name, Ceilings: ceilings, Zones: plan.Zones}
	fields := map[string]any{"after": plan}
	if before, err := s.plan(ctx, name); err == nil {
		fields["before"] = before
	} else if !errors.Is(err, model.ErrNotFound) {
		return zone.Plan{}, err
	}
	a := s.audit.Entry(p, "", "plan.put", name)
	a.Detail = model.AuditDetail(fields)
	if err := s.store.PutPlan(ctx, plan, a); err != nil {
		return zone.Plan{}, fmt.Errorf("plan %q: %w", name, err)
	}
	return plan, nil
}

// Ceilings returns the ceilings of a workspace's plan.
func (s *Workspaces) Ceilings(ctx context.Context, workspace string) (zone.Ceilings, error) {
	w, err := s.Find(ctx, workspace)
	if err != nil {
		return zone.Ceilings{}, err
	}
	plans, err := s.store.ListPlans(ctx)
	for _, plan := range plans {
		if plan.Name == w.Plan {
			return plan.Ceilings, nil
		}
	}
	return zone.Ceilings{}, err
}

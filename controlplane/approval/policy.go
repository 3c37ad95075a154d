package approval

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// Policy manages whether workspaces require a second person.
type Policy struct {
	store      Store
	gate       *Gate
	audit      *access.AuditLog
	auth       *access.Authenticator
	workspaces *access.Workspaces
	tokens     *access.Tokens
}

// Setting is the policy of one workspace.
type Setting struct {
	Required bool
	Exempt   []ExemptToken // only admins and operators see them
	// Unreviewable holds the members who have no eligible reviewer. It is shown like Exempt.
	Unreviewable []string
}

// workspace resolves any workspace for an operator, and otherwise that of a caller who has the role.
func (s *Policy) workspace(ctx context.Context, p model.Principal, ref string, role model.Role) (model.Workspace, error) {
	if model.RequireOperator(p) == nil {
		return s.workspaces.Find(ctx, ref)
	}
	if err := model.Require(p, role); err != nil {
		return model.Workspace{}, err
	}
	if ref != p.Workspace && ref != p.WorkspaceName {
		return model.Workspace{}, fmt.Errorf("workspace %.100q: %w", ref, model.ErrNotFound)
	}
	return model.Workspace{ID: p.Workspace, Name: p.WorkspaceName}, nil
}

// Get returns a workspace's policy. The caller must be its member or an operator.
func (s *Policy) Get(ctx context.Context, p model.Principal, workspace string) (setting Setting, _ error) {
	w, err := s.workspace(ctx, p, workspace, model.RoleViewer)
	if err != nil {
		return setting, err
	}
	setting.Required, err = s.store.Required(ctx, w.ID)
	if err != nil || (!p.Operator && p.Role != model.RoleAdmin) {
		return setting, err
	}
	setting.Exempt, err = s.store.ExemptTokens(ctx, w.ID)
	if err != nil || !setting.Required {
		return setting, err
	}
	credentials, err := s.store.Credentials(ctx, w.ID, s.gate.clock.Now())
	setting.Unreviewable = unreviewable(credentials)
	return setting, err
}

// unreviewable returns the users who have no second person, whichever credential they edit with.
func unreviewable(all []Credential) []string {
	hasReviewer := map[string]bool{}
	for _, editor := range all {
		if editor.Edits && !hasReviewer[editor.User] {
			hasReviewer[editor.User] = slices.ContainsFunc(all, func(c Credential) bool { return c.Publishes && c.Shared(editor.Holders) == "" })
		}
	}
	maps.DeleteFunc(hasReviewer, func(_ string, has bool) bool { return has })
	return slices.Sorted(maps.Keys(hasReviewer))
}

// Set turns the requirement on or off. The caller must be an operator or an admin of the workspace. An
// admin needs a second person to turn it off.
func (s *Policy) Set(ctx context.Context, p model.Principal, workspace string, on bool) error {
	w, err := s.workspace(ctx, p, workspace, model.RoleAdmin)
	if err != nil {
		return err
	}
	if on || p.Operator {
		return s.set(ctx, p, w, on, "")
	}
	stop := Action{Workspace: w.ID, Kind: KindStop, Summary: "stop requiring review"}
	return s.gate.Run(ctx, p, stop, func(other string) error {
		if other == "" { // it is off, and must stay on if someone has just turned it on
			return nil
		}
		return s.set(ctx, p, w, false, other)
	})
}

func (s *Policy) set(ctx context.Context, p model.Principal, w model.Workspace, on bool, other string) error {
	a := s.audit.Entry(p, w.ID, "workspace.require_review", w.Name)
	setting := "off"
	if on {
		setting = "on"
	}
	a.Detail = model.AuditDetail(map[string]any{"require_review": setting, "with": other})
	defer s.auth.Forget()
	return s.store.SetRequired(ctx, w.ID, on, a)
}

// Exempt lets a token publish its own edits without a second person, or ends that. The tokens that it
// creates do not inherit the exemption. The caller must be an operator.
func (s *Policy) Exempt(ctx context.Context, p model.Principal, tokenID string, exempt bool) error {
	if err := model.RequireOperator(p); err != nil {
		return err
	}
	t, err := s.tokens.Token(ctx, p, tokenID)
	if err != nil {
		return err
	}
	// People sign in to the console with other tokens, and an operator's reach every workspace.
	if exempt && !(t.Scope != nil && model.ScopeAllows(t.Scope, model.TokenPublishRecords)) {
		return model.Malformed("", "token "+t.ID, "scope_invalid", "only a pipeline's token can be exempt; create one with --allow edit,publish")
	}
	a := s.audit.Entry(p, t.Workspace, "token.review_exempt", t.ID)
	a.Detail = model.AuditDetail(map[string]any{"name": t.Name, "exempt": fmt.Sprint(exempt)})
	defer s.auth.Forget()
	return s.store.SetExempt(ctx, t.ID, exempt, a)
}

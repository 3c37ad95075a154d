package access

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/failpoint"
	"github.com/guardyn-edge/guardyn/zone"
)

// recoveryLifetime is the lifetime of a token from RecoverOperator.
const recoveryLifetime = 24 * time.Hour

// RecoveryStore is what RecoverOperator needs from the database.
type RecoveryStore interface {
	// RecoverOperator makes u.Email an operator, inserting u if the address is new, and stores t as
	// that user's token.
	RecoverOperator(ctx context.Context, u model.User, t model.Token, a model.AuditEntry) error
}

// RecoverOperator makes a new or existing user an operator and issues a token that is valid for one
// day and belongs to no workspace. Access to the store is its only authorisation. The audit log
// records from, which should identify the person or machine.
func RecoverOperator(ctx context.Context, st RecoveryStore, now time.Time, email, from string) (NewToken, error) {
	addr, err := parseEmail(email)
	if err != nil {
		return NewToken{}, err
	}
	now = now.UTC()
	t := NewToken{Secret: NewSecret(), Token: model.Token{ID: model.NewID(), Name: "recovery", CreatedAt: now, ExpiresAt: now.Add(recoveryLifetime)}}
	t.Hash = HashSecret(t.Secret)
	err = st.RecoverOperator(ctx, model.User{ID: model.NewID(), Email: addr, CreatedAt: now}, t.Token, model.AuditEntry{
		ID: model.NewID(), At: now, Actor: model.Actor(model.Principal{}), From: from, Action: "user.recover", Target: addr,
		Outcome: model.OutcomeOf(nil), Detail: model.AuditDetail(map[string]any{"token": t.ID}),
	})
	if err != nil {
		return NewToken{}, fmt.Errorf("recovering operator access: %w", err)
	}
	return t, nil
}

// Bootstrapped holds the objects created by Bootstrap.
type Bootstrapped struct {
	Workspace model.Workspace
	User      model.User
	Token     NewToken
}

// bootstrapPlan is the plan of the first workspace.
const bootstrapPlan = "standard"

// BootstrapStore is the part of Store that Bootstrap uses.
type BootstrapStore interface {
	ListTokens(ctx context.Context, ws string, p model.Page) ([]model.Token, error)
	CreateToken(ctx context.Context, t model.Token, a model.AuditEntry) error
	ListPlans(ctx context.Context) ([]zone.Plan, error)
	PutPlan(ctx context.Context, p zone.Plan, a model.AuditEntry) error
	CreateWorkspace(ctx context.Context, w model.Workspace, a model.AuditEntry) error
	WorkspaceByName(ctx context.Context, name string) (model.Workspace, error)
	CreateUser(ctx context.Context, u model.User, a model.AuditEntry) error
	UserByEmail(ctx context.Context, email string) (model.User, error)
	SetMembership(ctx context.Context, m model.Membership, a model.AuditEntry) error
}

// Bootstrap initialises a store that has no tokens. It creates the workspace plan "standard", a
// workspace, an operator who is its admin, and a token. It returns ErrExists if any token exists,
// and is safe to retry after a failure.
func Bootstrap(ctx context.Context, st BootstrapStore, now time.Time, email, workspace string) (Bootstrapped, error) {
	return BootstrapWithPlan(ctx, st, now, email, workspace, nil)
}

// BootstrapWithPlan is like Bootstrap. If plan is not nil, it also creates that plan and gives it to
// the workspace.
func BootstrapWithPlan(ctx context.Context, st BootstrapStore, now time.Time, email, workspace string, plan *zone.Plan) (Bootstrapped, error) {
	addr, err := parseEmail(email)
	if err != nil {
		return Bootstrapped{}, err
	}
	if msg := model.BadTitle(workspace); msg != "" {
		return Bootstrapped{}, model.Malformed("", "workspace", "name_invalid", "%s", msg)
	}
	tokens, err := st.ListTokens(ctx, "", model.Page{Limit: 1})
	if err != nil {
		return Bootstrapped{}, fmt.Errorf("bootstrap: %w", err)
	}
	if len(tokens) > 0 {
		return Bootstrapped{}, fmt.Errorf("bootstrap: an operator %w", model.ErrExists)
	}
	entry := func(ws, action, target string) model.AuditEntry {
		return model.AuditEntry{
			ID: model.NewID(), At: now.UTC(), Workspace: ws, Actor: model.Actor(model.Principal{}), Action: action, Target: target,
			Outcome: model.OutcomeOf(nil),
		}
	}
	var out Bootstrapped
	plans, err := st.ListPlans(ctx)
	if err == nil && len(plans) == 0 {
		err = st.PutPlan(ctx, zone.Plan{Name: bootstrapPlan}, entry("", "plan.put", bootstrapPlan))
	}
	planName := bootstrapPlan
	if err == nil && plan != nil {
		planName = plan.Name
		err = st.PutPlan(ctx, *plan, entry("", "plan.put", planName))
	}
	if err == nil {
		err = failpoint.Hit(failpoint.BootstrapPlan)
	}
	if err != nil {
		return Bootstrapped{}, fmt.Errorf("bootstrap: plan: %w", err)
	}
	out.Workspace = model.Workspace{ID: model.NewID(), Name: workspace, Plan: planName, CreatedAt: now.UTC()}
	err = st.CreateWorkspace(ctx, out.Workspace, entry(out.Workspace.ID, "workspace.create", workspace))
	if errors.Is(err, model.ErrExists) {
		out.Workspace, err = st.WorkspaceByName(ctx, workspace)
	}
	if err == nil {
		err = failpoint.Hit(failpoint.BootstrapWorkspace)
	}
	if err != nil {
		return Bootstrapped{}, fmt.Errorf("bootstrap: workspace: %w", err)
	}
	out.User = model.User{ID: model.NewID(), Email: addr, Operator: true, CreatedAt: now.UTC()}
	err = st.CreateUser(ctx, out.User, entry("", "user.create", addr))
	if errors.Is(err, model.ErrExists) {
		out.User, err = st.UserByEmail(ctx, addr)
	}
	if err == nil {
		err = failpoint.Hit(failpoint.BootstrapUser)
	}
	if err != nil {
		return Bootstrapped{}, fmt.Errorf("bootstrap: user: %w", err)
	}
	m := model.Membership{UserID: out.User.ID, Workspace: out.Workspace.ID, Role: model.RoleAdmin}
	if err := st.SetMembership(ctx, m, entry(out.Workspace.ID, "membership.set", addr)); err != nil {
		return Bootstrapped{}, fmt.Errorf("bootstrap: membership: %w", err)
	}
	if err := failpoint.Hit(failpoint.BootstrapMembership); err != nil {
		return Bootstrapped{}, fmt.Errorf("bootstrap: %w", err)
	}
	out.Token = NewToken{Secret: NewSecret(), Token: model.Token{
		ID: model.NewID(), Name: "bootstrap", UserID: out.User.ID, Workspace: out.Workspace.ID, CreatedAt: now.UTC(),
	}}
	out.Token.Hash = HashSecret(out.Token.Secret)
	if err := st.CreateToken(ctx, out.Token.Token, entry(out.Workspace.ID, "token.create", out.Token.ID)); err != nil {
		return Bootstrapped{}, fmt.Errorf("bootstrap: token: %w", err)
	}
	return out, nil
}

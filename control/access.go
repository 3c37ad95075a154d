package control

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/access"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// Accounts removes accounts and manages the members of a workspace.
type Accounts struct{ s *Service }

// NewAccounts returns the Accounts of s.
func NewAccounts(s *Service) *Accounts { return &Accounts{s} }

// Sessions signs users in to the web console.
type Sessions struct{ s *Service }

// NewSessions returns the Sessions of s.
func NewSessions(s *Service) *Sessions { return &Sessions{s} }

// Bootstrap calls [access.Bootstrap].
func Bootstrap(ctx context.Context, st Store, now time.Time, email, workspace string) (Bootstrapped, error) {
	return access.Bootstrap(ctx, st, now, email, workspace)
}

// RecoverOperator calls [access.RecoverOperator].
func RecoverOperator(ctx context.Context, st AccountStore, now time.Time, email, from string) (NewToken, error) {
	return access.RecoverOperator(ctx, st, now, email, from)
}

// ParseGroupRoles calls [access.ParseGroupRoles].
func ParseGroupRoles(text string) ([]GroupRole, error) {
	return access.ParseGroupRoles(text)
}

// TokenActions calls [model.TokenActions].
func TokenActions() []TokenAction {
	return model.TokenActions()
}

// ListAudit is SearchAudit without a filter.
func (s *Service) ListAudit(ctx context.Context, p Principal, all bool, page Page) (Listing[AuditEntry], error) {
	return s.SearchAudit(ctx, p, all, AuditFilter{}, page)
}

// CreateMemberToken calls [access.Accounts.CreateMemberToken].
func (x *Accounts) CreateMemberToken(ctx context.Context, p Principal, r TokenRequest) (NewToken, error) {
	return x.s.plane().Access().Accounts.CreateMemberToken(ctx, p, r)
}

// DeletePlan calls [access.Accounts.DeletePlan].
func (x *Accounts) DeletePlan(ctx context.Context, p Principal, name string) error {
	return x.s.plane().Access().Accounts.DeletePlan(ctx, p, name)
}

// DeleteUser calls [access.Accounts.DeleteUser].
func (x *Accounts) DeleteUser(ctx context.Context, p Principal, email string) error {
	return x.s.plane().Access().Accounts.DeleteUser(ctx, p, email)
}

// DeleteWorkspace calls [access.Accounts.DeleteWorkspace].
func (x *Accounts) DeleteWorkspace(ctx context.Context, p Principal, ref string, deleteZones bool) error {
	return x.s.plane().Access().Accounts.DeleteWorkspace(ctx, p, ref, deleteZones)
}

// Members calls [access.Accounts.Members].
func (x *Accounts) Members(ctx context.Context, p Principal) ([]WorkspaceMember, error) {
	return x.s.plane().Access().Accounts.Members(ctx, p)
}

// Quota calls [access.Accounts.Quota].
func (x *Accounts) Quota(ctx context.Context, p Principal) (zone.Plan, int, error) {
	return x.s.plane().Access().Accounts.Quota(ctx, p)
}

// RemoveMember calls [access.Accounts.RemoveMember].
func (x *Accounts) RemoveMember(ctx context.Context, p Principal, email string) error {
	return x.s.plane().Access().Accounts.RemoveMember(ctx, p, email)
}

// SetMember calls [access.Accounts.SetMember].
func (x *Accounts) SetMember(ctx context.Context, p Principal, email string, role Role) (string, error) {
	email, _, err := x.s.plane().Access().Accounts.SetMember(ctx, p, email, role)
	return email, err
}

// SetOperator calls [access.Accounts.SetOperator].
func (x *Accounts) SetOperator(ctx context.Context, p Principal, email string, operator bool) (User, error) {
	return x.s.plane().Access().Accounts.SetOperator(ctx, p, email, operator)
}

// SearchAudit calls [access.AuditLog.SearchAudit].
func (s *Service) SearchAudit(ctx context.Context, p Principal, all bool, f AuditFilter, page Page) (Listing[AuditEntry], error) {
	return s.plane().Access().Audit.SearchAudit(ctx, p, all, f, page)
}

// Authenticate calls [access.Authenticator.Authenticate].
func (s *Service) Authenticate(ctx context.Context, bearer string) (Principal, error) {
	return s.plane().Access().Auth.Authenticate(ctx, bearer)
}

// Authenticate calls [access.Sessions.Authenticate].
func (x *Sessions) Authenticate(ctx context.Context, secret string) (Principal, error) {
	return x.s.plane().Access().Sessions.Authenticate(ctx, secret)
}

// CreateLink calls [access.Sessions.CreateLink].
func (x *Sessions) CreateLink(ctx context.Context, p Principal) (string, time.Time, error) {
	return x.s.plane().Access().Sessions.CreateLink(ctx, p)
}

// LinkOwner calls [access.Sessions.LinkOwner].
func (x *Sessions) LinkOwner(ctx context.Context, code string) (Principal, error) {
	return x.s.plane().Access().Sessions.LinkOwner(ctx, code)
}

// RedeemLink calls [access.Sessions.RedeemLink].
func (x *Sessions) RedeemLink(ctx context.Context, code, from string) (string, error) {
	return x.s.plane().Access().Sessions.RedeemLink(ctx, code, from)
}

// SignIn calls [access.Sessions.SignIn].
func (x *Sessions) SignIn(ctx context.Context, token, from string) (string, error) {
	return x.s.plane().Access().Sessions.SignIn(ctx, token, from)
}

// SignInIdentity calls [access.Sessions.SignInIdentity].
func (x *Sessions) SignInIdentity(ctx context.Context, id Identity, mapping []GroupRole, from string) (string, error) {
	return x.s.plane().Access().Sessions.SignInIdentity(ctx, id, mapping, from)
}

// SignOut calls [access.Sessions.SignOut].
func (x *Sessions) SignOut(ctx context.Context, secret, from string) error {
	return x.s.plane().Access().Sessions.SignOut(ctx, secret, from)
}

// SwitchWorkspace calls [access.Sessions.SwitchWorkspace].
func (x *Sessions) SwitchWorkspace(ctx context.Context, secret, id string) error {
	return x.s.plane().Access().Sessions.SwitchWorkspace(ctx, secret, id)
}

// Workspaces calls [access.Sessions.Workspaces].
func (x *Sessions) Workspaces(ctx context.Context, p Principal) ([]SessionWorkspace, error) {
	return x.s.plane().Access().Sessions.Workspaces(ctx, p)
}

// CreateToken calls [access.Tokens.CreateToken].
func (s *Service) CreateToken(ctx context.Context, p Principal, r TokenRequest) (NewToken, error) {
	return s.plane().Access().Tokens.CreateToken(ctx, p, r)
}

// ListTokens calls [access.Tokens.ListTokens].
func (s *Service) ListTokens(ctx context.Context, p Principal, all bool, page Page) (Listing[Token], error) {
	return s.plane().Access().Tokens.ListTokens(ctx, p, all, page)
}

// RevokeToken calls [access.Tokens.RevokeToken].
func (s *Service) RevokeToken(ctx context.Context, p Principal, id string) error {
	return s.plane().Access().Tokens.RevokeToken(ctx, p, id)
}

// CreateUser calls [access.Users.CreateUser].
func (s *Service) CreateUser(ctx context.Context, p Principal, email string, operator bool) (User, error) {
	return s.plane().Access().Users.CreateUser(ctx, p, email, operator)
}

// ListUsers calls [access.Users.ListUsers].
func (s *Service) ListUsers(ctx context.Context, p Principal, page Page) (Listing[User], error) {
	return s.plane().Access().Users.ListUsers(ctx, p, page)
}

// Memberships calls [access.Users.Memberships].
func (s *Service) Memberships(ctx context.Context, p Principal, email string) ([]Membership, error) {
	return s.plane().Access().Users.Memberships(ctx, p, email)
}

// SetMembership calls [access.Users.SetMembership].
func (s *Service) SetMembership(ctx context.Context, p Principal, email, workspace string, role Role) (Membership, error) {
	return s.plane().Access().Users.SetMembership(ctx, p, email, workspace, role)
}

// CreateWorkspace calls [access.Workspaces.CreateWorkspace].
func (s *Service) CreateWorkspace(ctx context.Context, p Principal, name, plan string) (Workspace, error) {
	return s.plane().Access().Workspaces.CreateWorkspace(ctx, p, name, plan)
}

// ListPlans calls [access.Workspaces.ListPlans].
func (s *Service) ListPlans(ctx context.Context, p Principal) ([]zone.Plan, error) {
	return s.plane().Access().Workspaces.ListPlans(ctx, p)
}

// ListWorkspaces calls [access.Workspaces.ListWorkspaces].
func (s *Service) ListWorkspaces(ctx context.Context, p Principal, page Page) (Listing[Workspace], error) {
	return s.plane().Access().Workspaces.ListWorkspaces(ctx, p, page)
}

// PlanByName calls [access.Workspaces.PlanByName].
func (s *Service) PlanByName(ctx context.Context, p Principal, name string) (zone.Plan, error) {
	return s.plane().Access().Workspaces.PlanByName(ctx, p, name)
}

// PutPlan calls [access.Workspaces.PutPlan].
func (s *Service) PutPlan(ctx context.Context, p Principal, plan zone.Plan) (zone.Plan, error) {
	return s.plane().Access().Workspaces.PutPlan(ctx, p, plan)
}

// UpdateWorkspace calls [access.Workspaces.UpdateWorkspace].
func (s *Service) UpdateWorkspace(ctx context.Context, p Principal, ref string, patch WorkspacePatch) (Workspace, error) {
	return s.plane().Access().Workspaces.UpdateWorkspace(ctx, p, ref, patch)
}

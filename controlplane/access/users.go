package access

import (
	"context"
	"errors"
	"fmt"
	"net/mail"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// Users lets an operator manage users and their roles.
type Users struct {
	store      Store
	logins     LoginStore
	clock      *model.Clock
	audit      *AuditLog
	auth       *Authenticator
	workspaces *Workspaces
}

// ListUsers lists users by email address. The caller must be an operator.
func (s *Users) ListUsers(ctx context.Context, p model.Principal, page model.Page) (model.Listing[model.User], error) {
	if err := model.RequireOperator(p); err != nil {
		return model.Listing[model.User]{}, err
	}
	page, err := model.CheckPage(page)
	if err != nil {
		return model.Listing[model.User]{}, err
	}
	rows, err := s.store.ListUsers(ctx, page)
	if err != nil {
		return model.Listing[model.User]{}, fmt.Errorf("listing users: %w", err)
	}
	return model.NewListing(rows, page, func(u model.User) string { return u.Email }), nil
}

// CreateUser adds a user. It returns ErrExists if the address is taken. The caller must be an
// operator.
func (s *Users) CreateUser(ctx context.Context, p model.Principal, email string, operator bool) (model.User, error) {
	if err := model.RequireOperator(p); err != nil {
		return model.User{}, err
	}
	addr, err := parseEmail(email)
	if err != nil {
		return model.User{}, err
	}
	u := model.User{ID: model.NewID(), Email: addr, Operator: operator, CreatedAt: s.clock.Now().UTC()}
	a := s.audit.Entry(p, "", "user.create", addr)
	a.Detail = model.AuditDetail(map[string]any{"operator": operator})
	if err := s.store.CreateUser(ctx, u, a); err != nil {
		return model.User{}, fmt.Errorf("user %s: %w", addr, model.Unrepeated(err))
	}
	return u, nil
}

// maxEmail is the maximum length in bytes of an address, excluding angle brackets (RFC 5321
// §4.5.3.1.3).
const maxEmail = 254

// parseEmail validates an address and lower-cases all of it, so that each mailbox maps to one user.
func parseEmail(s string) (string, error) {
	refused := model.Malformed("", fmt.Sprintf("user %q", s), "email_invalid", "expected an email address such as you@example.com")
	a, err := mail.ParseAddress(s)
	if err != nil || a.Address != strings.TrimSpace(s) || len(a.Address) > maxEmail || !safetext.IsPrintable(a.Address) {
		return "", refused
	}
	return strings.ToLower(a.Address), nil
}

// Memberships lists a user's workspaces and roles. The caller must be an operator.
func (s *Users) Memberships(ctx context.Context, p model.Principal, email string) ([]model.Membership, error) {
	if err := model.RequireOperator(p); err != nil {
		return nil, err
	}
	u, err := s.find(ctx, email)
	if err != nil {
		return nil, err
	}
	ms, err := s.store.ListMemberships(ctx, u.ID)
	if err != nil {
		return nil, fmt.Errorf("listing the workspace roles of %s: %w", u.Email, err)
	}
	return ms, nil
}

// SetMembership sets a user's role in a workspace, identified by ID or name. An empty role removes
// the membership, and revokes the tokens for it. The caller must be an operator.
func (s *Users) SetMembership(ctx context.Context, p model.Principal, email, workspace string, role model.Role) (model.Membership, error) {
	if err := model.RequireOperator(p); err != nil {
		return model.Membership{}, err
	}
	if role != "" && model.RoleRank(role) == 0 {
		return model.Membership{}, unknownRole()
	}
	u, err := s.find(ctx, email)
	if err != nil {
		return model.Membership{}, err
	}
	w, err := s.workspaces.Find(ctx, workspace)
	if err != nil {
		return model.Membership{}, err
	}
	m := model.Membership{UserID: u.ID, Workspace: w.ID, Role: role}
	before, err := s.roleOf(ctx, u.ID, w.ID)
	if err != nil {
		return model.Membership{}, err
	}
	a := s.audit.membershipEntry(p, w.ID, u.Email, before, role)
	if role == "" && before != "" {
		err = s.logins.RemoveRole(ctx, w.ID, u.ID, a)
	} else {
		err = s.store.SetMembership(ctx, m, a)
	}
	if err != nil {
		return model.Membership{}, fmt.Errorf("setting the role of %s in workspace %q: %w", u.Email, w.Name, err)
	}
	s.auth.Forget()
	return m, nil
}

// find reads a user by address.
func (s *Users) find(ctx context.Context, email string) (model.User, error) {
	addr, err := parseEmail(email)
	if err != nil {
		return model.User{}, fmt.Errorf("user %q: %w", email, model.ErrNotFound)
	}
	u, err := s.store.UserByEmail(ctx, addr)
	if errors.Is(err, model.ErrNotFound) {
		return model.User{}, fmt.Errorf("user %q: %w", addr, model.ErrNotFound)
	}
	if err != nil {
		return model.User{}, fmt.Errorf("user %q: %w", addr, err)
	}
	return u, nil
}

// roleOf returns a user's role in ws, or "" if they are not a member.
func (s *Users) roleOf(ctx context.Context, userID, ws string) (model.Role, error) {
	ms, err := s.store.ListMemberships(ctx, userID)
	if err != nil {
		return "", fmt.Errorf("reading memberships: %w", err)
	}
	for _, m := range ms {
		if m.Workspace == ws && model.RoleRank(m.Role) > 0 {
			return m.Role, nil
		}
	}
	return "", nil
}

// User returns a user by email address. The caller must be an operator.
func (s *Users) User(ctx context.Context, p model.Principal, email string) (model.User, error) {
	if err := model.RequireOperator(p); err != nil {
		return model.User{}, err
	}
	return s.find(ctx, email)
}

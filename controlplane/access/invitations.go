package access

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// Invitation is a role in a workspace that waits for its user's acceptance.
type Invitation struct {
	UserID, Email            string
	Workspace, WorkspaceName string
	Role                     model.Role
	By                       string
	At                       time.Time
	// Enrolled reports that the user already has the role, because they had no other access when the
	// admin added them. Such an invitation is pending only while they have access elsewhere.
	Enrolled bool
}

// Invitations lets users accept or decline roles in other workspaces.
type Invitations struct {
	people People
	audit  *AuditLog
	auth   *Authenticator
}

var errIssuedToken = fmt.Errorf(
	"access to invitations is %w with a token that an admin issued; use single sign-on or a sign-in link, or ask an operator to run gdn user grant", model.ErrForbidden)

// Received lists the caller's invitations. A token that an admin issued cannot see or answer them,
// because that admin could then answer for the user.
func (s *Invitations) Received(ctx context.Context, p model.Principal) ([]Invitation, error) {
	if model.RequireOperator(p) != nil {
		if err := p.MayView(); err != nil {
			return nil, err
		}
	}
	if p.Delegated {
		return nil, errIssuedToken
	}
	return s.people.PendingInvitations(ctx, "", p.UserID)
}

// Answer accepts or declines the caller's invitation to a workspace, given by name or ID.
func (s *Invitations) Answer(ctx context.Context, p model.Principal, workspace string, accept bool) (Invitation, error) {
	all, err := s.Received(ctx, p)
	if err != nil {
		return Invitation{}, err
	}
	i := slices.IndexFunc(all, func(v Invitation) bool { return v.Workspace == workspace })
	if i < 0 {
		i = slices.IndexFunc(all, func(v Invitation) bool { return v.WorkspaceName == workspace })
	}
	if i < 0 {
		return Invitation{}, fmt.Errorf("invitation to workspace %.80q: %w", workspace, model.ErrNotFound)
	}
	if accept {
		return all[i], s.end(ctx, p, all[i], "invitation.accept", true)
	}
	p.From = "" // the workspace must not learn the address of a user who never joined it
	return all[i], s.end(ctx, p, all[i], "invitation.decline", false)
}

// Sent lists the pending invitations of the caller's workspace. It requires the admin role.
func (s *Invitations) Sent(ctx context.Context, p model.Principal) ([]Invitation, error) {
	if err := model.Require(p, model.RoleAdmin); err != nil {
		return nil, err
	}
	return s.people.PendingInvitations(ctx, p.Workspace, "")
}

// Withdraw deletes a pending invitation of the caller's workspace. It requires the admin role.
func (s *Invitations) Withdraw(ctx context.Context, p model.Principal, email string) error {
	v, err := s.sentTo(ctx, p, email)
	if err != nil {
		return err
	}
	return s.end(ctx, p, v, "invitation.withdraw", false)
}

// sentTo returns the one of Sent that has this address.
func (s *Invitations) sentTo(ctx context.Context, p model.Principal, email string) (Invitation, error) {
	all, err := s.Sent(ctx, p)
	if err != nil {
		return Invitation{}, err
	}
	if email, err = parseEmail(email); err != nil {
		return Invitation{}, err
	}
	i := slices.IndexFunc(all, func(v Invitation) bool { return v.Email == email })
	if i < 0 {
		return Invitation{}, fmt.Errorf("invitation of %s: %w", email, model.ErrNotFound)
	}
	return all[i], nil
}

func (s *Invitations) end(ctx context.Context, p model.Principal, v Invitation, action string, accepted bool) error {
	a := s.audit.Entry(p, v.Workspace, action, v.Email)
	a.Detail = model.AuditDetail(map[string]any{"role": string(v.Role)})
	defer s.auth.Forget()
	return s.people.EndInvitation(ctx, v.Workspace, v.UserID, accepted, a)
}

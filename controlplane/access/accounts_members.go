package access

import (
	"context"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// maxWorkspaceMembers is the size up to which admins can add members to their workspace.
const maxWorkspaceMembers = 1000

// WorkspaceMember is a user with their role in a workspace.
type WorkspaceMember struct {
	model.User
	Role model.Role
}

// Members lists the members of the caller's workspace by email address. It requires the admin role.
func (c *Accounts) Members(ctx context.Context, p model.Principal) ([]WorkspaceMember, error) {
	if err := model.Require(p, model.RoleAdmin); err != nil {
		return nil, err
	}
	return c.store.WorkspaceMembers(ctx, p.Workspace)
}

// MembersOf is like Members for any workspace, which it also returns. The caller must be an operator.
func (c *Accounts) MembersOf(ctx context.Context, p model.Principal, workspace string) (model.Workspace, []WorkspaceMember, error) {
	w, err := c.workspaces.Workspace(ctx, p, workspace)
	if err != nil {
		return w, nil, err
	}
	members, err := c.store.WorkspaceMembers(ctx, w.ID)
	return w, members, err
}

// member returns a member of the caller's workspace. For any other address, only Email is set.
func (c *Accounts) member(ctx context.Context, p model.Principal, email string) (m WorkspaceMember, err error) {
	members, err := c.Members(ctx, p)
	if err != nil {
		return m, err
	}
	m.Email, err = parseEmail(email)
	if i := slices.IndexFunc(members, func(o WorkspaceMember) bool { return o.Email == m.Email }); i >= 0 {
		m = members[i]
	}
	return m, err
}

// Member returns a member of the caller's workspace. It requires the admin role.
func (c *Accounts) Member(ctx context.Context, p model.Principal, email string) (WorkspaceMember, error) {
	m, err := c.member(ctx, p, email)
	if err == nil && m.Role == "" {
		err = notAMember(m.Email)
	}
	return m, err
}

// SetMember adds a member to the caller's workspace or changes their role, and returns the
// normalised address. A user who has access elsewhere is only invited, unless the caller is an
// operator. It requires the admin role.
func (c *Accounts) SetMember(ctx context.Context, p model.Principal, email string, role model.Role) (_ string, invited bool, _ error) {
	m, err := c.member(ctx, p, email)
	if err != nil {
		return "", false, err
	}
	if model.RoleRank(role) == 0 {
		return "", false, unknownRole()
	}
	if p.Operator {
		return m.Email, false, c.setRole(ctx, p, m, role)
	}
	a := c.audit.membershipEntry(p, p.Workspace, m.Email, m.Role, role)
	defer c.auth.Forget()
	invited, err = c.people.Invite(ctx, p.Workspace, model.User{ID: model.NewID(), Email: m.Email, CreatedAt: a.At}, role, maxWorkspaceMembers, a)
	return m.Email, invited, err
}

func unknownRole() error {
	return model.Malformed("", "role", "role_unknown", "role must be viewer, editor or admin")
}

// RemoveMember removes a member from the caller's workspace. It requires the admin role.
func (c *Accounts) RemoveMember(ctx context.Context, p model.Principal, email string) error {
	m, err := c.Member(ctx, p, email)
	if err != nil {
		return err
	}
	return c.setRole(ctx, p, m, "")
}

func (c *Accounts) setRole(ctx context.Context, p model.Principal, m WorkspaceMember, role model.Role) error {
	a := c.audit.membershipEntry(p, p.Workspace, m.Email, m.Role, role)
	defer c.auth.Forget()
	return c.store.PutWorkspaceMember(ctx, p.Workspace, model.User{ID: model.NewID(), Email: m.Email, CreatedAt: a.At}, role, maxWorkspaceMembers, a)
}

// CreateMemberToken issues a token for the member r.User of the caller's workspace. The token never
// has operator rights, and its edits name the caller. It requires the admin role.
func (c *Accounts) CreateMemberToken(ctx context.Context, p model.Principal, r TokenRequest) (NewToken, error) {
	m, err := c.member(ctx, p, r.User)
	if err != nil {
		return NewToken{}, err
	}
	pending, err := c.people.PendingInvitations(ctx, p.Workspace, "")
	switch {
	case err != nil:
		return NewToken{}, err
	case slices.ContainsFunc(pending, func(v Invitation) bool { return v.Email == m.Email }):
		return NewToken{}, model.Malformed("", "user "+m.Email, "invitation_pending",
			"the user has not accepted the invitation; ask them to accept it, or an operator to run gdn user grant")
	case m.Role == "":
		return NewToken{}, notAMember(m.Email)
	}
	if err := c.tokens.checkToken(r); err != nil {
		return NewToken{}, err
	}
	return c.tokens.issueToken(ctx, p, model.Token{UserID: m.ID, Workspace: p.Workspace, Delegated: true}, m.Email, r)
}

func notAMember(email string) error { return fmt.Errorf("member %s: %w", email, model.ErrNotFound) }

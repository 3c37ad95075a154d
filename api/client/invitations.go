package client

import (
	"context"
	"net/http"
	"time"
)

// Invitation is a role in a workspace that waits for its user's acceptance.
type Invitation struct {
	Email       string    `json:"email" doc:"The invited user."`
	Workspace   string    `json:"workspace" doc:"The workspace's name."`
	WorkspaceID string    `json:"workspace_id" doc:"The workspace's ID."`
	Role        string    `json:"role" doc:"The offered role." enum:"viewer,editor,admin"`
	InvitedBy   string    `json:"invited_by" doc:"The admin who sent the invitation."`
	InvitedAt   time.Time `json:"invited_at" doc:"When the invitation was sent."`
	Enrolled    bool      `json:"enrolled,omitzero" doc:"The user already has the role, because the address was unused when the admin added it."`
}

// Invitations lists the invitations that the token's user has received. It fails for a token from
// CreateMemberToken, as do AcceptInvitation and DeclineInvitation.
func (c *Client) Invitations(ctx context.Context, o PageOptions) (*Page[Invitation], error) {
	return get[Page[Invitation]](ctx, c, "/v1/invitations", o.values(nil))
}

// AcceptInvitation makes the token's user a member of a workspace, given by name or ID.
func (c *Client) AcceptInvitation(ctx context.Context, workspace string) (*Invitation, error) {
	return exchange[Invitation](ctx, c, http.MethodPost, path("v1", "invitations", workspace, "accept"), nil)
}

// DeclineInvitation deletes the invitation of the token's user to a workspace, given by name or ID.
func (c *Client) DeclineInvitation(ctx context.Context, workspace string) error {
	return c.delete(ctx, path("v1", "invitations", workspace), WriteOptions{})
}

// SentInvitations lists the workspace's pending invitations by email. Admins only.
func (c *Client) SentInvitations(ctx context.Context, o PageOptions) (*Page[Invitation], error) {
	return get[Page[Invitation]](ctx, c, "/v1/sent-invitations", o.values(nil))
}

// WithdrawInvitation deletes a pending invitation of the workspace. Admins only.
func (c *Client) WithdrawInvitation(ctx context.Context, email string) error {
	return c.delete(ctx, path("v1", "sent-invitations", email), WriteOptions{})
}

// InvitationCode lets an invited user accept in the web console if an admin of another workspace gave
// them their sign-in link. It starts no session.
type InvitationCode struct {
	Code string `json:"code" doc:"The code to send to the user. It replaces the invitation's previous one."`
}

// CreateInvitationCode returns a new code for a pending invitation of the workspace. Admins only.
func (c *Client) CreateInvitationCode(ctx context.Context, email string) (*InvitationCode, error) {
	return exchange[InvitationCode](ctx, c, http.MethodPost, path("v1", "sent-invitations", email, "code"), nil)
}

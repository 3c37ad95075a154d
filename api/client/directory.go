package client

import (
	"context"
	"net/http"
	"net/url"

	"github.com/guardyn-edge/guardyn/protocol/httpapi"
	"github.com/guardyn-edge/guardyn/zone"
)

// Workspaces lists workspaces by name. Operators only.
func (c *Client) Workspaces(ctx context.Context, o PageOptions) (*Page[Workspace], error) {
	return get[Page[Workspace]](ctx, c, "/v1/workspaces", o.values(nil))
}

// Workspace returns the workspace with the given name or ID. Operators only.
func (c *Client) Workspace(ctx context.Context, ref string) (*Workspace, error) {
	return get[Workspace](ctx, c, path("v1", "workspaces", ref), nil)
}

// CreateWorkspace creates a workspace. Operators only.
func (c *Client) CreateWorkspace(ctx context.Context, w NewWorkspace) (*Workspace, error) {
	return exchange[Workspace](ctx, c, http.MethodPost, "/v1/workspaces", w)
}

// UpdateWorkspace changes the workspace with this id (or name). Operators only.
func (c *Client) UpdateWorkspace(ctx context.Context, id string, p WorkspacePatch) (*Workspace, error) {
	return exchange[Workspace](ctx, c, http.MethodPatch, path("v1", "workspaces", id), p)
}

// Plans lists workspace plans by name. Operators only.
func (c *Client) Plans(ctx context.Context, o PageOptions) (*Page[zone.Plan], error) {
	return get[Page[zone.Plan]](ctx, c, "/v1/plans", o.values(nil))
}

// GetPlan returns a workspace plan, which is a set of quotas. For unpublished changes, see
// [Client.Plan]. Operators only.
func (c *Client) GetPlan(ctx context.Context, name string) (*zone.Plan, error) {
	return get[zone.Plan](ctx, c, path("v1", "plans", name), nil)
}

// PutPlan creates or replaces the workspace plan named p.Name. Operators only.
func (c *Client) PutPlan(ctx context.Context, p zone.Plan) (*zone.Plan, error) {
	saved, _, err := putObject(ctx, c, path("v1", "plans", p.Name), p, WriteOptions{})
	return saved, err
}

// Users lists users by email. Operators only.
func (c *Client) Users(ctx context.Context, o PageOptions) (*Page[User], error) {
	return get[Page[User]](ctx, c, "/v1/users", o.values(nil))
}

// User returns a user. Operators only.
func (c *Client) User(ctx context.Context, email string) (*User, error) {
	return get[User](ctx, c, path("v1", "users", email), nil)
}

// CreateUser creates a user. Operators only.
func (c *Client) CreateUser(ctx context.Context, u NewUser) (*User, error) {
	return exchange[User](ctx, c, http.MethodPost, "/v1/users", u)
}

// SetMembership sets or removes a user's role in a workspace. Operators only.
func (c *Client) SetMembership(ctx context.Context, email string, m Membership) error {
	_, err := c.conn.Do(ctx, httpapi.Request{Method: http.MethodPut, Path: path("v1", "users", email, "memberships"), Body: m}, nil)
	return err
}

// Memberships lists a user's roles, ordered by workspace ID. Operators only.
func (c *Client) Memberships(ctx context.Context, email string, o PageOptions) (*Page[Membership], error) {
	return get[Page[Membership]](ctx, c, path("v1", "users", email, "memberships"), o.values(nil))
}

// TokenOptions selects tokens.
type TokenOptions struct {
	PageOptions
	// All includes the tokens of every workspace and of nodes. Operators only.
	All bool
}

// Tokens lists the workspace's tokens, newest first. Viewers and editors get only their own.
func (c *Client) Tokens(ctx context.Context, o TokenOptions) (*Page[Token], error) {
	q := url.Values{}
	if o.All {
		q.Set("all", "true")
	}
	return get[Page[Token]](ctx, c, "/v1/tokens", o.values(q))
}

// Token returns a token without its secret, even if it is revoked. Only admins can read those of
// other users.
func (c *Client) Token(ctx context.Context, id string) (*Token, error) {
	return get[Token](ctx, c, path("v1", "tokens", id), nil)
}

// CreateToken creates a token. Its secret is returned only once.
func (c *Client) CreateToken(ctx context.Context, t NewToken) (*CreatedToken, error) {
	return exchange[CreatedToken](ctx, c, http.MethodPost, "/v1/tokens", t)
}

// RevokeToken revokes the token with this id. Only admins can revoke those of other users.
func (c *Client) RevokeToken(ctx context.Context, id string) error {
	return c.delete(ctx, path("v1", "tokens", id), WriteOptions{})
}

// Nodes lists registered nodes by name. Operators only.
func (c *Client) Nodes(ctx context.Context, o PageOptions) (*Page[Node], error) {
	return get[Page[Node]](ctx, c, "/v1/nodes", o.values(nil))
}

// Node returns the node with the given name or ID. Operators only.
func (c *Client) Node(ctx context.Context, ref string) (*Node, error) {
	return get[Node](ctx, c, path("v1", "nodes", ref), nil)
}

// CreateNode registers a node. The node's token is returned only once. Operators only.
func (c *Client) CreateNode(ctx context.Context, n NewNode) (*CreatedNode, error) {
	return exchange[CreatedNode](ctx, c, http.MethodPost, "/v1/nodes", n)
}

// DeleteNode deletes the node with the given name or ID and revokes its tokens. Operators only.
func (c *Client) DeleteNode(ctx context.Context, name string) error {
	return c.delete(ctx, path("v1", "nodes", name), WriteOptions{})
}

package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/httpapi"
	"github.com/guardyn-edge/guardyn/zone"
)

// TokenScope limits a token to some actions on the zones of its workspace.
type TokenScope struct {
	Actions []string `json:"actions"`         // read, edit, purge, plan, publish, republish
	Zones   []string `json:"zones,omitempty"` // empty for the whole workspace
	// RecordNames and RecordTypes limit the token to changing matching records. A name is a full
	// name, in which one label can be * to match one or more labels.
	RecordNames []string `json:"record_names,omitempty" doc:"Limits changes to records with these full names. One label can be *, which matches one or more labels."`
	RecordTypes []string `json:"record_types,omitempty" doc:"Limits changes to records of these types."`
}

// UserPatch is a request to update a user.
type UserPatch struct {
	Operator *bool `json:"operator" nullable:"false"`
}

// Quota is a workspace's plan, with the default ceilings filled in, and its usage.
type Quota struct {
	Plan      zone.Plan `json:"plan"`
	ZonesUsed int       `json:"zones_used"`
}

// QuotaUsage is how much of its ceilings a workspace uses.
type QuotaUsage struct {
	Ceilings map[string]CeilingUsage `json:"ceilings" doc:"The ceilings that count objects and that some zone uses, by name, such as pools."`
}

// CeilingUsage is the saved zone that uses most of a ceiling.
type CeilingUsage struct {
	Zone string `json:"zone" doc:"The zone's name."`
	Used int    `json:"used" doc:"The number of objects in that zone."`
}

// Member is a user's role in the token's workspace.
type Member struct {
	Email string `json:"email"`
	Role  string `json:"role"`
	// Invited is set by SetMember if the user gets the role only once they accept it.
	Invited bool `json:"invited,omitzero" doc:"The user has access elsewhere, and gets the role only after accepting an invitation."`

	// Only listings have these fields.
	Passkeys        int       `json:"passkeys,omitzero" doc:"The number of their passkeys that open the workspace."`
	Sessions        int       `json:"sessions,omitzero" doc:"The number of their sessions in the workspace, without those of tokens."`
	Links           int       `json:"links,omitzero" doc:"The number of unused invitations and recovery links that open the workspace."`
	SignedInAt      time.Time `json:"signed_in_at,omitzero" doc:"When they last signed in to the web console."`
	NeedsInvitation bool      `json:"needs_invitation,omitzero" doc:"They have passkeys, but none opens the workspace until they accept an invitation."`
}

// MemberEdit is a request to set a member's role: viewer, editor or admin.
type MemberEdit struct {
	Role string `json:"role"`
}

// NewMemberToken is a request to create a token for a member.
type NewMemberToken struct {
	Name      string      `json:"name"`
	ExpiresAt time.Time   `json:"expires_at,omitzero"`
	Scope     *TokenScope `json:"scope,omitzero"`
}

// UpdateUser grants or removes operator rights. Operators only.
func (c *Client) UpdateUser(ctx context.Context, email string, p UserPatch) (*User, error) {
	return exchange[User](ctx, c, http.MethodPatch, path("v1", "users", email), p)
}

// DeleteUser deletes a user with their roles and tokens. Operators only.
func (c *Client) DeleteUser(ctx context.Context, email string) error {
	return c.delete(ctx, path("v1", "users", email), WriteOptions{})
}

// DeleteWorkspace deletes a workspace with its roles and tokens. Unless deleteZones is set, it must
// have no zones. Operators only.
func (c *Client) DeleteWorkspace(ctx context.Context, workspace string, deleteZones bool) error {
	q := url.Values{"delete_zones": {strconv.FormatBool(deleteZones)}}
	_, err := c.conn.Do(ctx, httpapi.Request{Method: http.MethodDelete, Path: path("v1", "workspaces", workspace), Query: q}, nil)
	return err
}

// DeletePlan deletes an unused workspace plan. Operators only.
func (c *Client) DeletePlan(ctx context.Context, name string) error {
	return c.delete(ctx, path("v1", "plans", name), WriteOptions{})
}

// Quota returns the ceilings of the token's workspace.
func (c *Client) Quota(ctx context.Context) (*Quota, error) {
	return get[Quota](ctx, c, "/v1/quota", nil)
}

// QuotaUsage returns how much of its ceilings the token's workspace uses.
func (c *Client) QuotaUsage(ctx context.Context) (*QuotaUsage, error) {
	return get[QuotaUsage](ctx, c, "/v1/quota/usage", nil)
}

// Members lists the workspace's members by email. Admins only.
func (c *Client) Members(ctx context.Context, o PageOptions) (*Page[Member], error) {
	return get[Page[Member]](ctx, c, "/v1/members", o.values(nil))
}

// Member returns a member of the workspace. Admins only.
func (c *Client) Member(ctx context.Context, email string) (*Member, error) {
	return get[Member](ctx, c, path("v1", "members", email), nil)
}

// SetMember adds a member to the workspace or changes their role. A user who has access elsewhere
// is only invited. Admins only.
func (c *Client) SetMember(ctx context.Context, email, role string) (*Member, error) {
	return exchange[Member](ctx, c, http.MethodPut, path("v1", "members", email), MemberEdit{Role: role})
}

// RemoveMember removes a member from the workspace and revokes their tokens for it. Admins only.
func (c *Client) RemoveMember(ctx context.Context, email string) error {
	return c.delete(ctx, path("v1", "members", email), WriteOptions{})
}

// CreateMemberToken creates a token for a member. Its secret is returned only once. Admins only.
func (c *Client) CreateMemberToken(ctx context.Context, email string, t NewMemberToken) (*CreatedToken, error) {
	return exchange[CreatedToken](ctx, c, http.MethodPost, path("v1", "members", email, "tokens"), t)
}

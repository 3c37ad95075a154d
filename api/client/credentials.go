package client

import (
	"context"
	"net/http"
	"slices"
	"time"
)

// The kinds of credentials.
const (
	CredentialPasskey  = "passkey"
	CredentialSession  = "session"
	CredentialLink     = "link"
	CredentialToken    = "token"
	CredentialIdentity = "identity"
	CredentialTSIGKey  = "tsig_key"
)

// Credential is something that can act as a person.
type Credential struct {
	ID    string `json:"id" doc:"The credential's ID. That of a token is the token's."`
	Kind  string `json:"kind" enum:"passkey,session,link,token,identity,tsig_key" doc:"An identity is an account at the provider of single sign-on."`
	Email string `json:"email" doc:"The user as whom it acts."`
	Name  string `json:"name,omitempty" doc:"Its name, or that of the token which started a session or created a link."`
	Zone  string `json:"zone,omitempty" doc:"The zone of a TSIG key."`

	Via      string `json:"via,omitempty" enum:"invitation,recovery,device,passkey,token,oidc" doc:"The purpose of a link, or how the session began that is this credential or added it."`
	IssuedBy string `json:"issued_by,omitempty" doc:"Who issued it, or the link or token that it follows from, if that is known."`
	Address  string `json:"address,omitempty" doc:"The network address from which it was created."`

	Workspaces []string `json:"workspaces" doc:"The names of the workspaces in which it acts, as far as the caller may know."`
	Operator   bool     `json:"operator,omitzero" doc:"It has operator rights."`

	CreatedAt time.Time `json:"created_at,omitzero" doc:"When it was created."`
	UsedAt    time.Time `json:"used_at,omitzero" doc:"The last recorded use of a passkey or token."`
	ExpiresAt time.Time `json:"expires_at,omitzero" doc:"When it stops working."`

	Current bool `json:"current,omitzero" doc:"The request was made with it."`
	CanEnd  bool `json:"can_end,omitzero" doc:"The caller may end it."`
}

// Account lists everything that can act as one person.
type Account struct {
	Email       string       `json:"email" doc:"The person's address."`
	SignedInAt  time.Time    `json:"signed_in_at,omitzero" doc:"When they last signed in to the web console."`
	Credentials []Credential `json:"credentials" doc:"The valid credentials that the caller may see."`

	Uninvited         []string `json:"uninvited,omitempty" doc:"The workspaces in which they have a role that none of their passkeys opens until they accept an invitation."`
	UninvitedOperator bool     `json:"uninvited_operator,omitzero" doc:"The same is true of their operator rights."`
}

// Has reports whether the account has a credential of some kind.
func (a *Account) Has(kind string) bool {
	return slices.ContainsFunc(a.Credentials, func(c Credential) bool { return c.Kind == kind })
}

// AwaitsInvitation reports whether the person has rights that their passkeys do not open yet.
func (a *Account) AwaitsInvitation() bool { return len(a.Uninvited) > 0 || a.UninvitedOperator }

// IssuedCredentials lists what follows from a person or a token. Their holder may still be able to use it.
type IssuedCredentials struct {
	Items []Credential `json:"items" doc:"The valid credentials that the caller may see."`
}

// Account lists what can act as a person. People see their own credentials, admins those that act in the
// workspace, and operators all.
func (c *Client) Account(ctx context.Context, email string) (*Account, error) {
	return get[Account](ctx, c, path("v1", "accounts", email), nil)
}

// EndCredential ends a passkey, session, link or token of the user with this address.
func (c *Client) EndCredential(ctx context.Context, email, id string) error {
	return c.delete(ctx, path("v1", "accounts", email, "credentials", id), WriteOptions{})
}

// Issued lists the credentials that follow from an issuer, which is a person's address or a token's ID. It
// also works after the person was removed or the token revoked.
func (c *Client) Issued(ctx context.Context, issuer string) (*IssuedCredentials, error) {
	return get[IssuedCredentials](ctx, c, path("v1", "issued", issuer), nil)
}

// EndIssued ends what Issued lists, and returns the rest: the caller's own way in, and what they may not end.
func (c *Client) EndIssued(ctx context.Context, issuer string) (*IssuedCredentials, error) {
	return exchange[IssuedCredentials](ctx, c, http.MethodPost, path("v1", "issued", issuer, "end"), nil)
}

// InviteUser returns an absolute link that gives a new or an existing passkey all of a user's rights. It
// removes nothing. Operators only.
func (c *Client) InviteUser(ctx context.Context, email string) (*ConsoleLink, error) {
	return c.createLink(ctx, path("v1", "users", email, "invitation-link"))
}

// InviteMember is like InviteUser for someone who has, or was offered, a role in the workspace. Admins only.
// Unless the caller is an operator, the link opens only this workspace.
func (c *Client) InviteMember(ctx context.Context, email string) (*ConsoleLink, error) {
	return c.createLink(ctx, path("v1", "members", email, "invitation-link"))
}

// WorkspaceMembers is like Members for any workspace. Operators only.
func (c *Client) WorkspaceMembers(ctx context.Context, workspace string, o PageOptions) (*Page[Member], error) {
	return get[Page[Member]](ctx, c, path("v1", "workspaces", workspace, "members"), o.values(nil))
}

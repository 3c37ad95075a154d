package access

import (
	"context"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// A Login consists of the passkeys and personal sessions that follow from one link. The user of the link
// holds them all, and that can be the admin who issued it. A login from an admin's link is therefore
// confined: it has no operator rights, and opens only the workspaces whose invitations it has accepted.
type Login struct {
	ID         string
	Everywhere bool // it is not confined
	// Workspaces lists, by name, those that it opens.
	Workspaces []SessionWorkspace
	// Last is the ID of the workspace that it opened last.
	Last     string
	Passkeys []string // their IDs
}

func (l Login) opens(ws string) bool { return hasWorkspace(l.Workspaces, ws) }

func hasWorkspace(all []SessionWorkspace, id string) bool {
	return slices.ContainsFunc(all, func(w SessionWorkspace) bool { return w.ID == id })
}

// Account is a user with their ways to sign in.
type Account struct {
	model.User
	Workspaces []SessionWorkspace // in which they have a role, by name
	Logins     []Login
	SignedInAt time.Time
	// HasIdentity means that an identity provider signs them in.
	HasIdentity bool
	// HasCode means that one of their invitations has a code.
	HasCode bool
}

// login returns the zero value for an unknown ID.
func (a Account) login(id string) Login {
	return a.findLogin(func(l Login) bool { return l.ID == id })
}

func (a Account) findLogin(matches func(Login) bool) Login {
	if i := slices.IndexFunc(a.Logins, matches); i >= 0 {
		return a.Logins[i]
	}
	return Login{}
}

func (a Account) passkeys() (n int) {
	for _, l := range a.Logins {
		n += len(l.Passkeys)
	}
	return n
}

// lacksPasskey reports whether the user depends on passkeys, and no login that has one is suitable.
func (a Account) lacksPasskey(suitable func(Login) bool) bool {
	works := slices.ContainsFunc(a.Logins, func(l Login) bool { return len(l.Passkeys) > 0 && suitable(l) })
	return a.passkeys() > 0 && !a.HasIdentity && !works
}

// Via is the purpose of a link, or how a session or a passkey came about. It is empty if that is unknown.
type Via string

// The values of Via. Only the first three are purposes of a person's link.
const (
	// ViaInvitation starts a login in addition to the existing ones, or lets an existing one open more.
	ViaInvitation Via = "invitation"
	// ViaRecovery starts a login, and ends all others.
	ViaRecovery Via = "recovery"
	// ViaDevice starts a session in the login that issued the link.
	ViaDevice  Via = "device"
	ViaPasskey Via = "passkey"
	ViaToken   Via = "token"
	ViaOIDC    Via = "oidc"
)

// Link is a person's one-time link.
type Link struct {
	SignInLink
	Via Via
	// OriginID identifies Origin, and the login that the link starts or, with ViaDevice, joins.
	OriginID string
	Origin   model.Origin

	// The store sets these fields when it reads a link.
	WorkspaceName string
	Role          model.Role // in Workspace, as it is or as it is offered
	// OnlyExisting is why an invitation cannot start a login, or nil. It wraps ErrForbidden.
	OnlyExisting error
}

// MemberActivity summarises how a member can sign in to a workspace.
type MemberActivity struct {
	Passkeys, Sessions, Links int
	SignedInAt                time.Time
	// NeedsInvitation means that they depend on passkeys, none of which opens the workspace.
	NeedsInvitation bool
}

// LoginStore holds logins with their sessions, links and passkeys, and lists all credentials. Its writes
// are transactions, like those of Store. Methods that take a session's hash return ErrUnauthenticated
// if it has ended.
type LoginStore interface {
	PasskeyStore

	Account(ctx context.Context, userID string) (Account, error)
	// Activity describes the members of a workspace, by user ID.
	Activity(ctx context.Context, ws string, now time.Time) (map[string]MemberActivity, error)

	// IssueLink replaces the user's link for the same purpose and, if it is an invitation, workspace. It
	// returns ErrAccessElsewhere, ErrOperatorRecovers or ErrSignedUp if the issuer may not create it.
	IssueLink(ctx context.Context, l Link, a model.AuditEntry) error
	// FindLink returns an unexpired link that its issuer could still create with the same credential, or
	// else ErrNotFound.
	FindLink(ctx context.Context, hash [32]byte, now time.Time) (Link, error)
	// UseLink deletes a link and starts s, as the link's Via says. It fails as FindLink does, or with the
	// link's OnlyExisting.
	UseLink(ctx context.Context, link [32]byte, s Session, a model.AuditEntry) error
	// AcceptLink deletes an invitation of p's user, and gives p's session what it offers. It fails as
	// FindLink does.
	AcceptLink(ctx context.Context, link [32]byte, p model.Principal, a model.AuditEntry) error

	// Credentials lists the valid credentials of a user.
	Credentials(ctx context.Context, userID string, now time.Time) ([]Credential, error)
	// Descendants lists the valid credentials that follow from those of a person, or from one token. One
	// of email and tokenID is empty.
	Descendants(ctx context.Context, email, tokenID string, now time.Time) ([]Credential, error)
	// EndCredential ends a passkey, session or link. A passkey takes with it the sessions of its login,
	// except spared, and the unused links that they have issued.
	EndCredential(ctx context.Context, c Credential, spared [32]byte, a model.AuditEntry) error
	// RemoveRole is like PutWorkspaceMember without a role, but also removes the last admin.
	RemoveRole(ctx context.Context, ws, userID string, a model.AuditEntry) error

	// WorkspacesWith returns the IDs of the workspaces that have a zone with this name or ID, or a change or
	// a review request with this ID.
	WorkspacesWith(ctx context.Context, ref string) ([]string, error)

	// SessionOwner returns the principal of an unexpired personal session, or ErrNotFound. The principal
	// of a confined login is delegated, and has no role in a workspace that the login does not open.
	SessionOwner(ctx context.Context, hash [32]byte, now time.Time) (model.Principal, error)

	// SetInvitationCode replaces the code of an invitation, or returns ErrNotFound.
	SetInvitationCode(ctx context.Context, ws, userID string, code [32]byte, a model.AuditEntry) error
	// AcceptByCode accepts the user's invitation that has this code, and lets the session's login open its
	// workspace. It returns the workspace's ID, or ErrNotFound.
	AcceptByCode(ctx context.Context, session [32]byte, userID string, code [32]byte, a model.AuditEntry) (string, error)
}

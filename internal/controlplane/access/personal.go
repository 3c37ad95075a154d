package access

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
)

// A personal session belongs to a person instead of a token. It begins with a sign-in link or a
// passkey. Using a link ends all of the person's earlier sessions and passkeys, so those that exist
// are held by whoever used the last link.
//
// That can be the admin who issued it. After an admin's link the person is therefore confined: their
// personal sessions have no operator rights, and open only the workspaces that are unlocked. The link
// unlocks the admin's workspace, and the code of an invitation unlocks the one that issued the code.

const (
	signInLinkLifetime = 7 * 24 * time.Hour
	// personalSuffix ends the secret of a personal session or link. Releases that would ignore the
	// confinement reject it because of its length.
	personalSuffix = "_p"
)

// Errors of personal sessions. They wrap ErrForbidden.
var (
	ErrAccessElsewhere = fmt.Errorf("a sign-in link is %w for a user who has access outside this workspace; ask an operator for one", model.ErrForbidden)
	ErrNoWorkspace     = fmt.Errorf("sign-in %w: the account has no workspace to open; ask an admin for a role and a new sign-in link", model.ErrForbidden)
	ErrNotPersonal     = fmt.Errorf("this is %w in a session from a token or single sign-on; sign in with a sign-in link or a passkey", model.ErrForbidden)
	ErrConfined        = fmt.Errorf("accepting is %w, because you have access that this sign-in does not open; ask an operator for a new sign-in link", model.ErrForbidden)
)

// SignInLink is a one-time link that starts a personal session.
type SignInLink struct {
	Session

	// IssuerID is the operator who issued the link, or the admin of Workspace if that is set.
	IssuerID string
}

// Person is a user as their personal sessions see them.
type Person struct {
	model.User

	Confined bool
	// Workspaces lists, by name, those that the sessions can open.
	Workspaces []SessionWorkspace
}

// PersonStore holds personal sessions, sign-in links and passkeys. Its writes are transactions, like
// those of Store. Methods that take a session's hash return ErrUnauthenticated if it has ended.
type PersonStore interface {
	PasskeyStore

	Person(ctx context.Context, userID string) (Person, error)
	// CreateLink replaces the user's link. It returns ErrAccessElsewhere for an admin's link if the
	// user is an operator or belongs to another workspace.
	CreateLink(ctx context.Context, l SignInLink, a model.AuditEntry) error
	// Link returns an unexpired link that its issuer could still create, or else ErrNotFound.
	Link(ctx context.Context, hash [32]byte, now time.Time) (SignInLink, error)
	// RedeemLink replaces the user's link, personal sessions and passkeys with s. It fails as Link does.
	RedeemLink(ctx context.Context, link [32]byte, s Session, a model.AuditEntry) error
	// SessionOwner returns the principal of an unexpired personal session, or ErrNotFound. The
	// principal of a confined user is delegated, and has no role in a workspace that is locked.
	SessionOwner(ctx context.Context, hash [32]byte, now time.Time) (model.Principal, error)

	// SetInvitationCode replaces the code of an invitation, or returns ErrNotFound.
	SetInvitationCode(ctx context.Context, ws, userID string, code [32]byte, a model.AuditEntry) error
	// AcceptByCode accepts the user's invitation that has this code, and unlocks its workspace, whose ID it
	// returns. It returns ErrNotFound, or ErrConfined if the user has access that stays locked.
	AcceptByCode(ctx context.Context, session [32]byte, userID string, code [32]byte, a model.AuditEntry) (string, error)
}

// IsPersonal reports whether secret has the form of a personal session or sign-in link.
func IsPersonal(secret string) bool {
	return len(secret) == sessionSecretLen+len(personalSuffix) && strings.HasSuffix(secret, personalSuffix)
}

// newPersonalSession returns a session that begins at now, and its secret.
func newPersonalSession(userID, ws string, now time.Time, lifetime time.Duration) (Session, string) {
	secret := newSessionSecret() + personalSuffix
	return Session{Hash: HashSecret(secret), UserID: userID, Workspace: ws, CreatedAt: now, ExpiresAt: now.Add(lifetime)}, secret
}

// NewLink is the code of a new sign-in link, which cannot be retrieved later.
type NewLink struct {
	Code      string
	ExpiresAt time.Time
}

// Links issues sign-in links and the codes of invitations.
type Links struct {
	persons     PersonStore
	audit       *AuditLog
	users       *Users
	accounts    *Accounts
	invitations *Invitations
}

// ForUser issues a sign-in link with all of a user's rights. The caller must be an operator.
func (s *Links) ForUser(ctx context.Context, p model.Principal, email string) (NewLink, error) {
	u, err := s.users.User(ctx, p, email)
	if err != nil {
		return NewLink{}, err
	}
	return s.issue(ctx, p, u, "")
}

// ForMember issues a sign-in link for a member of the caller's workspace. It requires the admin role.
// Unless the caller is an operator, the link opens only that workspace.
func (s *Links) ForMember(ctx context.Context, p model.Principal, email string) (NewLink, error) {
	m, err := s.accounts.Member(ctx, p, email)
	if err != nil {
		return NewLink{}, err
	}
	return s.issue(ctx, p, m.User, p.Workspace)
}

// issue records the link in the audit log of ws, or of the platform if that is empty.
func (s *Links) issue(ctx context.Context, p model.Principal, u model.User, ws string) (NewLink, error) {
	a := s.audit.Entry(p, ws, "user.link", u.Email)
	confinedTo := ws
	if p.Operator {
		confinedTo = ""
	}
	session, code := newPersonalSession(u.ID, confinedTo, a.At, signInLinkLifetime)
	session.Link = true
	if err := s.persons.CreateLink(ctx, SignInLink{Session: session, IssuerID: p.UserID}, a); err != nil {
		return NewLink{}, err
	}
	return NewLink{Code: code, ExpiresAt: session.ExpiresAt}, nil
}

// InvitationCode issues the code with which a confined user accepts an invitation of the caller's
// workspace. The code starts no session. It requires the admin role.
func (s *Links) InvitationCode(ctx context.Context, p model.Principal, email string) (string, error) {
	v, err := s.invitations.sentTo(ctx, p, email)
	if err != nil {
		return "", err
	}
	code := newSessionSecret()
	a := s.audit.Entry(p, v.Workspace, "invitation.code", v.Email)
	if err := s.persons.SetInvitationCode(ctx, v.Workspace, v.UserID, HashSecret(code), a); err != nil {
		return "", fmt.Errorf("invitation of %s: %w", v.Email, err)
	}
	return code, nil
}

// signInLinkOwner returns the user of a sign-in link, in the workspace that it opens.
func (c *Sessions) signInLinkOwner(ctx context.Context, code string) (model.Principal, error) {
	release, err := c.auth.lookupSlot(ctx)
	if err != nil {
		return model.Principal{}, err
	}
	defer release()
	l, err := c.persons.Link(ctx, HashSecret(code), c.clock.Now())
	if err != nil {
		return model.Principal{}, unauthenticatedIfMissing(err)
	}
	person, err := c.persons.Person(ctx, l.UserID)
	if err != nil {
		return model.Principal{}, unauthenticatedIfMissing(err)
	}
	// The link replaces the user's confinement. An admin's link exists only while they have one workspace.
	person.Confined = l.Workspace != ""
	if person.Workspaces, err = c.store.UserWorkspaces(ctx, l.UserID); err != nil {
		return model.Principal{}, err
	}
	return c.arrival(ctx, person)
}

// arrival returns a person's name and the workspace in which their new session opens.
func (c *Sessions) arrival(ctx context.Context, person Person) (model.Principal, error) {
	u := person.User
	u.Operator = u.Operator && !person.Confined
	if len(person.Workspaces) == 0 && !u.Operator {
		return model.Principal{}, ErrNoWorkspace
	}
	pending, err := pendingInvitations(ctx, c.people, "", u.ID)
	if err != nil {
		return model.Principal{}, err
	}
	p := model.Principal{UserID: u.ID, Email: u.Email, Workspace: firstWorkspace(u, person.Workspaces, Grants{}, pending)}
	for _, w := range person.Workspaces {
		if w.ID == p.Workspace {
			p.WorkspaceName = w.Name
		}
	}
	return p, nil
}

// redeemSignInLink starts the session of p, whom signInLinkOwner has returned for code.
func (c *Sessions) redeemSignInLink(ctx context.Context, p model.Principal, code string) (string, error) {
	a := c.audit.Entry(p, p.Workspace, "session.create", p.Email)
	a.Detail = model.AuditDetail(map[string]any{"method": "sign-in link"})
	s, secret := newPersonalSession(p.UserID, p.Workspace, a.At, SessionLifetime)
	if err := c.persons.RedeemLink(ctx, HashSecret(code), s, a); err != nil {
		return "", fmt.Errorf("signing in: %w", unauthenticatedIfMissing(err))
	}
	return secret, nil
}

// personOf returns the principal of a personal session.
func (c *Sessions) personOf(ctx context.Context, secret, from string) (model.Principal, error) {
	p, err := c.Authenticate(ctx, secret)
	if err != nil || !IsPersonal(secret) {
		return model.Principal{}, cmp.Or(err, ErrNotPersonal)
	}
	p.From = from
	return p, nil
}

// AcceptInvitation accepts the invitation with this code for the user of a personal session, and
// returns the ID of its workspace. It returns ErrNotFound if they have no such invitation.
func (c *Sessions) AcceptInvitation(ctx context.Context, secret, code, from string) (string, error) {
	p, err := c.personOf(ctx, secret, from)
	if err != nil {
		return "", err
	}
	defer c.auth.Forget()
	return c.persons.AcceptByCode(ctx, HashSecret(secret), p.UserID, HashSecret(code), c.audit.Entry(p, "", "invitation.accept", p.Email))
}

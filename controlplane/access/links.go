package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

const signInLinkLifetime = 7 * 24 * time.Hour

// Reasons for refusing a link. They wrap ErrForbidden.
var (
	ErrAccessElsewhere  = fmt.Errorf("a sign-in link is %w for a user who has access outside this workspace; ask an operator for one", model.ErrForbidden)
	ErrOperatorRecovers = fmt.Errorf("a link for an account that has been used is %w in a workspace that requires review; ask an operator to run gdn user link", model.ErrForbidden)
	ErrSignedUp         = fmt.Errorf("an invitation is %w for a member who can already sign in; they add devices themselves, and a lost passkey needs a recovery link", model.ErrForbidden)
	ErrOtherAccount     = fmt.Errorf("accepting is %w, because the invitation is for another account", model.ErrForbidden)
)

// NewLink is the code of a new link, which cannot be retrieved later.
type NewLink struct {
	Code      string
	ExpiresAt time.Time
}

// Links issues the links of people, and the codes of invitations.
type Links struct {
	logins      LoginStore
	index       Index
	audit       *AuditLog
	users       *Users
	accounts    *Accounts
	invitations *Invitations
	requireSSO  bool
}

// ForUser issues a link with all of a user's rights, for ViaInvitation or ViaRecovery. The caller must be
// an operator.
func (s *Links) ForUser(ctx context.Context, p model.Principal, email string, via Via) (NewLink, error) {
	u, err := s.users.User(ctx, p, email)
	if err != nil {
		return NewLink{}, err
	}
	return s.issue(ctx, p, u, via, "", "")
}

// ForMember is like ForUser for a member of the caller's workspace. An invitation can also be for someone
// whose role is pending. It requires the admin role. Unless the caller is an operator, the link opens only
// that workspace.
func (s *Links) ForMember(ctx context.Context, p model.Principal, email string, via Via) (NewLink, error) {
	m, err := s.accounts.Member(ctx, p, email)
	if errors.Is(err, model.ErrNotFound) && via == ViaInvitation {
		if v, pending := s.invitations.sentTo(ctx, p, email); pending == nil {
			return s.issue(ctx, p, model.User{ID: v.UserID, Email: v.Email}, via, p.Workspace, p.Workspace)
		}
	}
	if err != nil {
		return NewLink{}, err
	}
	if p.Operator {
		return s.issue(ctx, p, m.User, via, p.Workspace, "")
	}
	return s.issue(ctx, p, m.User, via, p.Workspace, p.Workspace)
}

// issue records the link in the audit log of ws, or of the platform if that is empty.
func (s *Links) issue(ctx context.Context, p model.Principal, u model.User, via Via, ws, confinedTo string) (NewLink, error) {
	opensAsOperator := u.Operator && confinedTo == ""
	if s.requireSSO && !opensAsOperator {
		return NewLink{}, ErrSSORequired
	}
	a := s.audit.Entry(p, ws, "user.invite", u.Email)
	l := Link{Via: via, OriginID: model.NewID(), Origin: model.OriginFrom(p, u.Email)}
	if via == ViaRecovery {
		a.Action = "user.link"
	}
	// An admin who can take over an account must not become their own reviewer that way.
	if via == ViaRecovery && !p.Operator {
		l.Origin = model.SharedOriginFrom(p, u.Email)
	}
	lifetime, err := s.lifetime(ctx, p, a.At)
	if err != nil {
		return NewLink{}, err
	}
	session, code := newPersonalSession(u.ID, confinedTo, a.At, lifetime)
	session.Link = true
	l.SignInLink = SignInLink{Session: session, IssuerID: p.UserID}
	if err := s.logins.IssueLink(ctx, l, a); err != nil {
		return NewLink{}, err
	}
	return NewLink{Code: code, ExpiresAt: session.ExpiresAt}, nil
}

// lifetime keeps a link from outliving the token that issues it.
func (s *Links) lifetime(ctx context.Context, p model.Principal, now time.Time) (time.Duration, error) {
	if p.TokenID == "" {
		return signInLinkLifetime, nil
	}
	t, err := s.index.TokenByID(ctx, "", p.TokenID)
	expires := cmp.Or(t.ExpiresAt, now.Add(signInLinkLifetime))
	return min(expires.Sub(now), signInLinkLifetime), err
}

// InvitationCode issues a code that does what an invitation's link does in an existing personal session.
// It requires the admin role.
func (s *Links) InvitationCode(ctx context.Context, p model.Principal, email string) (string, error) {
	v, err := s.invitations.sentTo(ctx, p, email)
	if err != nil {
		return "", err
	}
	code := newSessionSecret()
	a := s.audit.Entry(p, v.Workspace, "invitation.code", v.Email)
	if err := s.logins.SetInvitationCode(ctx, v.Workspace, v.UserID, HashSecret(code), a); err != nil {
		return "", fmt.Errorf("invitation of %s: %w", v.Email, err)
	}
	return code, nil
}

// LinkFacts is what decides whether a link works. The store reads it when the link is issued, and again
// when it is used. Apart from ByOperator, the fields concern the link's workspace.
type LinkFacts struct {
	ByOperator, ByAdmin bool // what the issuer is
	Review              bool // the workspace requires review
	// Role is the user's role, and Offered that of their invitation. Either may be empty.
	Role, Offered model.Role
	// Elsewhere means that the user is an operator, or belongs to another workspace.
	Elsewhere bool
	// SignsIn means that an identity provider, a passkey or a session lets the user in, or would if they
	// had a role. Used means that they have ever signed in, or had a token that no admin issued.
	SignsIn, Used bool
}

// Forbids returns why l must not exist, or nil. The error wraps ErrForbidden.
func (f LinkFacts) Forbids(l Link) error {
	isMember, isInvitation := f.Role != "", l.Via == ViaInvitation
	switch {
	case l.Via == ViaDevice, l.Workspace == "" && f.ByOperator:
		return nil
	case !f.ByAdmin, !isMember && !(isInvitation && f.Offered != ""):
		return model.ErrForbidden
	case isInvitation && isMember && f.SignsIn:
		return ErrSignedUp
	case isInvitation && !f.Elsewhere && !f.SignsIn: // no sign-in exists that could accept it
		return f.forbidsNewLogin(l)
	case isInvitation:
		return nil
	case f.Review:
		return ErrOperatorRecovers
	case f.Elsewhere:
		return ErrAccessElsewhere
	}
	return nil
}

// forbidsNewLogin returns why an admin's invitation must not start a login, or nil. The admin could use it
// to pass for someone who is known elsewhere, or for a former colleague.
func (f LinkFacts) forbidsNewLogin(l Link) error {
	switch {
	case f.Elsewhere:
		return ErrAccessElsewhere
	case f.SignsIn:
		return ErrSignedUp
	case f.Review && f.Used && l.IssuerID != l.UserID: // an own invitation keeps the holders of its token
		return ErrOperatorRecovers
	}
	return nil
}

// Complete returns l with the fields that follow from f.
func (f LinkFacts) Complete(l Link) Link {
	l.Role = cmp.Or(f.Role, f.Offered)
	if l.Via == ViaInvitation && l.Workspace != "" {
		l.OnlyExisting = f.forbidsNewLogin(l)
	}
	return l
}

package access

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// A personal session belongs to a person instead of a token. It begins with a link or a passkey, and is
// part of a Login.

// personalSuffix ends the secret of a personal session or link. Releases that would ignore the confinement
// reject it because of its length.
const personalSuffix = "_p"

// Errors of personal sessions. They wrap ErrForbidden.
var (
	ErrNoWorkspace = fmt.Errorf("sign-in %w: the account has no workspace to open; ask an admin for a role and an invitation", model.ErrForbidden)
	ErrNotPersonal = fmt.Errorf("this is %w in a session from a token or single sign-on; sign in with a link or a passkey", model.ErrForbidden)
	ErrSSORequired = fmt.Errorf("only operators can use links, passkeys or tokens to sign in, so this is %w; use single sign-on", model.ErrForbidden)
)

// SignInLink is a one-time link that starts a personal session.
type SignInLink struct {
	Session

	// IssuerID is the operator who issued the link, or the admin of Workspace if that is set.
	IssuerID string
}

// IsPersonal reports whether secret has the form of a personal session or link.
func IsPersonal(secret string) bool {
	return len(secret) == sessionSecretLen+len(personalSuffix) && strings.HasSuffix(secret, personalSuffix)
}

// newPersonalSession returns a session that begins at now, and its secret.
func newPersonalSession(userID, ws string, now time.Time, lifetime time.Duration) (Session, string) {
	secret := newSessionSecret() + personalSuffix
	return Session{Hash: HashSecret(secret), UserID: userID, Workspace: ws, CreatedAt: now, ExpiresAt: now.Add(lifetime)}, secret
}

// LinkOffer is what a person's link would do.
type LinkOffer struct {
	Link
	// Owner is the link's user, in the workspace that a new session would open.
	Owner model.Principal
	// Passkeys counts the user's passkeys, and HasIdentity is that of Account.
	Passkeys    int
	HasIdentity bool
}

// Offer describes a person's link without using it up.
func (c *Sessions) Offer(ctx context.Context, code string) (none LinkOffer, _ error) {
	if !IsPersonal(code) {
		return none, model.ErrUnauthenticated
	}
	release, err := c.auth.lookupSlot(ctx)
	if err != nil {
		return none, err
	}
	defer release()
	l, err := c.logins.FindLink(ctx, HashSecret(code), c.clock.Now())
	if err != nil {
		return none, unauthenticatedIfMissing(err)
	}
	account, err := c.logins.Account(ctx, l.UserID)
	if err != nil {
		return none, unauthenticatedIfMissing(err)
	}
	login := Login{Everywhere: true, Workspaces: account.Workspaces}
	if l.Via == ViaDevice {
		login = account.login(l.OriginID)
	} else if l.Workspace != "" {
		login = Login{Workspaces: []SessionWorkspace{{ID: l.Workspace, Name: l.WorkspaceName}}}
	}
	owner, err := c.arrival(ctx, account, login)
	return LinkOffer{Link: l, Owner: owner, Passkeys: account.passkeys(), HasIdentity: account.HasIdentity}, err
}

// arrival returns a person's name and the workspace in which a new session of their login opens.
func (c *Sessions) arrival(ctx context.Context, account Account, login Login) (none model.Principal, _ error) {
	u := account.User
	u.Operator = u.Operator && login.Everywhere
	if c.requireSSO && !u.Operator {
		return none, ErrSSORequired
	}
	if len(login.Workspaces) == 0 && !u.Operator {
		return none, ErrNoWorkspace
	}
	p := model.Principal{UserID: u.ID, Email: u.Email, Workspace: login.Last}
	if !login.opens(login.Last) {
		pending, err := c.unaccepted(ctx, u.ID)
		if err != nil {
			return none, err
		}
		p.Workspace = firstWorkspace(u, login.Workspaces, Grants{}, pending)
	}
	if i := slices.IndexFunc(login.Workspaces, func(w SessionWorkspace) bool { return w.ID == p.Workspace }); i >= 0 {
		p.WorkspaceName = login.Workspaces[i].Name
	}
	return p, nil
}

// usePersonalLink starts the session that a person's link offers.
func (c *Sessions) usePersonalLink(ctx context.Context, code, from string) (string, error) {
	offer, err := c.Offer(ctx, code)
	if err != nil {
		return "", err
	}
	p := offer.Owner
	p.From = from
	a := c.audit.Entry(p, p.Workspace, "session.create", p.Email)
	detail := map[string]any{"method": "sign-in link", "link": string(offer.Via), "link_from": offer.Origin.Issuer}
	if offer.Via == ViaRecovery {
		detail["removed_passkeys"] = offer.Passkeys
	}
	a.Detail = model.AuditDetail(detail)
	s, secret := newPersonalSession(p.UserID, p.Workspace, a.At, SessionLifetime)
	defer c.auth.Forget()
	if err := c.logins.UseLink(ctx, HashSecret(code), s, a); err != nil {
		return "", unauthenticatedIfMissing(err)
	}
	return secret, nil
}

// AcceptLink accepts an invitation in an existing session of its user, and moves the session to the
// invitation's workspace, if it has one.
func (c *Sessions) AcceptLink(ctx context.Context, secret, code, from string) error {
	p, err := c.Authenticate(ctx, secret)
	if err != nil {
		return err
	}
	offer, err := c.Offer(ctx, code)
	switch {
	case err != nil:
		return err
	case offer.Via != ViaInvitation || offer.UserID != p.UserID:
		return ErrOtherAccount
	case p.TokenID != "": // an admin may hold it
		return ErrNotPersonal
	}
	p.From = from
	a := c.audit.Entry(p, offer.Workspace, "invitation.accept", p.Email)
	a.Detail = model.AuditDetail(map[string]any{"role": string(offer.Role), "link_from": offer.Origin.Issuer})
	defer c.auth.Forget()
	return unauthenticatedIfMissing(c.logins.AcceptLink(ctx, HashSecret(code), p, a))
}

// DeviceLink issues a link with which the user of a personal session adds another device. It removes
// nothing.
func (c *Sessions) DeviceLink(ctx context.Context, secret, from string) (NewLink, error) {
	p, err := c.personOf(ctx, secret, from)
	if err != nil {
		return NewLink{}, err
	}
	a := c.audit.Entry(p, p.Workspace, "device.link", p.Email)
	session, code := newPersonalSession(p.UserID, "", a.At, linkLifetime)
	session.Link = true
	l := Link{SignInLink: SignInLink{Session: session, IssuerID: p.UserID}, Via: ViaDevice, OriginID: p.Source.Login}
	if err := c.logins.IssueLink(ctx, l, a); err != nil {
		return NewLink{}, unauthenticatedIfMissing(err)
	}
	return NewLink{Code: code, ExpiresAt: session.ExpiresAt}, nil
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

// AwaitsCode reports whether p's user has an invitation with a code.
func (c *Sessions) AwaitsCode(ctx context.Context, p model.Principal) (bool, error) {
	account, err := c.logins.Account(ctx, p.UserID)
	return account.HasCode, err
}

// AcceptInvitation accepts the invitation with this code for the user of a personal session, and
// returns the ID of its workspace. It returns ErrNotFound if they have no such invitation.
func (c *Sessions) AcceptInvitation(ctx context.Context, secret, code, from string) (string, error) {
	p, err := c.personOf(ctx, secret, from)
	if err != nil {
		return "", err
	}
	defer c.auth.Forget()
	return c.logins.AcceptByCode(ctx, HashSecret(secret), p.UserID, HashSecret(code), c.audit.Entry(p, "", "invitation.accept", p.Email))
}

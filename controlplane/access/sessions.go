package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// Limits of console sessions.
const (
	SessionLifetime = 12 * time.Hour
	linkLifetime    = 10 * time.Minute
	// MaxSessions limits the sessions, and separately the links, of one token, person or external
	// identity. A new one replaces the oldest.
	MaxSessions = 50
)

const sessionSecretLen = secretLen - len(secretPrefix)

func newSessionSecret() string { return strings.TrimPrefix(NewSecret(), secretPrefix) }

// Session is a sign-in to the web console, or a one-time link that starts one. It stores no rights:
// they are read from its token or user on every request.
type Session struct {
	Hash   [32]byte
	Link   bool
	UserID string
	// TokenID is empty in a personal session, and after a sign-in with an identity provider. Only
	// those have a Workspace.
	TokenID, Workspace   string
	CreatedAt, ExpiresAt time.Time
}

// SessionWorkspace is a workspace that a session can switch to.
type SessionWorkspace struct{ ID, Name string }

// Sessions signs users in to the web console. Its methods return ErrUnauthenticated for a secret
// that is unknown, expired or revoked.
type Sessions struct {
	store      Store
	people     People
	logins     LoginStore
	requireSSO bool
	refusals   refusalLimiter
	clock      *model.Clock
	log        *slog.Logger
	audit      *AuditLog
	auth       *Authenticator
	workspaces *Workspaces
}

// SignIn returns the secret of a new session with the rights of a user's token. from is the remote
// address for the audit log.
func (c *Sessions) SignIn(ctx context.Context, token, from string) (string, error) {
	p, err := c.auth.Authenticate(ctx, token)
	if err != nil || p.UserID == "" {
		return "", cmp.Or(err, model.ErrUnauthenticated)
	}
	p.From = from
	return c.create(ctx, p, "token", false)
}

// CreateLink returns a code that starts one session with the rights of the caller's token.
func (c *Sessions) CreateLink(ctx context.Context, p model.Principal) (code string, expires time.Time, err error) {
	if p.UserID == "" || p.TokenID == "" {
		return "", expires, model.ErrNoRoute
	}
	expires = c.clock.Now().UTC().Add(linkLifetime)
	code, err = c.create(ctx, p, "", true)
	return code, expires, err
}

// LinkOwner returns the user that a link signs in, without using it up.
func (c *Sessions) LinkOwner(ctx context.Context, code string) (model.Principal, error) {
	if IsPersonal(code) {
		offer, err := c.Offer(ctx, code)
		return offer.Owner, err
	}
	return c.owner(ctx, code, true)
}

// RedeemLink uses up a link and returns the secret of a new session.
func (c *Sessions) RedeemLink(ctx context.Context, code, from string) (string, error) {
	if IsPersonal(code) {
		return c.usePersonalLink(ctx, code, from)
	}
	p, err := c.owner(ctx, code, true)
	if err != nil {
		return "", err
	}
	p.From = from
	if err := c.store.DeleteSession(ctx, HashSecret(code)); err != nil {
		return "", unauthenticatedIfMissing(err)
	}
	return c.create(ctx, p, "link", false)
}

func (c *Sessions) create(ctx context.Context, p model.Principal, method string, link bool) (string, error) {
	if p.TokenID != "" && c.needsProvider(p) {
		return "", ErrSSORequired
	}
	secret := newSessionSecret()
	a := c.audit.Entry(p, p.Workspace, "session.create", p.Email)
	a.Detail = model.AuditDetail(map[string]any{"method": method, "token": p.TokenID})
	s := Session{Hash: HashSecret(secret), Link: link, UserID: p.UserID, TokenID: p.TokenID, CreatedAt: a.At, ExpiresAt: a.At.Add(SessionLifetime)}
	if link {
		a.Action, s.ExpiresAt = "session.link", a.At.Add(linkLifetime)
	}
	if p.TokenID == "" {
		s.Workspace = p.Workspace
	}
	if err := c.store.CreateSession(ctx, s, a); err != nil {
		return "", fmt.Errorf("signing in: %w", unauthenticatedIfMissing(err))
	}
	return secret, nil
}

// Authenticate returns the current principal of a session. Nothing is cached, so a revocation takes
// effect on every control plane at once.
func (c *Sessions) Authenticate(ctx context.Context, secret string) (model.Principal, error) {
	return c.owner(ctx, secret, false)
}

func (c *Sessions) owner(ctx context.Context, secret string, link bool) (model.Principal, error) {
	if len(secret) != sessionSecretLen && !IsPersonal(secret) {
		return model.Principal{}, model.ErrUnauthenticated
	}
	release, err := c.auth.lookupSlot(ctx)
	if err != nil {
		return model.Principal{}, err
	}
	defer release()
	p, err := c.storedOwner(ctx, secret, link)
	if err != nil {
		return model.Principal{}, unauthenticatedIfMissing(err)
	}
	if p.Role == "" && !p.Operator {
		return model.Principal{}, model.ErrUnauthenticated
	}
	isLocal := p.TokenID != "" || IsPersonal(secret)
	if isLocal && c.needsProvider(p) { // it began before the provider was required, or its user was demoted
		return model.Principal{}, model.ErrUnauthenticated
	}
	p.Source.Session = HashSecret(secret)
	c.auth.uses.note(p)
	return p, nil
}

// needsProvider reports whether p may sign in only with the identity provider. Operators keep the other
// ways, for when it fails.
func (c *Sessions) needsProvider(p model.Principal) bool { return c.requireSSO && !p.Operator }

func (c *Sessions) storedOwner(ctx context.Context, secret string, link bool) (model.Principal, error) {
	now := c.clock.Now()
	if IsPersonal(secret) {
		return c.logins.SessionOwner(ctx, HashSecret(secret), now)
	}
	t, p, err := c.store.SessionOwner(ctx, HashSecret(secret), link, now)
	if err == nil && !t.ExpiresAt.IsZero() && !now.Before(t.ExpiresAt) {
		return model.Principal{}, model.ErrUnauthenticated
	}
	return limitedBy(p, t), err
}

func unauthenticatedIfMissing(err error) error {
	if errors.Is(err, model.ErrNotFound) {
		return model.ErrUnauthenticated
	}
	return err
}

// SignOut ends a session.
func (c *Sessions) SignOut(ctx context.Context, secret, from string) error {
	p, err := c.Authenticate(ctx, secret)
	if err != nil {
		return err
	}
	p.From = from
	return unauthenticatedIfMissing(c.store.DeleteSession(ctx, HashSecret(secret), c.audit.Entry(p, p.Workspace, "session.delete", p.Email)))
}

// Workspaces lists the workspaces that a session's principal can switch to. A token belongs to one
// workspace, so its sessions have none.
func (c *Sessions) Workspaces(ctx context.Context, p model.Principal) ([]SessionWorkspace, error) {
	if p.TokenID != "" {
		return nil, nil
	}
	if p.Delegated { // its login is confined
		account, err := c.logins.Account(ctx, p.UserID)
		return account.login(p.Source.Login).Workspaces, err
	}
	return c.store.UserWorkspaces(ctx, p.UserID)
}

// SwitchWorkspace moves a session to one of its Workspaces, or returns ErrNotFound.
func (c *Sessions) SwitchWorkspace(ctx context.Context, secret, id string) error {
	p, err := c.Authenticate(ctx, secret)
	if err != nil {
		return err
	}
	all, err := c.Workspaces(ctx, p)
	if !hasWorkspace(all, id) {
		return cmp.Or(err, model.ErrNotFound)
	}
	return c.store.SetSessionWorkspace(ctx, HashSecret(secret), id)
}

// Locate returns the IDs of the workspaces that have the zone, change or review request that ref names,
// as far as a session's principal can open them. An operator can read them all.
func (c *Sessions) Locate(ctx context.Context, p model.Principal, ref string) ([]string, error) {
	open, err := c.Workspaces(ctx, p)
	if err != nil {
		return nil, err
	}
	found, err := c.logins.WorkspacesWith(ctx, ref)
	return slices.DeleteFunc(found, func(id string) bool { return !p.Operator && id != p.Workspace && !hasWorkspace(open, id) }), err
}

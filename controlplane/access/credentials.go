package access

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// CredentialKind is the type of a Credential.
type CredentialKind string

// The kinds of credentials.
const (
	KindPasskey CredentialKind = "passkey"
	KindSession CredentialKind = "session"
	KindLink    CredentialKind = "link"
	KindToken   CredentialKind = "token"
	// KindIdentity is an account at an identity provider, which ends only with its user.
	KindIdentity CredentialKind = "identity"
	// KindKey is a TSIG key that the user has added. It belongs to its zone, and is revoked there.
	KindKey CredentialKind = "tsig_key"
)

// Credential is something that can act as a person.
type Credential struct {
	Kind CredentialKind
	// Key identifies its row. For a session or a link, it is the hash as a string of bytes.
	Key           string
	UserID, Email string
	Name          string
	Zone          string // of a TSIG key
	Login         string // the ID of its login, if it has one

	Via Via
	// Issuer is who issued it, or the link or token that it follows from. It is empty if that is unknown.
	Issuer  string
	Address string // from which it was created

	Workspaces []SessionWorkspace // in which it acts
	Operator   bool               // it has operator rights

	CreatedAt, UsedAt, ExpiresAt time.Time

	// These two fields concern the caller.
	Current, CanEnd bool
}

// ID returns the credential's public ID. That of a token is the token's.
func (c Credential) ID() string {
	if c.Kind == KindToken {
		return c.Key
	}
	sum := HashSecret(string(c.Kind) + " " + c.Key)
	return hex.EncodeToString(sum[:8])
}

// Inventory lists everything that can act as one person.
type Inventory struct {
	Email       string
	SignedInAt  time.Time
	Credentials []Credential
	// Uninvited holds the workspaces in which the person has a role that none of their passkeys opens.
	// UninvitedOperator says the same of operator rights.
	Uninvited         []SessionWorkspace
	UninvitedOperator bool
}

// Credentials lists and ends the credentials of people. People manage their own, admins those that act in
// their workspace, and operators all.
type Credentials struct {
	logins   LoginStore
	clock    *model.Clock
	audit    *AuditLog
	uses     *TokenUses
	users    *Users
	accounts *Accounts
	tokens   *Tokens
}

// A manager is a caller who looks at credentials.
type manager struct {
	model.Principal
	source model.Source
	// reach holds the workspaces that the caller's own credential opens.
	reach []SessionWorkspace
}

func (s *Credentials) managerOf(ctx context.Context, p model.Principal) (manager, error) {
	m := manager{Principal: p, source: p.Source, reach: []SessionWorkspace{{ID: p.Workspace}}}
	if model.RequireOperator(p) == nil {
		return m, nil
	}
	if err := p.MayView(); err != nil || m.source.Login == "" {
		return m, err
	}
	account, err := s.logins.Account(ctx, p.UserID)
	m.reach = account.login(m.source.Login).Workspaces
	return m, err
}

// ownsAccount reports whether m may manage the whole account. An admin may hold a delegated credential.
func (m manager) ownsAccount(userID string) bool {
	return m.Operator || (userID == m.UserID && !m.Delegated)
}

// view returns c as m may see it, or false.
func (m manager) view(c Credential) (Credential, bool) {
	isSession := c.Kind == KindSession && c.Key == string(m.source.Session[:])
	c.Current = isSession || (c.Kind == KindToken && c.Key == m.TokenID)
	endable := c.Kind != KindIdentity && c.Kind != KindKey
	sameLogin := c.Login != "" && c.Login == m.source.Login
	if m.ownsAccount(c.UserID) || sameLogin {
		c.CanEnd = endable
		return c, true
	}
	own := c.UserID == m.UserID
	inReach := slices.DeleteFunc(slices.Clone(c.Workspaces), func(w SessionWorkspace) bool {
		administers := m.Role == model.RoleAdmin && w.ID == m.Workspace
		return !administers && !(own && hasWorkspace(m.reach, w.ID))
	})
	if len(inReach) == 0 {
		return c, false
	}
	actsElsewhere := c.Operator || len(inReach) < len(c.Workspaces)
	followsToken := c.Kind == KindToken || c.Via == ViaToken
	isOperatorsToken := c.Kind == KindToken && c.Operator
	managesAll := m.Role == model.RoleAdmin && !actsElsewhere
	mayEnd := followsToken || managesAll
	c.CanEnd = endable && !isOperatorsToken && mayEnd
	if actsElsewhere && !followsToken { // its details may come from another workspace
		c.Issuer, c.Address = "", ""
	}
	c.Workspaces, c.Operator = inReach, false
	return c, true
}

// views returns the credentials that m may see, with the uses of tokens that are not stored yet.
func (s *Credentials) views(m manager, all []Credential) (visible []Credential) {
	unsaved := s.uses.pending()
	for _, c := range all {
		if c.Kind == KindToken && unsaved[c.Key].After(c.UsedAt) {
			c.UsedAt = unsaved[c.Key]
		}
		if c, ok := m.view(c); ok {
			visible = append(visible, c)
		}
	}
	return visible
}

// userOf resolves an address that m may ask about.
func (s *Credentials) userOf(ctx context.Context, m manager, email string) (model.User, error) {
	address, _ := parseEmail(email)
	switch {
	case m.Operator || address == m.Email:
		return s.users.find(ctx, email)
	case m.Role != model.RoleAdmin:
		return model.User{}, notAMember(email)
	}
	member, err := s.accounts.Member(ctx, m.Principal, email)
	return member.User, err
}

// Of lists what can act as the person with this address.
func (s *Credentials) Of(ctx context.Context, p model.Principal, email string) (none Inventory, _ error) {
	m, err := s.managerOf(ctx, p)
	if err != nil {
		return none, err
	}
	u, err := s.userOf(ctx, m, email)
	if err != nil {
		return none, err
	}
	account, err := s.logins.Account(ctx, u.ID)
	if err != nil {
		return none, err
	}
	all, err := s.logins.Credentials(ctx, u.ID, s.clock.Now())
	if err != nil {
		return none, err
	}
	inventory := Inventory{Email: u.Email, SignedInAt: account.SignedInAt, Credentials: s.views(m, all)}
	for _, w := range account.Workspaces {
		mayKnow := m.ownsAccount(u.ID) || w.ID == p.Workspace
		if mayKnow && account.lacksPasskey(func(l Login) bool { return l.opens(w.ID) }) {
			inventory.Uninvited = append(inventory.Uninvited, w)
		}
	}
	if u.Operator && m.ownsAccount(u.ID) {
		inventory.UninvitedOperator = account.lacksPasskey(func(l Login) bool { return l.Everywhere })
	}
	return inventory, nil
}

// Issued lists the credentials that follow from an issuer, and the TSIG keys that any of them added. The
// former holder may still have those. The issuer is the address of a present or former user, whose own credentials
// are left out, or the ID of a token that the caller could revoke.
func (s *Credentials) Issued(ctx context.Context, p model.Principal, issuer string) ([]Credential, error) {
	m, err := s.managerOf(ctx, p)
	if err != nil {
		return nil, err
	}
	if !strings.Contains(issuer, "@") {
		t, err := s.tokens.Token(ctx, p, issuer)
		if err != nil {
			return nil, err
		}
		all, err := s.logins.Descendants(ctx, "", t.ID, s.clock.Now())
		return s.views(m, all), err
	}
	email, err := parseEmail(issuer)
	if err != nil {
		return nil, err
	}
	all, err := s.logins.Descendants(ctx, email, "", s.clock.Now())
	all = slices.DeleteFunc(all, func(c Credential) bool { return c.Email == email && c.Kind != KindKey })
	return s.views(m, all), err
}

// EndIssued ends what Issued lists, and returns what remains. It spares the caller's own token or login.
func (s *Credentials) EndIssued(ctx context.Context, p model.Principal, issuer string) ([]Credential, error) {
	ownLogin := p.Source.Login
	// A credential can issue another until it has ended.
	const passes = 3
	for pass := 0; ; pass++ {
		all, err := s.Issued(ctx, p, issuer)
		ending := slices.DeleteFunc(slices.Clone(all), func(c Credential) bool {
			return !c.CanEnd || c.Current || (c.Login != "" && c.Login == ownLogin)
		})
		if err != nil || len(ending) == 0 || pass == passes {
			return all, err
		}
		for _, c := range ending { // one can take others with it
			if err := s.End(ctx, p, c.Email, c.ID()); err != nil && !errors.Is(err, model.ErrNotFound) {
				return nil, err
			}
		}
	}
}

// End ends one of the credentials that Of or Issued lists.
func (s *Credentials) End(ctx context.Context, p model.Principal, email, id string) error {
	m, err := s.managerOf(ctx, p)
	if err != nil {
		return err
	}
	// An unknown address must look like an unknown credential. Invited users are not members yet.
	missing := fmt.Errorf("credential %.80q of %.80q: %w", id, email, model.ErrNotFound)
	u, err := s.users.find(ctx, email)
	if errors.Is(err, model.ErrNotFound) {
		return missing
	}
	if err != nil {
		return err
	}
	all, err := s.logins.Credentials(ctx, u.ID, s.clock.Now())
	if err != nil {
		return err
	}
	visible := s.views(m, all)
	i := slices.IndexFunc(visible, func(c Credential) bool { return c.ID() == id })
	if i < 0 {
		return missing
	}
	c := visible[i]
	switch {
	case c.Kind == KindKey:
		return fmt.Errorf("ending a TSIG key here is %w; run gdn tsig rm %s %s", model.ErrForbidden, c.Zone, c.Name)
	case c.Kind == KindIdentity:
		return fmt.Errorf("ending single sign-on is %w; disable the person at the provider, and remove them", model.ErrForbidden)
	case !c.CanEnd:
		return fmt.Errorf("ending a %s that also works elsewhere is %w; remove the member, or ask an operator", c.Kind, model.ErrForbidden)
	case c.Kind == KindToken:
		return s.tokens.revoke(ctx, p, "", c.Key)
	}
	a := s.audit.Entry(p, auditedIn(c, p), string(c.Kind)+".delete", u.Email)
	if c.Kind == KindPasskey {
		a.Target = c.Name
	}
	a.Detail = model.AuditDetail(map[string]any{"user": u.Email, "credential": id})
	return s.logins.EndCredential(ctx, c, m.source.Session, a)
}

// auditedIn returns the workspace whose audit log records the end of c, or "" for the platform's.
func auditedIn(c Credential, p model.Principal) string {
	switch {
	case hasWorkspace(c.Workspaces, p.Workspace):
		return p.Workspace
	case len(c.Workspaces) == 1:
		return c.Workspaces[0].ID
	}
	return ""
}

// Activity describes, by user ID, how the members of a workspace sign in. The caller must have checked the
// right to list them.
func (s *Credentials) Activity(ctx context.Context, ws string) (map[string]MemberActivity, error) {
	return s.logins.Activity(ctx, ws, s.clock.Now())
}

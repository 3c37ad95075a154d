// Package access authenticates callers, and manages users, workspaces, tokens and the audit log.
package access

import (
	"log/slog"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// Services holds the parts of this package.
type Services struct {
	Audit       *AuditLog
	Auth        *Authenticator
	Resolver    *Resolver
	Workspaces  *Workspaces
	Users       *Users
	Tokens      *Tokens
	TokenUses   *TokenUses
	Accounts    *Accounts
	Sessions    *Sessions
	Invitations *Invitations
	Links       *Links
	Credentials *Credentials
}

// Config holds what this package needs.
type Config struct {
	Store  Store
	Index  Index
	People People
	Logins LoginStore
	// RequireSSO leaves the console's other ways of signing in to operators.
	RequireSSO bool
	Clock      *model.Clock
	Log        *slog.Logger
}

// New connects the parts of this package. It does not access the store.
func New(c Config) Services {
	store, index, people, clock, log := c.Store, c.Index, c.People, c.Clock, c.Log
	audit := &AuditLog{store: store, index: index, clock: clock, log: log}
	uses := &TokenUses{index: index, clock: clock, log: log, unsaved: map[string]time.Time{}}
	auth := &Authenticator{store: store, clock: clock, uses: uses, lookups: make(chan struct{}, maxLookups)}
	workspaces := &Workspaces{store: store, clock: clock, audit: audit}
	users := &Users{store: store, logins: c.Logins, clock: clock, audit: audit, auth: auth, workspaces: workspaces}
	tokens := &Tokens{store: store, index: index, clock: clock, audit: audit, auth: auth, users: users, workspaces: workspaces}
	s := Services{
		Audit: audit, Auth: auth, Resolver: &Resolver{store: store}, Workspaces: workspaces, Users: users, Tokens: tokens, TokenUses: uses,
		Sessions: &Sessions{
			store: store, people: people, logins: c.Logins, requireSSO: c.RequireSSO,
			clock: clock, log: log, audit: audit, auth: auth, workspaces: workspaces,
		},
		Accounts: &Accounts{store: store, people: people, audit: audit, auth: auth, tokens: tokens, users: users, workspaces: workspaces},
	}
	s.Invitations = &Invitations{people: people, audit: audit, auth: auth}
	s.Links = &Links{
		logins: c.Logins, index: index, audit: audit,
		users: users, accounts: s.Accounts, invitations: s.Invitations, requireSSO: c.RequireSSO,
	}
	s.Credentials = &Credentials{logins: c.Logins, clock: clock, audit: audit, uses: uses, users: users, accounts: s.Accounts, tokens: tokens}
	return s
}

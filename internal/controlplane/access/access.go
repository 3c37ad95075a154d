// Package access authenticates callers, and manages users, workspaces, tokens and the audit log.
package access

import (
	"log/slog"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
)

// Services holds the parts of this package.
type Services struct {
	Audit      *AuditLog
	Auth       *Authenticator
	Resolver   *Resolver
	Workspaces *Workspaces
	Users      *Users
	Tokens     *Tokens
	TokenUses  *TokenUses
	Accounts   *Accounts
	Sessions   *Sessions
	// Invitations is nil if the database stores none.
	Invitations *Invitations
	// Links is nil if the database stores no personal sessions.
	Links *Links
}

// New connects the parts of this package. It does not access the store. people and persons may
// be nil, but persons needs people.
func New(store Store, index Index, people People, persons PersonStore, clock *model.Clock, log *slog.Logger) Services {
	audit := &AuditLog{store: store, index: index, clock: clock, log: log}
	uses := &TokenUses{index: index, clock: clock, log: log, unsaved: map[string]time.Time{}}
	auth := &Authenticator{store: store, clock: clock, uses: uses, lookups: make(chan struct{}, maxLookups)}
	workspaces := &Workspaces{store: store, clock: clock, audit: audit}
	users := &Users{store: store, clock: clock, audit: audit, auth: auth, workspaces: workspaces}
	tokens := &Tokens{store: store, index: index, clock: clock, audit: audit, auth: auth, users: users, workspaces: workspaces}
	var invitations *Invitations
	if people != nil {
		invitations = &Invitations{people: people, audit: audit, auth: auth}
	}
	accounts := &Accounts{store: store, people: people, audit: audit, auth: auth, tokens: tokens, users: users, workspaces: workspaces}
	var links *Links
	if persons != nil {
		links = &Links{persons: persons, audit: audit, users: users, accounts: accounts, invitations: invitations}
	}
	return Services{
		Audit: audit, Auth: auth, Resolver: &Resolver{store: store}, Workspaces: workspaces, Users: users, Tokens: tokens, TokenUses: uses,
		Sessions: &Sessions{store: store, people: people, persons: persons, clock: clock, log: log, audit: audit, auth: auth, workspaces: workspaces},
		Accounts: accounts, Invitations: invitations, Links: links,
	}
}

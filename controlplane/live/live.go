// Package live holds what nodes must serve: the live version, the version on trial, and the keys
// that sign them. It follows the database, and detects when the database has lost history.
package live

import (
	"log/slog"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/archive"
)

// Config holds what this package needs.
type Config struct {
	Store        Store
	Restores     RestoreStore
	Lost         LostStore
	BuiltInNode  string // the name of the node in this process, if any
	Cohort       model.Cohort
	Archive      *archive.Keeper
	Keys         *Keys
	Clock        *model.Clock
	Log          *slog.Logger
	MaxLongPolls int
	// OnJoin is called for each node that enters the cohort.
	OnJoin func(nodeID string)
}

// Services holds the parts of this package.
type Services struct {
	Keys     *Keys
	State    *State
	Versions *Versions
	Waiters  *Waiters
}

// New connects the parts of this package. It does not access the store.
func New(c Config, a access.Services) Services {
	state := &State{
		store: c.Store, cohort: c.Cohort, archive: c.Archive, clock: c.Clock, log: c.Log,
		audit: a.Audit, auth: a.Auth, keys: c.Keys, onJoin: c.OnJoin, lost: c.Lost,
		Restore: RestoreGuard{store: c.Restores, clock: c.Clock, log: c.Log, audit: a.Audit, builtIn: c.BuiltInNode},
	}
	return Services{
		Keys: c.Keys, State: state,
		Versions: &Versions{store: c.Store, state: state, keys: c.Keys},
		Waiters:  &Waiters{limit: int64(c.MaxLongPolls), stopping: make(chan struct{})},
	}
}

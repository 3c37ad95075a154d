// Package edit reads and changes the saved zones: their records, objects and settings. It publishes
// nothing.
package edit

import (
	"context"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// A Validator builds the saved configuration with an edit that is not saved yet.
type Validator interface {
	// StateAfter returns the state that a zone, which need not exist yet, would have after edit.
	StateAfter(ctx context.Context, p model.Principal, row model.ZoneRow, edit func(*zone.Zone)) (model.ZoneState, error)
}

// Services holds the parts of this package that need only a store. The others have constructors.
type Services struct {
	Zones   *Zones
	Records *Records
	Syncer  *Syncer
	Secrets FunctionSecrets

	NameServers *NameServers
}

// New connects the parts of this package. It does not access the store.
func New(store Store, index Index, updated UpdatedReader, nameServers *NameServers, clock *model.Clock, a access.Services) Services {
	guard := saveGuard{a.Workspaces}
	zones := &Zones{store: store, guard: guard, index: index, updated: updated, nameServers: nameServers, clock: clock, audit: a.Audit, resolver: a.Resolver}
	return Services{
		Zones:   zones,
		Records: &Records{store: store, guard: guard, index: index, updated: updated, audit: a.Audit, resolver: a.Resolver},
		Syncer:  &Syncer{store: store, zones: zones},
		Secrets: FunctionSecrets{zones},

		NameServers: nameServers,
	}
}

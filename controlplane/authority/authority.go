// Package authority keeps the DNS state that outlives rollbacks: the serials of zones, and their
// DNSSEC and TSIG keys. Package zonedns defines that state and its rules.
//
// Every control plane runs the same loop. They need no leader, because each write starts from the
// stored row, and a head never returns to an earlier activation.
package authority

import (
	"context"
	"log/slog"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/approval"
	"github.com/guardyn-edge/guardyn/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/controlplane/delegation"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// Outside observes zones as resolvers see them. *delegation.Observer implements it.
type Outside interface {
	// LookupDS returns the DS set of a zone, and how long resolvers may cache it, in seconds.
	LookupDS(ctx context.Context, apex zone.Name) (set []zonedns.DS, ttl uint32, err error)
	// Check returns a check of the zone's delegation, which is an earlier one if a limit is reached.
	Check(ctx context.Context, z model.ZoneRow) (zonedns.Delegation, error)
	// Accept ends the reported faults of the zone's delegation that a user may have intended.
	Accept(ctx context.Context, z model.ZoneRow, a model.AuditEntry) (zonedns.Delegation, error)
	// UpdateEffects returns the name servers that an edit of records would lead away from the nodes.
	UpdateEffects(ctx context.Context, before, after *zone.Zone, mayMove func(zone.Name) bool) ([]evidence.ImpactEffect, error)

	// Follow returns where the CNAME records of a challenge's name lead within its workspace.
	Follow(ctx context.Context, from delegation.Place) (delegation.Place, error)
	// AwaitChallenge returns the name servers that still lack a value after the timeout.
	AwaitChallenge(ctx context.Context, from, to delegation.Place, value string, timeout time.Duration) ([]string, error)
	// Reach reports whether queries for a challenge would reach the nodes.
	Reach(ctx context.Context, from delegation.Place) (certstate.Reach, error)
}

// Config holds what this package needs.
type Config struct {
	Store           Store
	Updates         UpdateStore
	Directory       Directory
	Presence        *fleet.Presence
	Outside         Outside
	Queue           *publish.UpdateQueue
	Changes         ChangeStore
	Gate            *approval.Gate
	SecretRecipient string
	Clock           *model.Clock
	Log             *slog.Logger
}

// Services holds the parts of this package.
type Services struct {
	States     *States
	Keeper     *Keeper
	Reports    *Reports
	TSIG       *TSIG
	DNSSEC     *DNSSEC
	Updates    *Updates
	Challenges *Challenges
}

// New connects the parts of this package. It does not access the store.
func New(c Config, a access.Services, l live.Services, nodes *fleet.Nodes) *Services {
	states := &States{
		store: c.Store, updates: c.Updates, directory: c.Directory, presence: c.Presence, clock: c.Clock,
		state: l.State, versions: l.Versions, nodes: nodes, recipient: c.SecretRecipient,
	}
	keeper := &Keeper{states: states, outside: c.Outside, log: c.Log, wake: make(chan struct{}, 1)}
	updates := &Updates{
		states: states, queue: c.Queue, changes: c.Changes, audit: a.Audit, log: c.Log,
		waiting: map[zone.Name][]*update{}, usage: map[keyID]*keyUsage{}, outside: c.Outside,
	}
	keeper.updates = updates
	return &Services{
		States: states, Keeper: keeper, Updates: updates, Challenges: &Challenges{states, c.Outside},
		TSIG:    &TSIG{states: states, gate: c.Gate, resolver: a.Resolver, audit: a.Audit},
		Reports: &Reports{states: states, keeper: keeper, keys: l.Keys, audit: a.Audit, log: c.Log},
		DNSSEC:  &DNSSEC{states: states, gate: c.Gate, keeper: keeper, resolver: a.Resolver, audit: a.Audit},
	}
}

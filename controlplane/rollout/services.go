// Package rollout decides how a version reaches the nodes, and observes what it does there. It holds
// the cluster's rollout settings, replay, the evidence of trials, and bakes.
package rollout

import (
	"context"
	"log/slog"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/refused"
)

// Config holds what this package needs.
type Config struct {
	Store   Store
	Cohort  model.Cohort
	Changes ChangeReader
	Flags   FlagStore
	Refused refused.Store
	Clock   *model.Clock
	Log     *slog.Logger
	// AdviseSetting is that of controlplane.Config.
	AdviseSetting func(variable, value string) string
	// Refresh is how often a Notifier looks for events.
	Refresh time.Duration
}

// Services holds the parts of this package that others use.
type Services struct {
	Settings *Settings
	Rollouts *Rollouts
	Decider  *Decider
	Evidence *Evidence
	Previews *Previews
	Bakes    *Bakes // nil until AddBakes is called

	config *Config
	live   live.Services
	fleet  fleet.Services
}

// New connects the parts of this package. It does not access the store.
func New(c Config, a access.Services, l live.Services, f fleet.Services) Services {
	s := Services{config: &c, live: l, fleet: f}
	stages := &stages{store: c.Store, audit: a.Audit}
	s.Settings = &Settings{store: c.Store, cohort: c.Cohort, audit: a.Audit, presence: f.Presence, stages: stages}
	s.Evidence = &Evidence{
		store: c.Store, cohort: c.Cohort, flags: c.Flags, clock: c.Clock, nodes: f.Nodes, presence: f.Presence,
		acceptances: acceptances{queue: c.Changes},
	}
	f.Delivery.OnStopDuringTrial(s.Evidence.noteStop)
	s.Previews = &Previews{
		store: c.Store, clock: c.Clock, keys: l.Keys, state: l.State, versions: l.Versions, waiters: l.Waiters,
		nodes: f.Nodes, presence: f.Presence, advise: c.AdviseSetting,
		evidence: s.Evidence, resolver: a.Resolver, refused: refused.Memory{Store: c.Refused},
		slots: make(chan struct{}, maxPreviews), listSlots: make(chan struct{}, maxLists),
	}
	s.Previews.open.Store(new([]Observation))
	s.Rollouts = &Rollouts{
		store: c.Store, changes: c.Changes, cohort: c.Cohort, log: c.Log, audit: a.Audit, state: l.State, waiters: l.Waiters,
		flags: c.Flags, nodes: f.Nodes, stages: stages, evidence: s.Evidence,
	}
	s.Decider = &Decider{
		clock: c.Clock, log: c.Log, audit: a.Audit, keys: l.Keys, state: l.State,
		evidence: s.Evidence, stages: stages, events: &events{clock: c.Clock},
	}
	return s
}

// AddBakes sets s.Bakes. A bake publishes its rollbacks through later packages, so New cannot.
func (s *Services) AddBakes(slots Slots, queue Submitter) {
	c := s.config
	s.Bakes = &Bakes{
		store: c.Store, cohort: c.Cohort, clock: c.Clock, log: c.Log, state: s.live.State, versions: s.live.Versions,
		slots: slots, queue: queue, changes: c.Changes, evidence: s.Evidence, previews: s.Previews,
		events: s.Decider.events, wake: make(chan struct{}, 1),
	}
	s.Bakes.summary.Store(new(bakeSummary))
}

// NewNotifier makes each rollout outcome queue an event, and returns a Notifier that passes them to
// send. Call it before the control plane is used.
func (s *Services) NewNotifier(store EventStore, send func(context.Context, RolloutEvent) error) *Notifier {
	s.Decider.events.enabled = true
	c := s.config
	return &Notifier{clock: c.Clock, log: c.Log, nodes: s.fleet.Nodes, refresh: c.Refresh, store: store, send: send}
}

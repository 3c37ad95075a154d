// Package publish turns saved zones into live versions. It plans, applies and rolls back changes,
// and evaluates them during a rollout. Start reading at [Applier.Apply].
package publish

import (
	"context"
	"log/slog"
	"net/netip"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/access"
	"github.com/guardyn-edge/guardyn/internal/controlplane/consent"
	"github.com/guardyn-edge/guardyn/internal/controlplane/edit"
	"github.com/guardyn-edge/guardyn/internal/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/internal/controlplane/live"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/controlplane/ownership"
	"github.com/guardyn-edge/guardyn/internal/protocol/archive"
	"github.com/guardyn-edge/guardyn/internal/protocol/fair"
)

// Config holds what this package needs.
type Config struct {
	Store          Store
	Cohort         model.Cohort     // may be nil
	Consents       consent.Reader   // may be nil
	Names          ownership.Reader // may be nil
	Archive        *archive.Keeper  // may be nil
	Queue          QueueStore       // may be nil
	Admins         AdminStore       // may be nil
	Versions       VersionIndex     // may be nil
	Finder         ZoneFinder       // may be nil
	Clock          *model.Clock
	Log            *slog.Logger
	Counters       *model.Counters
	AllowedOrigins []netip.Prefix
	MaxBuilds      int
	// Refresh is how often a Notifier looks for events.
	Refresh time.Duration
}

// Services holds the parts of this package that others use.
type Services struct {
	Settings    *Settings
	Status      *Status
	Reviewer    *Reviewer
	Queue       Scheduler
	Changes     *Changes     // nil without Config.Queue
	Updates     *UpdateQueue // nil without Config.Queue
	Admins      *Admins      // nil without Config.Queue or Config.Admins
	Applier     *Applier
	Rollbacks   *Rollbacks
	Recovery    *Recovery
	Rollouts    *Rollouts
	Decider     *Decider
	Evidence    *Evidence
	Previews    *Previews
	Bakes       *Bakes
	History     *History
	ZoneHistory *ZoneHistory

	auto     AutoPublisher // copied by NewAutoPublisher
	notifier Notifier      // copied by NewNotifier
}

// New connects the parts of this package. It does not access the store.
func New(c Config, a access.Services, l live.Services, zones *edit.Zones, f fleet.Services) Services {
	var s Services
	stages, events := &stages{store: c.Store, audit: a.Audit}, &events{clock: c.Clock}
	restorer := &Restorer{store: c.Store, audit: a.Audit, zones: zones}
	s.Settings = &Settings{store: c.Store, cohort: c.Cohort, audit: a.Audit, presence: f.Presence, stages: stages}
	s.Evidence = &Evidence{store: c.Store, clock: c.Clock, nodes: f.Nodes, acceptances: acceptances{queue: c.Queue}}
	s.Previews = &Previews{
		store: c.Store, clock: c.Clock, keys: l.Keys, waiters: l.Waiters, nodes: f.Nodes, presence: f.Presence,
		evidence: s.Evidence, slots: make(chan struct{}, maxPreviews),
	}
	s.Previews.open.Store(new([]Observation))
	builder := &Builder{
		store: c.Store, cohort: c.Cohort, consents: c.Consents, names: c.Names, archive: c.Archive, clock: c.Clock, count: c.Counters,
		resolver: a.Resolver, workspaces: a.Workspaces, keys: l.Keys, state: l.State, versions: l.Versions,
		nodes: f.Nodes, grants: f.Grants, certificates: f.Certificates, evidence: s.Evidence, finder: c.Finder,
		allowedOrigins: c.AllowedOrigins, started: c.Clock.Now(), slots: fair.NewTurns[string](c.MaxBuilds),
	}
	pipe := &pipeline{
		store: c.Store, cohort: c.Cohort, archive: c.Archive, clock: c.Clock, log: c.Log, count: c.Counters,
		audit: a.Audit, keys: l.Keys, state: l.State, versions: l.Versions, grants: f.Grants,
		evidence: s.Evidence, previews: s.Previews,
	}

	s.Status = &Status{
		store: c.Store, resolver: a.Resolver, workspaces: a.Workspaces, builder: builder,
		queue: c.Queue, presence: f.Presence, problems: f.Problems, stages: stages, auto: &s.auto,
	}
	s.History = &History{store: c.Store, index: c.Versions, clock: c.Clock, audit: a.Audit, workspaces: a.Workspaces}
	s.ZoneHistory = &ZoneHistory{
		store: c.Store, resolver: a.Resolver, state: l.State, versions: l.Versions, builder: builder, restorer: restorer,
	}
	s.Reviewer = &Reviewer{versions: l.Versions, builder: builder, previews: s.Previews, zoneHistory: s.ZoneHistory}
	s.Rollouts = &Rollouts{
		store: c.Store, changes: c.Queue, cohort: c.Cohort, log: c.Log, audit: a.Audit, state: l.State, waiters: l.Waiters,
		nodes: f.Nodes, stages: stages,
	}

	merger := &merger{
		store: c.Store, clock: c.Clock, audit: a.Audit, nodes: f.Nodes,
		settings: s.Settings, builder: builder, pipeline: pipe, restorer: restorer,
	}
	if c.Queue == nil {
		s.Queue = immediate{builder: builder, merger: merger, rollouts: s.Rollouts}
	} else {
		queue := &Queue{
			store: c.Queue, clock: c.Clock, log: c.Log, settings: s.Settings, builder: builder, merger: merger, rollouts: s.Rollouts,
			turns: turns{c.Queue}, wake: make(chan struct{}, 1),
		}
		s.Queue = queue
		s.Changes = &Changes{
			store: c.Queue, cohort: c.Cohort, clock: c.Clock, audit: a.Audit, resolver: a.Resolver, workspaces: a.Workspaces,
			state: l.State, waiters: l.Waiters, zones: zones, nodes: f.Nodes, presence: f.Presence, queue: queue,
		}
		s.Updates = &UpdateQueue{s.Changes}
		if c.Admins != nil {
			s.Admins = &Admins{store: c.Admins, audit: a.Audit, auth: a.Auth, workspaces: a.Workspaces, queue: queue}
		}
	}

	s.Applier = &Applier{
		store: c.Store, clock: c.Clock, count: c.Counters, audit: a.Audit,
		settings: s.Settings, builder: builder, pipeline: pipe, rollouts: s.Rollouts, scheduler: s.Queue,
	}
	s.Rollbacks = &Rollbacks{
		store: c.Store, cohort: c.Cohort, clock: c.Clock, log: c.Log, count: c.Counters, audit: a.Audit,
		state: l.State, versions: l.Versions, nodes: f.Nodes,
		settings: s.Settings, builder: builder, pipeline: pipe, restorer: restorer, rollouts: s.Rollouts, scheduler: s.Queue,
	}
	s.Recovery = &Recovery{
		store: c.Store, log: c.Log, audit: a.Audit, state: l.State,
		settings: s.Settings, builder: builder, pipeline: pipe, restorer: restorer,
	}
	s.Decider = &Decider{
		clock: c.Clock, log: c.Log, audit: a.Audit, keys: l.Keys, state: l.State,
		evidence: s.Evidence, stages: stages, events: events,
	}
	s.Bakes = &Bakes{
		store: c.Store, cohort: c.Cohort, clock: c.Clock, log: c.Log, state: l.State, versions: l.Versions,
		presence: f.Presence, builder: builder, evidence: s.Evidence, previews: s.Previews, scheduler: s.Queue, events: events,
		wake: make(chan struct{}, 1),
	}
	s.Status.bakes = s.Bakes
	s.auto = AutoPublisher{
		store: c.Store, clock: c.Clock, log: c.Log, audit: a.Audit, workspaces: a.Workspaces,
		settings: s.Settings, builder: builder, pipeline: pipe, scheduler: s.Queue,
	}
	s.notifier = Notifier{clock: c.Clock, log: c.Log, nodes: f.Nodes, refresh: c.Refresh}
	return s
}

// NewAutoPublisher returns an AutoPublisher that has seen no edits yet.
func (s *Services) NewAutoPublisher() *AutoPublisher { return new(s.auto) }

// NewNotifier makes each rollout outcome queue an event, and returns a Notifier that passes them to
// send. Call it before the control plane is used.
func (s *Services) NewNotifier(store EventStore, send func(context.Context, RolloutEvent) error) *Notifier {
	n := s.notifier
	n.store, n.send, s.Decider.events.enabled = store, send, true
	return &n
}

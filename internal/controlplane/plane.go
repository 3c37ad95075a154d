// Package controlplane assembles the control plane and keeps it in step with the database. The
// logic is in the packages below it, each of which imports only earlier ones:
//
//	model      rows, errors and principals
//	access     tokens, users, workspaces, sessions and the audit log
//	live       the live version, the trial and the signing keys
//	change     the content, order and blame of queued changes
//	dnsupdate  the translation of dynamic updates into changes
//	edit       zones, records, objects, imports and syncs
//	fleet      polls, acknowledgements, purges, certificates and traffic
//	joining    join tokens
//	rollout    rollout settings, replay, trials and bakes
//	build      snapshots and plans of the saved zones
//	history    earlier versions, reviews and restores
//	approval   the requirement of a second person, and the requests for one
//	turn       the turn to publish
//	publish    the pipeline, its requests and the queue
//	status     the state of each zone
//	timeline   what happened to each zone
//	regression requests that fail since a change
//	alert      the open problems of all zones and nodes, and their webhook events
//	delegation the name servers of zones, as resolvers see them
//	authority  serials, DNSSEC and TSIG keys
//
// None of them contains SQL or HTTP code, and all their services are safe for concurrent use.
// Methods that take a principal check its permissions. They return ErrNoRoute or ErrNotFound if the
// caller must not learn that something exists, and ErrForbidden if the caller may see it but not
// perform the operation.
package controlplane

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/access"
	"github.com/guardyn-edge/guardyn/internal/controlplane/alert"
	"github.com/guardyn-edge/guardyn/internal/controlplane/approval"
	"github.com/guardyn-edge/guardyn/internal/controlplane/authority"
	"github.com/guardyn-edge/guardyn/internal/controlplane/autopublish"
	"github.com/guardyn-edge/guardyn/internal/controlplane/build"
	"github.com/guardyn-edge/guardyn/internal/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/consent"
	"github.com/guardyn-edge/guardyn/internal/controlplane/delegation"
	"github.com/guardyn-edge/guardyn/internal/controlplane/edit"
	"github.com/guardyn-edge/guardyn/internal/controlplane/filesync"
	"github.com/guardyn-edge/guardyn/internal/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/internal/controlplane/history"
	"github.com/guardyn-edge/guardyn/internal/controlplane/idempotency"
	"github.com/guardyn-edge/guardyn/internal/controlplane/joining"
	"github.com/guardyn-edge/guardyn/internal/controlplane/live"
	"github.com/guardyn-edge/guardyn/internal/controlplane/liveedit"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/controlplane/publish"
	"github.com/guardyn-edge/guardyn/internal/controlplane/regression"
	"github.com/guardyn-edge/guardyn/internal/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/controlplane/status"
	"github.com/guardyn-edge/guardyn/internal/controlplane/timeline"
	"github.com/guardyn-edge/guardyn/internal/controlplane/undo"
	"github.com/guardyn-edge/guardyn/internal/controlplane/zoneowners"
	"github.com/guardyn-edge/guardyn/internal/protocol/archive"
	"github.com/guardyn-edge/guardyn/internal/protocol/events"
	"github.com/guardyn-edge/guardyn/internal/sys/memory"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/zone"
)

// Defaults of Config.
const (
	DefaultRefresh      = time.Second
	DefaultMaxLongPolls = 65_536
	DefaultMaxBuilds    = 2
)

// Stores holds one database as each package sees it. *store.DB implements every field.
type Stores struct {
	Access  access.Store
	Live    live.Store
	Edit    edit.Store
	Fleet   fleet.Store
	Publish PublishStore
	Changes ChangeStore
}

// PublishStore is the database as the packages from rollout to status see it.
type PublishStore interface {
	rollout.Store
	build.Store
	history.Store
	publish.Store
	status.Store
	autopublish.Store
	undo.Store
}

// UndoStore holds what undoing needs besides the queue.
type UndoStore interface {
	build.UpdateReader
	publish.RefusalStore
	undo.PastReader
}

// QueueStore stores the changes of the queue.
type QueueStore interface {
	publish.QueueStore
	authority.ChangeStore
	status.QueueReader
	undo.QueueReader
	// Append is like Add for a zone with a DNS state. It returns ErrConflict unless Newest has the ID
	// after. It remains because a release exposed it.
	Append(ctx context.Context, c *change.Change, after string) error
}

// Tables holds the stores that are not methods of *store.DB. Other modules reach it through
// DB.Tables, so its exported fields and their types are frozen. The store of a new table goes in
// PrivateTables.
type Tables struct {
	Certificates fleet.CertificateStore
	// Consents may be nil. Builds then do not check that child zones have consent.
	Consents consent.Store
	// Names may be nil. All zones then count as verified.
	Names edit.NameStore
	// Archive may be nil. Lost and damaged versions then cannot be recovered from nodes.
	Archive archive.Store
	// Events may be nil. The nodes' events and request counts are then not accepted.
	Events events.Store
	// Requests is needed with Events.
	Requests fleet.RequestCounts
	// ZoneOwners is for zoneowners.Run, which the host starts.
	ZoneOwners zoneowners.Store
	// Queue may be nil. Each request then publishes its own version, and there are no change sets.
	Queue QueueStore
	// Undo and Outcomes are needed with Queue, whose methods are fixed because a release exposed them.
	Undo     UndoStore
	Outcomes status.OutcomeCounter
	Index    Index
	// OriginGrants may be nil. Every workspace can then use all of AllowedOrigins.
	OriginGrants fleet.GrantStore
	// DirectoryGrants is needed with OriginGrants.
	DirectoryGrants fleet.DirectoryGrantStore
	// People may be nil. Admins then add any user without an invitation.
	People access.People
	// Persons may be nil, and needs People. There are then no sign-in links for people, and no passkeys.
	Persons access.PersonStore
	// TrafficHistory may be nil. Only the last hour of traffic is then stored.
	TrafficHistory fleet.TrafficHistoryStore
	// Admins may be nil. Only operators and their tokens can then publish.
	Admins access.AdminStore
	// Versions may be nil. The history then cannot name or select the zones of a workspace.
	Versions history.VersionIndex
	// Retention may be nil. Old versions are then deleted only on request.
	Retention history.RetentionStore
	// Activations may be nil. The status then does not say who made an earlier version live again.
	Activations status.ActivationReader
	// Finder may be nil. Every status then reads all zones.
	Finder build.ZoneFinder
	// Problems may be nil. Runtime problems are then only those that acknowledgements show.
	Problems fleet.ProblemStore
	// RequestKeys may be nil. Requests that create something then ignore their idempotency key.
	RequestKeys idempotency.Store
	// DNS may be nil. Zones can then be neither signed, transferred nor updated over DNS.
	DNS authority.Store
	// Updates and Delegations are needed with DNS.
	Updates     authority.UpdateStore
	Delegations delegation.Store
	// NameServers may be nil. Only Config.NameServers then applies.
	NameServers edit.NameServerStore
	// Timeline may be nil, and needs Queue. Zones then have only their list of versions.
	Timeline timeline.Store
	// Webhook is needed with Timeline.
	Webhook regression.EventQueue

	private PrivateTables
}

// Index reads pages by sort key, and single rows without their collection.
type Index interface {
	access.Index
	edit.Index
	fleet.PurgeIndex
}

// Config configures a Plane. Stores, Tables and SigningKey are required.
type Config struct {
	Stores Stores
	Tables Tables
	// Cohort must be joined to the database. If it is nil, only direct publishing is available.
	Cohort     model.Cohort
	SigningKey seal.SigningKey
	// TrustedKeys are the public keys configured on the nodes. Each snapshot must verify against one
	// of them before it is stored. The zero value trusts only SigningKey.
	TrustedKeys seal.TrustedKeys
	// RetiredKeys are earlier signing keys, which only authenticate stored versions.
	RetiredKeys seal.TrustedKeys
	// AllowedOrigins lists the private or loopback ranges that origins may use.
	AllowedOrigins  []netip.Prefix
	SecretRecipient string // the age recipient of the fleet's TLS private keys, if any
	ACMEDirectory   string // the URL of the CA that issues managed certificates, if any
	// NameServers is the default of the cluster setting name_servers.
	NameServers []string
	// Internet may be zero. No delegation or DS record can then be checked.
	Internet delegation.Internet
	// NodeListener may be nil. Nodes then cannot join with a token.
	NodeListener joining.Listener
	// BuiltInNode names the node that runs in the same process, if any. NodeSettings holds those of its
	// variables that joined nodes should share.
	BuiltInNode  string
	NodeSettings map[string]string
	// AdviseSetting tells an operator how to give a variable of the servers a value. It may be nil.
	AdviseSetting func(variable, value string) string
	// RequireSSO lets only operators sign in to the console without the identity provider.
	RequireSSO bool

	Now          func() time.Time // defaults to time.Now
	Logger       *slog.Logger     // defaults to discarding
	Refresh      time.Duration    // how often Run reads the database and writes node reports
	MaxLongPolls int              // further polls return immediately
	MaxBuilds    int              // further builds wait
	Memory       *memory.Budget   // for publications; defaults to that of the process
}

// Plane is one control plane process.
type Plane struct {
	access    access.Services
	live      live.Services
	edit      edit.Services
	fleet     fleet.Services
	rollout   rollout.Services
	history   history.Services
	approval  *approval.Services // may be nil
	publish   publish.Services
	status    *status.Status
	auto      autopublish.Config
	undo      *undo.Undo          // may be nil
	fileSync  *filesync.Publisher // may be nil
	liveEdits *liveedit.Publisher // may be nil
	timeline  *timeline.Timeline
	surveyor  *alert.Surveyor
	alerter   *alert.Alerter // may be nil
	backups   atomic.Pointer[func() Backups]
	authority *authority.Services
	observer  *delegation.Observer
	joining   *joining.Service // may be nil

	importer *edit.Importer
	checker  *edit.RecordChecker
	sites    *edit.Sites
	names    *edit.Names
	consents consent.Store
	archive  *archive.Keeper
	keys     idempotency.Store

	store     ChangeStore
	disk      Disk        // may be nil
	edited    EditedZones // may be nil
	cohort    model.Cohort
	log       *slog.Logger
	refresh   time.Duration
	count     model.Counters
	refreshed atomic.Pointer[time.Time] // when Run last followed the database; nil before Run
}

// New validates cfg and returns a Plane. It does not access the database.
func New(cfg Config) (*Plane, error) {
	if cfg.SigningKey.IsZero() {
		return nil, errors.New("control: no signing key; create one with gdn keys generate and set GUARDYN_CONFIG_SIGNING_KEY")
	}
	if cfg.Refresh < 0 || cfg.MaxLongPolls < 0 || cfg.MaxBuilds < 0 {
		return nil, errors.New("control: Refresh, MaxLongPolls and MaxBuilds must not be negative")
	}
	if cfg.AdviseSetting == nil {
		cfg.AdviseSetting = adviseFleet
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	clock, log := model.NewClock(cfg.Now), cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	p := &Plane{
		store: cfg.Stores.Changes, cohort: cfg.Cohort, consents: cfg.Tables.Consents, keys: cfg.Tables.RequestKeys,
		log: log, refresh: cmp.Or(cfg.Refresh, DefaultRefresh), disk: cfg.Tables.private.Disk, edited: cfg.Tables.private.Edited,
	}
	keys, err := live.NewKeys(cfg.Stores.Live, cfg.SigningKey, cfg.TrustedKeys, cfg.RetiredKeys)
	if err == nil && cfg.Tables.Archive != nil {
		p.archive, err = archive.NewKeeper(cfg.Tables.Archive, cfg.SigningKey.Public(), cfg.TrustedKeys, cfg.RetiredKeys)
	}
	if err != nil {
		return nil, fmt.Errorf("control: %w", err)
	}

	reports := fleet.NewReports(cfg.Stores.Fleet, clock)
	p.access = access.New(access.Config{
		Store: cfg.Stores.Access, Index: cfg.Tables.Index, People: cfg.Tables.People, Persons: cfg.Tables.Persons,
		Logins: cfg.Tables.private.Logins, RequireSSO: cfg.RequireSSO, Clock: clock, Log: log,
	})
	p.live = live.New(live.Config{
		Store: cfg.Stores.Live, Cohort: cfg.Cohort, Archive: p.archive, Keys: keys, Clock: clock, Log: log,
		MaxLongPolls: cmp.Or(cfg.MaxLongPolls, DefaultMaxLongPolls), OnJoin: reports.RequestRecheck, Restores: cfg.Tables.private.Restores,
		Lost: cfg.Tables.private.Lost, BuiltInNode: cfg.BuiltInNode,
	}, p.access)
	nameServers := edit.NewNameServers(cfg.Tables.NameServers, cfg.NameServers, p.access.Audit)
	p.edit = edit.New(cfg.Stores.Edit, cfg.Tables.Index, cfg.Tables.private.Folds, nameServers, clock, p.access)
	p.fleet = fleet.New(fleet.Config{
		Store: cfg.Stores.Fleet, Index: cfg.Tables.Index, Certificates: cfg.Tables.Certificates, Cohort: cfg.Cohort, Reports: reports,
		TrafficHistory: cfg.Tables.TrafficHistory, CountHistory: cfg.Tables.private.Counts, Members: PrivateOf(cfg.Tables).Members,
		Unknown:  cfg.Tables.private.Unknown,
		Problems: cfg.Tables.Problems, Grants: cfg.Tables.OriginGrants, DirectoryGrants: cfg.Tables.DirectoryGrants,
		Events: cfg.Tables.Events, Requests: cfg.Tables.Requests, Clock: clock, Log: log, Counters: &p.count,
		AllowedOrigins: cfg.AllowedOrigins, SecretRecipient: cfg.SecretRecipient, ACMEDirectory: cfg.ACMEDirectory,
	}, p.access, p.live, p.edit.Zones)
	if tokens := cfg.Tables.private.JoinTokens; tokens != nil {
		p.joining = joining.New(joining.Config{
			Store: tokens, Listener: cfg.NodeListener, Signer: cfg.SigningKey.Public(),
			Settings: cfg.NodeSettings, Auth: p.access.Auth, Unknown: p.fleet.Unknown,
			Nodes: p.fleet.Nodes, State: p.live.State, Audit: p.access.Audit, Clock: clock, Log: log,
		})
	}
	if cfg.Tables.DNS != nil {
		p.observer = delegation.New(delegation.Config{
			Store: cfg.Tables.Delegations, Platform: delegation.NewPlatform(cfg.Tables.DNS, p.live, p.fleet),
			Internet: cfg.Internet, Allowed: cfg.AllowedOrigins, Now: clock.DatabaseNow, Log: log,
			Index: cfg.Tables.private.Delegations, Directory: cfg.Stores.Edit, Owners: cfg.Stores.Fleet, NameServers: nameServers.Get,
		})
	}
	builder := p.connectPublishing(cfg, clock)

	if cfg.Tables.DNS != nil {
		p.authority = authority.New(authority.Config{
			Store: cfg.Tables.DNS, Directory: cfg.Stores.Fleet, Presence: p.fleet.Presence, Outside: p.observer, SecretRecipient: cfg.SecretRecipient, Clock: clock, Log: log,
			Updates: cfg.Tables.Updates, Queue: p.publish.Updates, Changes: cfg.Tables.Queue, Merges: PrivateOf(cfg.Tables).Merges,
			Gate: p.gate(),
		}, p.access, p.live, p.fleet.Nodes)
		p.fleet.Nodes.AddZoneCheck(p.authority.Keeper.DelegationCheck)
		p.fleet.Problems.AddSource(p.authority.Keeper.Problems)
		p.fleet.Problems.AddSource(p.observer.Problems)
		p.rollout.Previews.UsePredictor(p.observer)
		p.rollout.Previews.UseTargetResolver(p.observer)
		builder.UseSignedZones(p.authority.Keeper)
	}
	if cfg.Tables.Names != nil {
		p.names = edit.NewNames(cfg.Tables.Names, p.access, p.edit.Zones, p.fleet.Grants)
	}

	// These edits ask later packages what their effect would be.
	p.importer = edit.NewImporter(p.edit.Zones, p.access.Workspaces, p.status)
	p.checker = edit.NewRecordChecker(p.edit.Zones, p.status)
	p.sites = edit.NewSites(p.edit.Zones, edit.SiteConfig{
		AllowedOrigins: cfg.AllowedOrigins, ACMEEnabled: cfg.ACMEDirectory != "", Consents: p.consents, AdviseSetting: cfg.AdviseSetting,
		FleetSupports: p.fleet.Nodes.Supports, Validator: p.status, IssuedUntil: p.fleet.Certificates.IssuedUntil,
		Obstacles: func(ctx context.Context, z *zone.Zone) ([]certstate.Obstacle, error) {
			nodes, err := p.fleet.Nodes.Active(ctx)
			return p.fleet.Certificates.Obstacles(nodes)(z), err
		},
	})
	p.edit.Syncer.CheckOriginsLike(p.sites)
	if queue := cfg.Tables.Queue; queue != nil {
		p.liveEdits = &liveedit.Publisher{
			Queue: queue, Clock: clock, Zones: p.edit.Zones, Sites: p.sites, Syncer: p.edit.Syncer,
			Versions: p.live.Versions, Builder: builder, Changes: p.publish.Changes,
		}
	}
	return p, nil
}

// connectPublishing creates the packages from rollout to regression.
func (p *Plane) connectPublishing(cfg Config, clock *model.Clock) *build.Builder {
	store, queue := cfg.Stores.Publish, cfg.Tables.Queue
	p.rollout = rollout.New(rollout.Config{
		Store: store, Cohort: cfg.Cohort, Changes: queue, Flags: cfg.Tables.private.Rollouts, Clock: clock, Log: p.log, Refresh: p.refresh,
		Refused: cfg.Tables.private.Refused, AdviseSetting: cfg.AdviseSetting, BakeHarm: cfg.Tables.private.BakeHarm,
	}, p.access, p.live, p.fleet)
	builder := build.New(build.Config{
		Store: store, Consents: p.consents, Names: cfg.Tables.Names, Archive: p.archive, Finder: cfg.Tables.Finder, Updates: cfg.Tables.Undo,
		Clock: clock, Counters: &p.count, AllowedOrigins: cfg.AllowedOrigins, MaxBuilds: cmp.Or(cfg.MaxBuilds, DefaultMaxBuilds),
		Memory: cmp.Or(cfg.Memory, memory.Process()), Refused: cfg.Tables.private.Refused, Drafts: cfg.Tables.private.Drafts,
		Folds: cfg.Tables.private.Folds,
	}, p.access, p.live, p.fleet, p.rollout.Rollouts)
	p.history = history.New(history.Config{
		Store: store, Versions: cfg.Tables.Versions, Runs: cfg.Tables.private.Folds, Retention: cfg.Tables.Retention, Clock: clock, Log: p.log,
		Queue: queue,
	}, p.access, p.live, p.edit.Zones, p.rollout.Previews, builder)
	if approvals := cfg.Tables.private.Approvals; approvals != nil {
		p.approval = approval.New(approvals, clock, p.access, builder, p.history.ZoneHistory)
	}
	p.publish = publish.New(publish.Config{
		Store: store, Cohort: cfg.Cohort, Archive: p.archive, Queue: queue, Refusals: cfg.Tables.Undo, Admins: cfg.Tables.Admins,
		IDs:   cfg.Tables.private.ChangeIDs,
		Clock: clock, Log: p.log, Counters: &p.count, Zones: p.edit.Zones, Builder: builder, Restorer: p.history.Restorer,
	}, p.access, p.live, p.fleet, p.rollout)
	p.rollout.AddBakes(builder, p.publish.Queue)
	p.auto = autopublish.Config{Store: store, Clock: clock, Log: p.log, Builder: builder, Scheduler: p.publish.Queue}
	statusConfig := status.Config{
		Store: store, Queue: queue, Activations: cfg.Tables.Activations, Clock: clock, Outcomes: cfg.Tables.Outcomes,
	}
	p.surveyor = &alert.Surveyor{Fleet: p.fleet, Live: p.live, Bakes: p.rollout.Bakes, Activations: cfg.Tables.private.Folds, Now: clock.DatabaseNow}
	var warnings undo.Warnings
	if cfg.Tables.Timeline != nil && queue != nil {
		p.timeline = timeline.New(timeline.Config{
			Store: cfg.Tables.Timeline, Cohort: cfg.Cohort, Builder: builder, Changes: p.publish.Changes, Editors: cfg.Tables.private.Drafts,
			Acceptances: cfg.Tables.private.Acceptances, Runs: cfg.Tables.private.Folds, Clock: clock,
		}, p.access, p.live)
		regressions := regression.New(p.timeline, cfg.Tables.Webhook, clock, p.live, p.fleet, p.rollout)
		statusConfig.Regressions, warnings = regressions, regressions
		p.surveyor.Regressions = regressions
		p.fleet.Problems.OnReport(regressions.Announce)
		p.rollout.Bakes.OnHarm(regressions.Announce)
		p.fleet.Problems.AddRegressions(p.rollout.Bakes.Regressions)
		p.fleet.Problems.JudgeOpenings(regressions.HasConsent)
	}
	if p.observer != nil {
		statusConfig.Delegations = p.observer
	}
	statusConfig.Signs = cfg.Tables.private.Signs
	p.status = status.New(statusConfig, p.access, p.fleet, p.rollout, builder, p.NewAutoPublisher())
	p.surveyor.Status = p.status
	if ledger := cfg.Tables.private.Alerts; ledger != nil {
		p.alerter = &alert.Alerter{Store: ledger, Source: p.surveyor, Now: clock.DatabaseNow, Log: p.log}
	}
	if queue != nil {
		p.undo = undo.New(undo.Config{
			Store: store, Queue: queue, Past: cfg.Tables.Undo, Edits: cfg.Tables.private.Edits, Clock: clock,
			Changes: p.publish.Changes, Restorer: p.history.Restorer, Status: p.status, Warnings: warnings, Gate: p.gate(),
		}, p.live, p.rollout.Rollouts)
		p.fileSync = &filesync.Publisher{Queue: queue, Clock: clock, Syncer: p.edit.Syncer, Builder: builder, Changes: p.publish.Changes}
	}
	return builder
}

// Access returns the services for accounts and the audit log.
func (p *Plane) Access() *access.Services { return &p.access }

// Edit returns the services that change saved zones.
func (p *Plane) Edit() *edit.Services { return &p.edit }

// Fleet returns the services for nodes.
func (p *Plane) Fleet() *fleet.Services { return &p.fleet }

// Joining returns the service for join tokens, or nil if the database stores none.
func (p *Plane) Joining() *joining.Service { return p.joining }

// Rollout returns the services that configure and observe rollouts.
func (p *Plane) Rollout() *rollout.Services { return &p.rollout }

// History returns the services that review and restore versions.
func (p *Plane) History() *history.Services { return &p.history }

// Approval returns the services for reviews by a second person, or nil if the database has none.
func (p *Plane) Approval() *approval.Services { return p.approval }

func (p *Plane) gate() *approval.Gate { return model.Given(p.approval, approval.Services{}).Gate }

// Status returns the service that reports the state of zones.
func (p *Plane) Status() *status.Status { return p.status }

// Timeline returns the service that lists what happened to zones, or nil if the database has no queue.
func (p *Plane) Timeline() *timeline.Timeline { return p.timeline }

// Publish returns the services that publish changes.
func (p *Plane) Publish() *publish.Services { return &p.publish }

// NewAutoPublisher returns an automatic publisher that has seen no edits yet.
func (p *Plane) NewAutoPublisher() *autopublish.Publisher {
	return autopublish.New(p.auto, p.access, p.rollout)
}

// Undo returns the service that undoes changes, or nil if the database has no queue.
func (p *Plane) Undo() *undo.Undo { return p.undo }

// FileSync returns the service that publishes GitOps files, or nil if the database has no queue.
func (p *Plane) FileSync() *filesync.Publisher { return p.fileSync }

// LiveEdits returns the service that publishes single edits, or nil if the database has no queue.
func (p *Plane) LiveEdits() *liveedit.Publisher { return p.liveEdits }

// Authority returns the services for serials, DNSSEC and TSIG keys, or nil if the database has none.
func (p *Plane) Authority() *authority.Services { return p.authority }

// Delegations returns the observer of delegations. It is nil if Authority is.
func (p *Plane) Delegations() *delegation.Observer { return p.observer }

// Importer returns the service that imports zone files.
func (p *Plane) Importer() *edit.Importer { return p.importer }

// RecordChecker returns the service that predicts the problems of record edits.
func (p *Plane) RecordChecker() *edit.RecordChecker { return p.checker }

// Sites returns the service that sets up sites.
func (p *Plane) Sites() *edit.Sites { return p.sites }

// Names returns the service that verifies and transfers zones, or nil if the database has none.
func (p *Plane) Names() *edit.Names { return p.names }

// Consents returns the consents to child zones, or nil if the database stores none.
func (p *Plane) Consents() consent.Store { return p.consents }

// RequestKeys returns the idempotency keys of creations, or nil if the database stores none.
func (p *Plane) RequestKeys() idempotency.Store { return p.keys }

// Archive returns the keeper of lost and damaged versions, or nil if the database has none.
func (p *Plane) Archive() *archive.Keeper { return p.archive }

// Surveyor returns the service that lists the open problems of all zones and nodes.
func (p *Plane) Surveyor() *alert.Surveyor { return p.surveyor }

// Versions returns the reader of stored versions.
func (p *Plane) Versions() *live.Versions { return p.live.Versions }

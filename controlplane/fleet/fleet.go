// Package fleet is the control plane's side of the nodes. It serves their polls, records their
// reports, and delivers purges and certificates.
package fleet

import (
	"log/slog"
	"net/netip"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/managed"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// Config holds what this package needs.
type Config struct {
	Store           Store
	Index           PurgeIndex
	Certificates    CertificateStore
	Problems        ProblemStore
	Events          EventStore
	CountHistory    CountHistory
	Grants          GrantStore
	TrafficHistory  TrafficHistoryStore
	Cohort          model.Cohort
	Members         MemberStore
	Unknown         UnknownStore
	Reports         *Reports
	Clock           *model.Clock
	Log             *slog.Logger
	Counters        *model.Counters
	AllowedOrigins  []netip.Prefix
	SecretRecipient string
	ACMEDirectory   string
	BuiltInNode     string // the name of the node in this process, if any
}

// Services holds the parts of this package.
type Services struct {
	Reports      *Reports
	Presence     *Presence
	Nodes        *Nodes
	Unknown      *UnknownNodes
	Diagnosis    *Diagnosis
	Delivery     *Delivery
	PurgeLog     *PurgeLog
	Purges       *Purges
	Pools        *Pools
	Certificates *Certificates
	Problems     *Problems
	Traffic      *Traffic
	Events       *Events
	Grants       *Grants
}

// New connects the parts of this package. It does not access the store.
func New(c Config, a access.Services, l live.Services, zones *edit.Zones) Services {
	s := Services{Reports: c.Reports}
	s.Presence = &Presence{
		store: c.Store, membership: &membership{cohort: c.Cohort, store: c.Members}, clock: c.Clock, state: l.State, reports: c.Reports,
	}
	s.Nodes = &Nodes{
		store: c.Store, cohort: c.Cohort, clock: c.Clock, log: c.Log, audit: a.Audit, auth: a.Auth,
		keys: l.Keys, state: l.State, reports: c.Reports, presence: s.Presence,
		builtIn: c.BuiltInNode, allowedOrigins: c.AllowedOrigins, secretRecipient: c.SecretRecipient, removalLookup: make(chan struct{}, 1),
	}
	s.Unknown = &UnknownNodes{store: c.Unknown, nodes: s.Nodes, written: map[string]time.Time{}}
	s.PurgeLog = &PurgeLog{store: c.Store, clock: c.Clock, count: c.Counters, keys: l.Keys, state: l.State}
	s.Delivery = &Delivery{
		store: c.Store, clock: c.Clock, log: c.Log, count: c.Counters, audit: a.Audit,
		keys: l.Keys, state: l.State, waiters: l.Waiters, reports: c.Reports, purgeLog: s.PurgeLog,
	}
	s.Purges = &Purges{
		store: c.Store, index: c.Index, clock: c.Clock, log: c.Log, count: c.Counters, audit: a.Audit, resolver: a.Resolver,
		state: l.State, versions: l.Versions, presence: s.Presence,
	}
	s.Pools = &Pools{
		resolver: a.Resolver, state: l.State, versions: l.Versions,
		saved: edit.ObjectsOf(zones, kinds.Pool), presence: s.Presence,
	}
	s.Certificates = &Certificates{
		store: c.Store, clock: c.Clock, audit: a.Audit, resolver: a.Resolver, state: l.State, versions: l.Versions,
		presence: s.Presence, hosts: c.Certificates, feed: managed.NewFeed(c.Certificates, l.Keys.Signing, c.Clock.Now),
		target: certstate.Target{Directory: c.ACMEDirectory, Recipient: c.SecretRecipient},
	}
	s.Problems = &Problems{
		store: c.Store, reports: c.Problems, clock: c.Clock, resolver: a.Resolver, state: l.State, versions: l.Versions,
		presence: s.Presence, sources: []ProblemSource{s.Certificates.problems, s.Certificates.expiringUploads},
	}
	s.Traffic = &Traffic{
		store: c.Store, clock: c.Clock, log: c.Log, resolver: a.Resolver,
		history: c.TrafficHistory, writer: model.NewID(),
	}
	s.Grants = &Grants{store: c.Grants, audit: a.Audit, workspaces: a.Workspaces, nodes: s.Nodes}
	s.Grants.live = liveZones{store: c.Store, state: l.State, versions: l.Versions}
	s.Events = newEvents(c, a.Resolver, zones)
	s.Diagnosis = &Diagnosis{nodes: s.Nodes, problems: s.Problems, clock: c.Clock, acmeDirectory: c.ACMEDirectory}
	return s
}

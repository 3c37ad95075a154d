package edgehost

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/protocol/managed"
	"github.com/guardyn-edge/guardyn/protocol/origingrant"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/zone"
)

// maxDownloadWait limits how long a starting node stays unready while it downloads certificates.
// Without a limit, missing certificates would keep its other hosts out of service too.
const maxDownloadWait = 5 * time.Minute

// managedState connects the follower of managed state to the data plane. It implements managed.Sink.
type managedState struct {
	*managed.Follower
	e      *Edge
	state  edge.Managed
	grants originGrants
	dns    *dnsState
	expiry managedExpiry
	booted bool         // the stored snapshot and records have been loaded
	hosts  atomic.Int64 // managed hosts in the live view
	// sharing counts the zones of the live view for which sharesResources is true.
	sharing atomic.Int64
	// neededSince is when the node began waiting for the certificates of its first snapshot.
	// Missing certificates keep the node unready for at most maxDownloadWait from then. The pointer
	// is nil if that snapshot had no managed hosts.
	neededSince atomic.Pointer[time.Time]
	// examined is true once the fields above describe a view. They are set after it has gone live.
	examined atomic.Bool
}

func (e *Edge) newManagedState() *managedState {
	m := &managedState{e: e, dns: newDNSState(e)}
	m.grants = originGrants{Gate: origingrant.NewGate(m.state.Owners()), e: e}
	m.Follower = managed.NewFollower(managed.FollowerConfig{
		Fetch: e.source.PollManaged, OnCurrent: m.current, Sink: m, Keys: e.cfg.PublicKeys, Dir: e.state,
		Interval: e.cfg.Interval, Wait: e.cfg.Wait, Logger: e.cfg.Logger,
	})
	return m
}

func (m *managedState) Activation() seal.Activation { return m.e.agent.Activation() }

// boot loads the stored records. Call it after the agent has loaded the stored snapshot.
func (m *managedState) boot() {
	m.grants.boot()
	m.Boot()
	m.grants.applyRule()
	m.dns.boot()
	m.booted = true
}

// current is called when the node has every record of the control plane.
func (m *managedState) current() {
	m.grants.current()
	m.dns.current()
}

// firstCheckTimeout limits how long prepare delays a node's first snapshot.
const firstCheckTimeout = 3 * time.Second

// prepare finds out, before the first snapshot is served, whether the node must wait for grants or
// DNS keys. Otherwise a new node that lost its control plane right after that snapshot would refuse
// every private origin and DNS query.
func (m *managedState) prepare(ctx context.Context) {
	if !m.booted || m.e.live.Load() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, firstCheckTimeout)
	defer cancel()
	absent := m.Absent(ctx)
	switch {
	case !m.grants.Awaiting():
	case absent(managed.KindOriginGrants):
		m.grants.current()
	default:
		m.grants.mark()
	}
	if !absent(managed.KindZoneDNS) {
		m.dns.await()
	}
}

// sharesResources reports whether z, which may be nil, proxies requests, checks origins or has
// aliases. The control plane publishes the owners of such zones.
func sharesResources(z *edge.Zone) bool {
	if z == nil {
		return false
	}
	return z.Pools != nil || z.Rules != nil || len(z.Records.Aliases()) > 0 ||
		slices.ContainsFunc(z.Config.Records, func(r zone.Record) bool { return r.Proxied })
}

func (m *managedState) Put(k managed.Key, value map[string]string) error {
	switch k.Kind {
	case managed.KindCertificate:
		pair := zone.TLSHost{Certificate: value[managed.FieldChain], SealedKey: value[managed.FieldSealedKey]}
		defer m.expiry.forget()
		return m.state.SetCertificate(k.Zone, k.Name, pair, m.e.cfg.SecretIdentities)
	case managed.KindChallenge:
		m.state.SetChallenge(k.Zone, k.Name, value[managed.FieldType], value[managed.FieldKeyAuthorization])
	case managed.KindOwner:
		m.state.Owners().Set(k.Zone, value[managed.FieldWorkspace])
		m.e.checks.SetWorkspace(k.Zone, value[managed.FieldWorkspace])
		m.grants.OwnerChanged(k.Zone)
	case managed.KindOriginGrants:
		m.grants.put(value)
	case managed.KindInheritedGrant:
		origingrant.LoadInherited(m.grants.Gate, k.Zone, value)
	case managed.KindDirectoryRule:
		m.grants.needsGrant = value[managed.FieldNeedsGrant] == "true"
	case managed.KindRangeRule:
		m.grants.confine(k.Name, value[managed.FieldNeedsGrant] == "true")
	case managed.KindZoneDNS, managed.KindFleetDNS:
		return m.dns.put(k, value)
	}
	return nil
}

func (m *managedState) Installed(k managed.Key, signed string) { m.dns.installed(k, signed) }

func (m *managedState) ServesChallenge(k managed.Key) bool {
	_, challenged := m.e.live.Load().ManagedHost(k.Zone, k.Name)
	return challenged
}

// swapped wakes the follower if a zone with managed hosts has changed, or after the first snapshot.
// before may be nil.
func (m *managedState) swapped(before, after *edge.View) {
	var removed, added int
	after.Changed(before, func(was, is *edge.Zone) {
		if sharesResources(is) {
			m.sharing.Add(1)
		}
		if sharesResources(was) {
			m.sharing.Add(-1)
		}
		m.expiry.swapped(was, is)
		if was != nil {
			removed += was.TLS.ManagedHosts()
		}
		if is != nil {
			added += is.TLS.ManagedHosts()
		}
	})
	m.hosts.Add(int64(added - removed))
	first := before == nil
	if first && added > 0 {
		m.neededSince.Store(new(m.e.cfg.Now()))
	}
	m.examined.Store(true)
	if first || removed+added > 0 {
		m.Wake()
	}
}

// downloading reports whether a new node is still fetching the certificates of its first snapshot.
func (m *managedState) downloading() bool {
	since := m.neededSince.Load()
	return since != nil && !m.Status().Settled && m.e.cfg.Now().Sub(*since) < maxDownloadWait
}

// awaitsGrants reports whether the node proxies, but must still refuse every private origin.
func (m *managedState) awaitsGrants() bool { return m.sharing.Load() > 0 && m.grants.Awaiting() }

var (
	descManagedReceived = desc("managed_records_total", "Records of managed state received, such as certificates and challenges.")
	descManagedFailures = desc("managed_failures", "Consecutive failures to fetch, verify or store managed certificates.")
	descManagedUnusable = desc("managed_unusable", "Managed hosts whose newest certificate the node could not load.")
	descManagedEnd      = desc("managed_certificate_expires_seconds", "Earliest expiry of a certificate that the node serves for a managed host, as a Unix time; absent if there is none.")
	descManagedEnding   = desc("managed_certificates", "Managed hosts by the state of the served certificate: expired, "+
		"or expiring (in the last sixth of its lifetime, and within 15 days of its end).", "state")
	descSignaturesEnd = desc("transfer_signatures_expire_seconds", "Earliest expiry of the signatures in a zone transfer, as a Unix time; +Inf if no signed zone is transferred.")
)

func (m *managedState) collect(gauge func(*prometheus.Desc, float64, ...string), count func(*prometheus.Desc, uint64, ...string)) {
	s, unusable := m.Status(), 0.0
	for _, k := range s.Unusable {
		if declared, _ := m.e.live.Load().ManagedHost(k.Zone, k.Name); declared {
			unusable++
		}
	}
	count(descManagedReceived, s.Received)
	gauge(descManagedFailures, float64(s.Failures))
	gauge(descManagedUnusable, unusable)
	served := m.expiry.survey(time.Now())
	gauge(descManagedEnding, float64(served.expiring), "expiring")
	gauge(descManagedEnding, float64(len(served.expired)), "expired")
	if !served.first.IsZero() {
		gauge(descManagedEnd, float64(served.first.Unix()))
	}
	gauge(descSignaturesEnd, m.dns.signaturesEnd())
}

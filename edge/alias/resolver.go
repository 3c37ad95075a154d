// Package alias resolves the external targets of flattened aliases in the background. It keeps each
// target's last good answer across failures and restarts.
package alias

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/internal/sys/durable"
	"github.com/guardyn-edge/guardyn/protocol/fair"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	// maxTargets limits the targets of a node.
	maxTargets = 50_000
	// maxLookups limits the concurrent lookups of new, working and failing targets separately, so
	// that failing ones cannot delay the others.
	maxLookups = 32
	// maxPrepareTime limits how long new targets delay a snapshot.
	maxPrepareTime = 3 * time.Second
	// maxUnusedAge is how long an unused target keeps its answer, for a revert or rollback.
	maxUnusedAge = 48 * time.Hour
	// briefFailure is how long a target can fail without a report, if it has an answer.
	briefFailure = 10 * time.Second
	// scanInterval is the time between searches for targets that are due.
	scanInterval = 500 * time.Millisecond
)

// Config configures a Resolver.
type Config struct {
	// Servers are recursive resolvers. If empty, those in /etc/resolv.conf are used.
	Servers []netip.AddrPort
	// Allowed lists the private ranges that answers may contain.
	Allowed []netip.Prefix
	Dir     *durable.Dir
	Logger  *slog.Logger
	// Owners, if not nil, lets workspaces share the targets and lookups.
	Owners *fair.Owners
}

// Name is an external target, in lower-case wire format, and a zone that uses it.
type Name struct {
	Wire string
	Zone zone.ID
}

// Resolver implements edge.ExternalTargets. Its methods take names in lower-case wire format, and
// are safe for concurrent use.
type Resolver struct {
	config   Config
	query    func(ctx context.Context, name string, qtype uint16) (response, error)
	capacity int
	// targets is replaced, never modified, so that DNS queries need no lock.
	targets  atomic.Pointer[map[string]*target]
	newSlots chan struct{} // semaphore for Prepare
	unsaved  chan struct{} // signals that addresses have changed

	mu    sync.Mutex
	live  []*target
	used  chan struct{} // closed by the next call of Use
	stats Stats
}

// Stats holds the counters of a Resolver.
type Stats struct {
	Succeeded, Failed uint64 // lookups
	Targets, Failing  int    // of the live view
}

// New returns a Resolver with the answers that are stored in c.Dir.
func New(c Config) *Resolver {
	r := &Resolver{
		config: c, query: (&client{servers: c.Servers, resolvConf: systemResolvConf}).query, capacity: maxTargets,
		newSlots: make(chan struct{}, maxLookups), unsaved: make(chan struct{}, 1), used: make(chan struct{}),
	}
	targets, err := r.load()
	if err != nil {
		c.Logger.Warn("cannot load the stored alias answers; resolving all targets again", "file", fileName, "error", err)
	}
	r.targets.Store(&targets)
	return r
}

// Addresses implements edge.ExternalTargets.
func (r *Resolver) Addresses(name []byte, rrtype uint16) (set rrset.Set, ttl uint32, ok bool) {
	if t := (*r.targets.Load())[string(name)]; t != nil {
		if a := t.answers[slices.Index(addressTypes[:], rrtype)].Load(); a != nil {
			return a.set, a.ttl(), true
		}
	}
	return rrset.Set{}, 0, false
}

// Prepare resolves the new targets of a view that may go live. It waits for at most maxPrepareTime,
// or half of the time that ctx has left.
func (r *Resolver) Prepare(ctx context.Context, names []Name) {
	r.mu.Lock()
	targets, _ := r.admit(names)
	targets = slices.DeleteFunc(targets, func(t *target) bool { return t.live || t.answered() })
	r.inTurns(targets)
	r.mu.Unlock()
	wait := maxPrepareTime
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	var lookups sync.WaitGroup
	r.startLookups(ctx, targets, r.newSlots, &lookups, nil)
	lookups.Wait()
}

// Use sets the targets of the live view. Run refreshes only these.
func (r *Resolver) Use(names []Name) {
	r.mu.Lock()
	defer r.mu.Unlock()
	targets, refused := r.admit(names)
	now := time.Now()
	for _, t := range r.live {
		t.live, t.lastUsed = false, now
	}
	if refused > 0 { // the previous view's targets may now make room
		targets, refused = r.admit(names)
	}
	if refused > 0 {
		r.config.Logger.Error("too many external alias targets; the newest ones of the workspaces with the most get SERVFAIL", "limit", r.capacity, "excess", refused)
	}
	for _, t := range targets {
		t.live = true
	}
	r.live = targets
	close(r.used)
	r.used = make(chan struct{})
}

// withinCapacity returns the distinct names that fit, and the number of others. Workspaces take turns,
// and each starts with the targets that it already has. The caller holds r.mu.
func (r *Resolver) withinCapacity(names []Name) (fitting []Name, excess int) {
	if len(names) > r.capacity {
		all := *r.targets.Load()
		var known, others []Name
		for _, name := range names {
			if all[name.Wire] != nil {
				known = append(known, name)
			} else {
				others = append(others, name)
			}
		}
		names = append(known, others...)
		fair.Interleave(names, func(n Name) fair.Owner { return r.owner(n.Zone) })
	}
	seen := make(map[string]bool, len(names))
	for _, name := range names {
		if !seen[name.Wire] {
			seen[name.Wire], fitting = true, append(fitting, name)
		}
	}
	n := min(len(fitting), r.capacity)
	return fitting[:n], len(fitting) - n
}

// owner returns one value for all zones unless the node has several workspaces.
func (r *Resolver) owner(id zone.ID) fair.Owner {
	if o := r.config.Owners.Of(id); o.Contested() {
		return o
	}
	return fair.Owner{}
}

// inTurns orders targets so that workspaces take turns, each with its most overdue target. The
// caller holds r.mu.
func (r *Resolver) inTurns(targets []*target) {
	slices.SortStableFunc(targets, func(a, b *target) int { return a.due.Compare(b.due) })
	fair.Interleave(targets, func(t *target) fair.Owner { return r.owner(t.zone) })
}

// admit returns the targets of names, adding those that are new. It evicts unused targets that are
// old or in the way, and counts the names for which there is no room. The caller holds r.mu.
func (r *Resolver) admit(names []Name) (targets []*target, refused int) {
	all, now := *r.targets.Load(), time.Now()
	names, refused = r.withinCapacity(names)
	wanted := make(map[string]bool, len(names))
	var added []Name
	var unused []string
	for _, name := range names {
		wanted[name.Wire] = true
		if t := all[name.Wire]; t == nil {
			added = append(added, name)
		} else {
			t.lastUsed, t.zone, targets = now, name.Zone, append(targets, t)
		}
	}
	for name, t := range all {
		if !t.live && !wanted[name] {
			unused = append(unused, name)
		}
	}
	slices.SortFunc(unused, func(a, b string) int { return all[a].lastUsed.Compare(all[b].lastUsed) })
	evict := min(max(len(all)+len(added)-r.capacity, 0), len(unused))
	for evict < len(unused) && now.Sub(all[unused[evict]].lastUsed) > maxUnusedAge {
		evict++
	}
	if evict+len(added) == 0 {
		return targets, refused
	}
	next := maps.Clone(all)
	for _, name := range unused[:evict] {
		delete(next, name)
		r.markUnsaved()
	}
	for _, name := range added {
		text, _, err := dns.UnpackDomainName([]byte(name.Wire), 0)
		if err != nil || len(next) >= r.capacity {
			refused++
			continue
		}
		next[name.Wire] = &target{name: text, zone: name.Zone, lastUsed: now}
		targets = append(targets, next[name.Wire])
	}
	r.targets.Store(&next)
	return targets, refused
}

// Run refreshes the live targets and stores their answers until ctx is done.
func (r *Resolver) Run(ctx context.Context) {
	var refreshing sync.WaitGroup
	refreshing.Go(func() { r.refresh(ctx, false) })
	refreshing.Go(func() { r.refresh(ctx, true) })
	r.saveChanges(ctx)
	refreshing.Wait()
	if len(r.unsaved) > 0 {
		r.save()
	}
}

// refresh looks up either the failing or the other live targets whenever they are due.
func (r *Resolver) refresh(ctx context.Context, failing bool) {
	slots := make(chan struct{}, maxLookups)
	var lookups sync.WaitGroup
	defer lookups.Wait()
	for {
		var due []*target
		var scan <-chan time.Time
		r.mu.Lock()
		now, used := time.Now(), r.used
		for _, t := range r.live {
			if !t.busy && (t.retry > 0) == failing && !t.due.After(now) {
				due = append(due, t)
			}
		}
		if r.inTurns(due); len(r.live) > 0 {
			scan = time.After(scanInterval)
		}
		r.mu.Unlock()
		if !r.startLookups(ctx, due, slots, &lookups, scan) && ctx.Err() == nil {
			continue // a backlog must not delay the targets that have become due since
		}
		select {
		case <-ctx.Done():
			return
		case <-used:
		case <-scan:
		}
	}
}

// startLookups resolves each target in a goroutine of group as soon as a slot is free. It returns
// false if it stops early, because ctx is done or until fires.
func (r *Resolver) startLookups(ctx context.Context, targets []*target, slots chan struct{}, group *sync.WaitGroup, until <-chan time.Time) bool {
	for _, t := range targets {
		select {
		case <-ctx.Done():
			return false
		case <-until:
			return false
		case slots <- struct{}{}:
		}
		r.mu.Lock()
		t.busy = true
		r.mu.Unlock()
		group.Go(func() {
			defer func() { <-slots }()
			r.resolve(ctx, t)
		})
	}
	return true
}

func (r *Resolver) resolve(ctx context.Context, t *target) {
	answers, err := r.lookUp(ctx, t.name)
	r.mu.Lock()
	defer r.mu.Unlock()
	if t.busy = false; ctx.Err() != nil && answers == [2]*answer{} {
		return // interrupted, which is not the target's fault
	}
	if t.update(answers, err) {
		r.markUnsaved()
	}
	if err != nil {
		r.stats.Failed++
	} else {
		r.stats.Succeeded++
	}
}

// Failure explains why a target does not resolve.
type Failure struct {
	Cause  string // for tenants
	Detail string // can name the resolver and private addresses
	Since  time.Time
}

// Failures returns the live targets whose lookups fail, by name. It omits one that still has an
// answer until the failure has lasted for briefFailure.
func (r *Resolver) Failures() map[string]Failure {
	r.mu.Lock()
	defer r.mu.Unlock()
	failures := map[string]Failure{}
	for _, t := range r.live {
		if t.retry > 0 && (!t.answered() || time.Since(t.failure.Since) >= briefFailure) {
			name, _ := rrset.AppendWire(nil, strings.TrimSuffix(t.name, "."))
			failures[string(name)] = t.failure
		}
	}
	return failures
}

// Stats returns the current counters.
func (r *Resolver) Stats() Stats {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.stats
	s.Targets = len(r.live)
	for _, t := range r.live {
		if t.retry > 0 {
			s.Failing++
		}
	}
	return s
}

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
	"github.com/guardyn-edge/guardyn/internal/durable"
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
func (r *Resolver) Prepare(ctx context.Context, names []string) {
	r.mu.Lock()
	targets, _ := r.admit(names)
	targets = slices.DeleteFunc(targets, func(t *target) bool { return t.live || t.answered() })
	r.mu.Unlock()
	wait := maxPrepareTime
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	var lookups sync.WaitGroup
	r.startLookups(ctx, targets, r.newSlots, &lookups)
	lookups.Wait()
}

// Use sets the targets of the live view. Run refreshes only these.
func (r *Resolver) Use(names []string) {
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
		r.config.Logger.Error("too many external alias targets; aliases of the newest ones get SERVFAIL", "limit", r.capacity, "excess", refused)
	}
	for _, t := range targets {
		t.live = true
	}
	r.live = targets
	close(r.used)
	r.used = make(chan struct{})
}

// admit returns the targets of names, adding those that are new. It evicts unused targets that are
// old or in the way, and counts the names for which there is no room. The caller holds r.mu.
func (r *Resolver) admit(names []string) (targets []*target, refused int) {
	all, now := *r.targets.Load(), time.Now()
	wanted := make(map[string]bool, len(names))
	var added, unused []string
	for _, name := range names {
		if wanted[name] {
			continue
		}
		if wanted[name] = true; all[name] == nil {
			added = append(added, name)
		} else {
			all[name].lastUsed, targets = now, append(targets, all[name])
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
		return targets, 0
	}
	next := maps.Clone(all)
	for _, name := range unused[:evict] {
		delete(next, name)
		r.markUnsaved()
	}
	for _, name := range added {
		text, _, err := dns.UnpackDomainName([]byte(name), 0)
		if err != nil || len(next) >= r.capacity {
			refused++
			continue
		}
		next[name] = &target{name: text, lastUsed: now}
		targets = append(targets, next[name])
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
				t.busy, due = true, append(due, t)
			}
		}
		if len(r.live) > 0 {
			scan = time.After(scanInterval)
		}
		r.mu.Unlock()
		r.startLookups(ctx, due, slots, &lookups)
		select {
		case <-ctx.Done():
			return
		case <-used:
		case <-scan:
		}
	}
}

// startLookups resolves each target in a goroutine of group as soon as a slot is free.
func (r *Resolver) startLookups(ctx context.Context, targets []*target, slots chan struct{}, group *sync.WaitGroup) {
	for _, t := range targets {
		select {
		case <-ctx.Done():
			return
		case slots <- struct{}{}:
		}
		group.Go(func() {
			defer func() { <-slots }()
			r.resolve(ctx, t)
		})
	}
}

func (r *Resolver) resolve(ctx context.Context, t *target) {
	answers, err := r.lookUp(ctx, t.name)
	if ctx.Err() != nil && answers == [2]*answer{} {
		return // interrupted, which is not the target's fault
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if t.busy = false; t.update(answers, err) {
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

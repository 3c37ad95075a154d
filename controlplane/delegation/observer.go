// Package delegation observes zones from outside, as a resolver would. It reads a zone's NS set from
// a server of the parent zone, and queries every server in that set and in the zone's own. Plans,
// DNSSEC phases, the issuer, runtime problems and gdn doctor all use its observations.
package delegation

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	// checkInterval separates the scheduled checks of a zone. A zone that is partly delegated or has a
	// recent fault is usually about to change, so it gets recheckInterval.
	checkInterval   = time.Hour
	recheckInterval = 5 * time.Minute
	maxAge          = zonedns.MaxCheckAge
	// freshFor is how long a check satisfies a user's request for a new one.
	freshFor = 5 * time.Second
	// scheduledRate limits the scheduled checks that start each second.
	scheduledRate = 4
	// sweepPause separates the searches for zones that are due.
	sweepPause = 30 * time.Second
	sweepPage  = 32
)

// Store holds the last check of each zone.
type Store interface {
	// Get returns the checks of those zones that have one.
	Get(ctx context.Context, ids []zone.ID) (map[zone.ID]zonedns.Delegation, error)
	// Put stores a check unless a later one is stored. It ignores a deleted zone.
	Put(ctx context.Context, id zone.ID, d zonedns.Delegation, due time.Time) error
	// Due lists zones that are due or were never checked, by ID. It sets ID, Name and Workspace.
	Due(ctx context.Context, now time.Time, after zone.ID, limit int) ([]model.ZoneRow, error)

	// Faulty returns the zones of a workspace, or of all if it is empty, whose checks have faults.
	Faulty(ctx context.Context, workspace string) ([]Checked, error)
	// Accept is like Put, and also appends to the audit log.
	Accept(ctx context.Context, id zone.ID, d zonedns.Delegation, due time.Time, a model.AuditEntry) error
	// Dependents returns, by name, the name servers at or below any of the domains that have led to a
	// node or secondary of some zone.
	Dependents(ctx context.Context, domains []zone.Name) (map[string]Dependents, error)
	// Expedite makes some zones due, and those that depend on some name servers.
	Expedite(ctx context.Context, ids []zone.ID, nameServers []string) error
}

// Checked is a zone with its last check.
type Checked struct {
	ID   zone.ID
	Name zone.Name
	zonedns.Delegation
}

// Dependents describes the zones that are delegated to a name server.
type Dependents struct {
	Zones   int
	Example zone.ID
}

// Directory finds the zones of a workspace.
type Directory interface {
	ZoneByName(ctx context.Context, workspace string, name zone.Name) (model.ZoneRow, error)
}

// Owners finds the workspaces of zones.
type Owners interface {
	ZoneOwners(ctx context.Context, ids []zone.ID) (map[zone.ID]string, error)
}

// Config holds what an Observer needs.
type Config struct {
	Store     Store
	Directory Directory
	Owners    Owners
	// NameServers returns the cluster setting name_servers.
	NameServers func(context.Context) ([]string, error)
	Platform    Platform
	Internet    Internet
	// Allowed lists the private ranges in which name servers may be queried.
	Allowed []netip.Prefix
	Now     func() time.Time
	Log     *slog.Logger
}

// Observer checks the delegations of published zones. Its callers must check permissions.
type Observer struct {
	cfg         Config
	budget      budget
	slowTargets slowNames
	// fleet is the last result of Platform.Fleet.
	fleet atomic.Pointer[datedFleet]

	// Only Run uses the remaining fields. seen is the version that followChanges last compared.
	seen     *snapshot.Snapshot
	rechecks []recheck
}

type datedFleet struct {
	Fleet
	at time.Time
}

// New returns an Observer. It does not access the store.
func New(cfg Config) *Observer { return &Observer{cfg: cfg} }

// LookupDS returns the DS set of a zone, and how long resolvers may cache it, in seconds.
func (o *Observer) LookupDS(ctx context.Context, apex zone.Name) ([]zonedns.DS, uint32, error) {
	return o.cfg.Internet.lookupDS(ctx, apex)
}

// Last returns the stored check of each zone, or why there is no recent one. It sends no query.
func (o *Observer) Last(ctx context.Context, ids []zone.ID) (map[zone.ID]zonedns.Delegation, error) {
	checks, err := o.cfg.Store.Get(ctx, ids)
	if err != nil {
		return nil, err
	}
	why, err := o.whyIdle(ctx)
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		at := checks[id].At
		switch {
		case o.cfg.Now().Sub(at) <= maxAge:
		case at.IsZero() || why != "":
			checks[id] = zonedns.Delegation{Error: why}
		default:
			checks[id] = zonedns.Delegation{Error: "the last check is more than a day old"}
		}
	}
	return checks, nil
}

// Refresh is like Check, for a user's request. It reuses a check of the last few seconds.
func (o *Observer) Refresh(ctx context.Context, z model.ZoneRow) (zonedns.Delegation, error) {
	d, err := o.check(ctx, z, freshFor)
	if errors.Is(err, errLimited) {
		return zonedns.Delegation{Error: err.Error()}, nil
	}
	return d, err
}

// Check observes a zone's delegation and stores the result. If the zone or its workspace has reached
// its limit, Check returns the previous result. A failed query is part of the result, not an error.
func (o *Observer) Check(ctx context.Context, z model.ZoneRow) (zonedns.Delegation, error) {
	d, err := o.check(ctx, z, 0)
	if errors.Is(err, errLimited) {
		return d, nil
	}
	return d, err
}

var errLimited = errors.New("the limit on checks of delegations is reached; try again in a few seconds")

// check returns the stored result with errLimited, or without an error if it is younger than reuse.
func (o *Observer) check(ctx context.Context, z model.ZoneRow, reuse time.Duration) (zonedns.Delegation, error) {
	release, err := o.budget.lock(ctx, z.ID)
	if err != nil {
		return zonedns.Delegation{}, err
	}
	defer release()
	before, err := o.stored(ctx, z.ID)
	if err != nil {
		return zonedns.Delegation{}, err
	}
	began := o.cfg.Now()
	if age := began.Sub(before.At); age >= 0 && age < max(reuse, minPause) {
		return before, nil
	}
	want, err := o.cfg.Platform.Expect(ctx, z)
	if err != nil {
		return before, err
	}
	if want == nil {
		return zonedns.Delegation{At: began, Error: "the zone is not published"}, nil
	}
	fleet, err := o.readFleet(ctx)
	if err != nil {
		return before, err
	}
	if !o.budget.spend(z.Workspace) {
		return before, errLimited
	}
	s := survey{Internet: o.cfg.Internet, zone: z, want: *want, fleet: fleet, allowed: o.cfg.Allowed, before: before, began: began}
	s.run(ctx)
	newest := want.Serial
	if want.Transferred {
		// A secondary is recognised by its serial, which may have risen during the queries.
		if after, err := o.cfg.Platform.Expect(ctx, z); err == nil && after != nil {
			newest = after.Serial
		}
	}
	d := s.result(newest)
	d.Continue(before)
	findFaults(&d, before, want.Leaving)
	if err := o.cfg.Store.Put(ctx, z.ID, d, o.nextCheck(d)); err != nil {
		return d, err
	}
	o.logFaults(z, before, d)
	return d, nil
}

func (o *Observer) stored(ctx context.Context, id zone.ID) (zonedns.Delegation, error) {
	checks, err := o.cfg.Store.Get(ctx, []zone.ID{id})
	return checks[id], err
}

func (o *Observer) nextCheck(d zonedns.Delegation) time.Time {
	now := o.cfg.Now()
	recentFault := slices.ContainsFunc(d.Faults, func(f zonedns.Fault) bool { return now.Sub(f.Since) < maxAge })
	outOfSight := d.State() == zonedns.NotChecked && wasServed(d) && d.Faults == nil
	if d.State() == zonedns.PartlyDelegated || d.StaleDS || recentFault || outOfSight {
		return now.Add(recheckInterval)
	}
	return now.Add(checkInterval)
}

func (o *Observer) readFleet(ctx context.Context) (Fleet, error) {
	if f := o.fleet.Load(); f != nil && time.Since(f.at) < freshFor {
		return f.Fleet, nil
	}
	f, err := o.cfg.Platform.Fleet(ctx)
	// An empty fleet is about to change when a server starts.
	if err == nil && f.ServesDNS {
		o.fleet.Store(&datedFleet{f, time.Now()})
	}
	return f, err
}

// whyIdle returns the reason to schedule no checks, or "". A server without DNS, or one for local
// use, thus sends no queries about its zones unless a user asks.
func (o *Observer) whyIdle(ctx context.Context) (string, error) {
	if o.cfg.Internet.Resolve == nil {
		return errNoResolver.Error(), nil
	}
	f, err := o.readFleet(ctx)
	switch {
	case err != nil:
		return "", err
	case !f.ServesDNS:
		return "no connected node serves DNS", nil
	case !f.Exposed && !o.cfg.Internet.Chosen:
		return "the nodes serve DNS only on loopback", nil
	}
	return "", nil
}

// Run checks the zones that are due until ctx is done. Control planes share the work through the store.
func (o *Observer) Run(ctx context.Context) {
	_, _ = o.prepare(ctx) // notes the live version; a sweep reports a failure that lasts
	for failing := false; wait.Sleep(ctx, sweepPause); {
		err := o.sweep(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			o.cfg.Log.Warn("cannot check the delegations of zones; retrying", "error", err)
		}
		failing = err != nil
	}
}

// prepare makes the zones due that a publication may have affected. It returns false if no checks
// are to be scheduled.
func (o *Observer) prepare(ctx context.Context) (bool, error) {
	why, err := o.whyIdle(ctx)
	if err != nil {
		return false, err
	}
	if why != "" {
		o.seen = nil
		return false, nil
	}
	return true, o.followChanges(ctx)
}

// sweep visits the zones in the order of their random IDs, which favours no workspace.
func (o *Observer) sweep(ctx context.Context) error {
	if active, err := o.prepare(ctx); err != nil || !active {
		return err
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var running sync.WaitGroup
	err := o.eachDue(ctx, func(z model.ZoneRow) {
		// Slow servers delay no other zone. The rate and checkTimeout bound the goroutines.
		running.Go(func() {
			// Another control plane or a DNSSEC phase may just have checked the zone.
			if _, err := o.check(ctx, z, time.Minute); err != nil && !errors.Is(err, errLimited) {
				fail(err)
			}
		})
		wait.Sleep(ctx, time.Second/scheduledRate)
	})
	running.Wait()
	fail(err)
	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) {
		return cause
	}
	return nil
}

// eachDue calls visit for each published zone that is due.
func (o *Observer) eachDue(ctx context.Context, visit func(model.ZoneRow)) error {
	for after := zone.ID(""); ; {
		page, err := o.cfg.Store.Due(ctx, o.cfg.Now(), after, sweepPage)
		if err != nil {
			return err
		}
		for _, z := range page {
			published, err := o.cfg.Platform.Published(ctx, z.ID)
			if err != nil {
				return err
			}
			if published {
				visit(z)
			}
			after = z.ID
		}
		if len(page) < sweepPage {
			return nil
		}
	}
}

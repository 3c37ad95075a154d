// Package health runs active health checks against the origins in the live configuration.
package health

import (
	"cmp"
	"container/heap"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/originaddr"
	"github.com/guardyn-edge/guardyn/edge/pool"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/protocol/origingrant"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	// DefaultWorkers is the default number of concurrent checks that workspaces share. Further checks
	// are delayed, not dropped.
	DefaultWorkers = 256

	// firstWithin is the maximum delay before a new or reconfigured origin is checked. A shorter
	// check interval takes precedence.
	firstWithin = time.Second
	// jitter is the fraction by which intervals vary, so that nodes do not all probe at once.
	jitter = 0.1
)

// Config configures a Checker. Only Client is required.
type Config struct {
	Client *Client
	// Monitor, if not nil, is notified when a zone's pools are replaced.
	Monitor *pool.Monitor
	// Workers is the number of concurrent checks that workspaces share. The default is
	// DefaultWorkers. A workspace with no running check may start one when all workers are busy,
	// up to a total of four times Workers.
	Workers int
	// Logger receives changes in origin health. If nil, nothing is logged.
	Logger *slog.Logger
}

// Checker probes the origins of pools that have a health check and updates their health. Unchanged
// origins keep their state across configuration changes. It is safe for concurrent use.
type Checker struct {
	config Config
	// check runs a single probe.
	check func(ctx context.Context, s *subject) error
	wake  chan struct{} // signals a schedule change; capacity 1

	made, failed atomic.Uint64
	latency      pool.Histogram

	mu         sync.Mutex
	entries    map[pool.Key]*entry // checked origins in the live view
	due        schedule            // entries that are not yet due
	workspaces map[zone.ID]string
	groups     map[groupKey]*group
	waiting    []*group // groups with checks that are due
	running    []*entry
}

// subject is an origin and its health check settings.
type subject struct {
	origin *pool.Origin
	check  zone.HealthCheck // defaults applied
	zone   string           // apex
	host   string           // Host header for HTTP checks

	// These are for an origin that is given by name.
	turn    int             // the number of addresses checked so far
	results []addressResult // set by a check, in its own copy of the subject
}

// entry holds a subject's schedule and recent results. It is guarded by Checker.mu.
type entry struct {
	subject
	at     time.Time          // time of the next check
	place  int                // index in the schedule or the group's queue, or -1 while running
	group  *group             // nil until the check is due
	cancel context.CancelFunc // nil unless the check is running
	streak
	addresses map[*originaddr.Address]*addressHealth // of a named origin
}

// New returns a Checker with no origins. Call Swapped to supply them.
func New(c Config) *Checker {
	if c.Workers <= 0 {
		c.Workers = DefaultWorkers
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	h := &Checker{
		config: c, wake: make(chan struct{}, 1), entries: make(map[pool.Key]*entry),
		workspaces: make(map[zone.ID]string), groups: make(map[groupKey]*group),
	}
	h.check = func(ctx context.Context, s *subject) error {
		o := s.origin
		ctx = origingrant.ForZone(ctx, o.Zone)
		t := Target{Scheme: o.Scheme, Address: o.Address, Host: s.host, SNI: o.SNI, Transport: o.Transport}
		if names := originaddr.FromContext(ctx); names != nil && originaddr.IsName(o.Address) {
			return c.Client.checkAddresses(ctx, names, s, t)
		}
		return c.Client.Check(ctx, &s.check, t)
	}
	return h
}

// Counts holds a Checker's statistics.
type Counts struct {
	Made, Failed uint64
	Latency      pool.HistogramValues
	// Origins is the number of origins currently monitored.
	Origins int
}

// Counts returns the current statistics.
func (h *Checker) Counts() Counts {
	h.mu.Lock()
	n := len(h.entries)
	h.mu.Unlock()
	return Counts{Made: h.made.Load(), Failed: h.failed.Load(), Latency: h.latency.Values(), Origins: n}
}

// Run performs scheduled checks until ctx is done, then waits for running checks to finish.
func (h *Checker) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		if wait := h.dispatch(ctx, &running); wait >= 0 {
			timer.Reset(wait)
		} else {
			timer.Stop()
		}
		select {
		case <-ctx.Done():
			return
		case <-h.wake:
		case <-timer.C:
		}
	}
}

// dispatch starts the due checks that can have a slot. It returns the time until the next check is
// due, which is negative if the schedule is empty.
func (h *Checker) dispatch(ctx context.Context, running *sync.WaitGroup) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	due, wait := h.next()
	for ; due != nil; due, wait = h.next() {
		h.enqueue(due)
	}
	for {
		e, attempt := h.admit(ctx)
		if e == nil {
			return wait
		}
		s := e.subject
		running.Go(func() { h.run(attempt, e, &s) })
	}
}

// next removes and returns an entry that is due. Otherwise it returns nil and the time until the
// next check, which is negative if the schedule is empty. h.mu must be held.
func (h *Checker) next() (*entry, time.Duration) {
	if len(h.due) == 0 {
		return nil, -1
	}
	if wait := time.Until(h.due[0].at); wait > 0 {
		return nil, wait
	}
	return heap.Pop(&h.due).(*entry), 0
}

// run checks s and reschedules its entry e, unless ctx is cancelled first.
func (h *Checker) run(ctx context.Context, e *entry, s *subject) {
	begun := time.Now()
	interval, timeout := time.Duration(s.check.Interval), time.Duration(s.check.Timeout)
	one, cancel := context.WithTimeoutCause(ctx, timeout, errNoAnswer)
	err := h.check(one, s)
	if err != nil && context.Cause(one) == errNoAnswer {
		err = errors.New("no response within " + timeout.String())
	}
	cancel()
	took := time.Since(begun)

	h.mu.Lock()
	defer h.mu.Unlock()
	if ctx.Err() != nil {
		return // removed, changed, interrupted for another workspace, or shut down
	}
	h.made.Add(1)
	if err != nil {
		h.failed.Add(1)
	}
	h.latency.Observe(took)
	h.stop(e)
	if len(s.results) > 0 && e.judgeAddresses(s.results) {
		err = nil
	}
	h.judge(e, err)
	e.at = begun.Add(max(took, time.Duration(float64(interval)*(1+jitter*(2*rand.Float64()-1)))))
	heap.Push(&h.due, e)
	h.signal()
}

var errNoAnswer = errors.New("health check timed out")

// judge updates an origin's health from a check result.
func (h *Checker) judge(e *entry, err error) {
	verdict := e.origin.Health()
	is := e.next(verdict, err, &e.check)
	reason := ""
	if err != nil {
		reason = network.Redact(err) // the zone's workspace can read it
	}
	if is != verdict || is == pool.Unhealthy && err != nil {
		e.origin.SetHealth(is, reason)
	}
	if is == verdict || is == pool.Healthy && verdict == pool.Unchecked {
		return
	}
	log := h.config.Logger.With("zone", e.zone, "pool", e.origin.Pool, "origin", e.origin.Name)
	if is == pool.Unhealthy {
		log.Warn("an origin is unhealthy", "error", err)
	} else {
		log.Info("an origin is healthy again")
	}
}

func (h *Checker) signal() {
	select {
	case h.wake <- struct{}{}:
	default:
	}
}

// Swapped updates the checked origins when view after replaces before, which may be nil. Its cost
// is proportional to the change.
func (h *Checker) Swapped(before, after *edge.View) {
	h.mu.Lock()
	defer h.mu.Unlock()
	after.Changed(before, func(was, is *edge.Zone) {
		var from, to *pool.Set
		if was != nil {
			from = was.Pools
		}
		if is != nil {
			to = is.Pools
		}
		if from == to {
			return
		}
		h.swapZone(from, is)
		h.config.Monitor.Swapped(from, to)
	})
	h.signal()
}

// swapZone starts checking z's origins and stops checking those found only in from. z is nil if the
// zone was removed.
func (h *Checker) swapZone(from *pool.Set, z *edge.Zone) {
	kept := make(map[pool.Key]bool)
	if z != nil {
		for _, p := range z.Pools.Checked() {
			host := DefaultHost(z.Config, p.Name)
			for _, o := range p.Origins {
				if !kept[o.Key()] { // two origins may refer to the same server
					kept[o.Key()] = true
					h.enter(subject{origin: o, check: p.Check, zone: z.Config.Name.String(), host: cmp.Or(o.HostHeader, host)})
				}
			}
		}
	}
	for _, p := range from.Checked() {
		for _, o := range p.Origins {
			e := h.entries[o.Key()]
			if e == nil || kept[o.Key()] {
				continue
			}
			delete(h.entries, o.Key())
			h.stop(e)
			e.clearAddresses()
			o.SetHealth(pool.Unchecked, "")
		}
	}
}

// enter schedules checks for s. It preserves earlier results if the settings are unchanged.
func (h *Checker) enter(s subject) {
	e := h.entries[s.origin.Key()]
	if e == nil {
		e = &entry{subject: s, place: -1, at: soon(s.check)}
		h.entries[s.origin.Key()] = e
		heap.Push(&h.due, e)
		return
	}
	same := s.host == e.host && s.origin.Transport == e.origin.Transport && sameCheck(s.check, e.check)
	s.turn = e.turn
	e.subject = s
	if same {
		return
	}
	h.stop(e)
	e.streak = streak{}
	e.at = soon(s.check)
	heap.Push(&h.due, e)
}

func soon(c zone.HealthCheck) time.Time {
	return time.Now().Add(rand.N(min(firstWithin, time.Duration(c.Interval))))
}

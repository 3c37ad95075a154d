package run

import (
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/lease"
	"github.com/guardyn-edge/guardyn/bridge/mqtt"
	"github.com/guardyn-edge/guardyn/bridge/nats"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/bridge/webhook"
)

// unit is a prepared or running session, together with its lease.
type unit struct {
	doc    document.Session
	s      session.Session
	claim  *claim       // nil if no lease is needed
	window atomic.Int64 // total in_flight of the routes that read from it
	target atomic.Bool  // at least one route sends to it
	qos2   atomic.Bool  // a route publishes through it at QoS 2
	since  time.Time

	// These are in bytes. See divideBudget and queueBytes.
	share       atomic.Int64
	routeShare  atomic.Int64 // reserved for each route
	borrowLimit atomic.Int64 // the share, less the reserves of all routes but one
	queued      atomic.Int64 // in the queues of all routes

	stop context.CancelFunc // nil until started
	done chan struct{}
}

// build creates the unit for a session without connecting.
func (r *Runner) build(d document.Session, mode document.Mode) (*unit, error) {
	u := &unit{doc: d, done: make(chan struct{}), since: r.o.Now()}
	cfg := session.Config{
		Session: d, Member: r.o.Member, Secrets: r.o.Secrets, StateDir: r.o.StateDir, Backoff: r.o.Backoff, Log: r.o.Logger, Now: r.o.Now,
		Shared: mode == document.Clustered && !d.Exclusive,
		Window: func() int { return int(max(u.window.Load(), 1)) }, IsTarget: u.target.Load, SendsQoS2: u.qos2.Load,
		Forgotten: func(since time.Time, published bool) { r.restoreRetained(d.ID, since, published) },
		Orphaned:  r.keepOrphan, MemoryShare: u.memoryShare,
	}
	var err error
	if u.s, err = r.newSession(cfg); err != nil {
		return nil, err
	}
	if m, ok := u.s.(*mqtt.Session); ok {
		m.SetTargets(targets{r, d.ID})
	}
	if d.Exclusive && r.o.Leases != nil {
		u.claim = &claim{session: d.ID, all: &r.claims, changed: r.wake}
		u.claim.keeper = &lease.Keeper{
			Open:   func() (barrier.Leases, error) { return openLeases(r.o.Leases, d, u.claim.foreign.Store) },
			Member: r.o.Member, TTL: r.o.Lease, Log: r.o.Logger.With("session", d.ID), Changed: u.claim.keeperChanged,
		}
	}
	return u, nil
}

func newSession(cfg session.Config) (session.Session, error) {
	switch cfg.Session.Kind {
	case document.MQTT:
		return mqtt.New(cfg)
	case document.NATS:
		return nats.New(cfg)
	case document.HTTP:
		return webhook.New(cfg)
	}
	return nil, fmt.Errorf("session %s: unknown kind %q", cfg.Session.ID, cfg.Session.Kind)
}

// term returns the function that reports the session's lease term, or nil if it needs no lease.
func (u *unit) term() func() uint64 {
	if u.claim == nil {
		return nil
	}
	return u.claim.keeper.Term
}

// start runs the session in the background until end is called.
func (u *unit) start() {
	ctx, stop := context.WithCancel(context.Background())
	u.stop = stop
	go func() { // end waits for it
		defer close(u.done)
		if u.claim != nil {
			u.claim.run(ctx, u.s.Run)
		} else {
			u.s.Run(ctx)
		}
	}()
}

// end stops the session and fails its unconfirmed messages. It returns an error if ctx ends before
// the session stops.
func (u *unit) end(ctx context.Context) error {
	if u.stop != nil {
		u.stop()
		select {
		case <-u.done:
		case <-ctx.Done():
			return fmt.Errorf("session %s did not stop: %w", u.doc.ID, ctx.Err())
		}
	}
	u.s.Close()
	return nil
}

// fit records what the routes in d need from this session: how many received messages may be in
// flight, whether any route sends to the session, and whether any does so at QoS 2.
func (u *unit) fit(d *document.Document) {
	window, target, qos2 := 0, false, false
	for _, r := range d.Routes {
		if r.From.Session == u.doc.ID {
			window += r.InFlight
		}
		qos2 = qos2 || r.To.Session == u.doc.ID && r.To.QoS == 2
		target = target || r.To.Session == u.doc.ID || r.DeadLetter.Session == u.doc.ID
	}
	u.window.Store(int64(min(window, math.MaxUint16)))
	u.qos2.Store(qos2)
	u.target.Store(target)
	if m, ok := u.s.(*mqtt.Session); ok {
		m.Fit(d)
	}
}

// status returns the session's status combined with its lease state.
func (u *unit) status(roster []string) bridge.SessionStatus {
	s := u.s.Status()
	s.Exclusive = u.doc.Exclusive
	if u.claim == nil {
		return s
	}
	standing := u.claim.standing()
	if !standing.Held {
		s.State, s.Holder, s.Converged, s.Detail = bridge.Standby, standing.Holder, true, ""
	}
	switch outsider, division := u.claim.outsider(standing.Holder, roster), u.claim.division(); {
	case standing.Err != "":
		s.Converged, s.LastError = false, standing.Err
		s.Detail = "cannot determine whether another member holds the session: " + standing.Err
	case standing == lease.Standing{}:
		s.Converged, s.Detail = false, "no member is known to hold the session's exclusive lease"
	case outsider != "":
		s.Converged, s.Detail = false, outsider
	case division != "":
		s.Converged, s.Detail = false, division
	}
	return s
}

// backlog returns the backlog of an MQTT session, and zero for any other.
func (u *unit) backlog() mqtt.Backlog {
	if m, ok := u.s.(*mqtt.Session); ok {
		return m.Backlog()
	}
	return mqtt.Backlog{}
}

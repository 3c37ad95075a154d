package run

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/route"
	"github.com/guardyn-edge/guardyn/bridge/session"
)

// prepared implements bridge.Prepared.
type prepared struct {
	r      *Runner
	old    *document.Document // nil if the runner is idle
	next   *document.Document
	change document.Change
	units  map[string]*unit // new and replacement sessions, by ID
}

// Discard implements bridge.Prepared.
func (p *prepared) Discard() {
	for _, u := range p.units {
		u.s.Close()
	}
	p.units = nil
}

// going is a route that a swap removes or replaces.
type going struct {
	id    string
	route *route.Route
	next  *document.Route // the replacement, or nil
	// moved is true if the subscription ends while its session keeps running. Messages already
	// received are processed first.
	moved bool
	// stays is true if the source session keeps running, so unsettled messages can pass to the
	// replacement.
	stays bool
}

// Swap implements bridge.Prepared. It drains the outgoing routes within the old document's drain
// timeout and then stops them. It always returns nil: only connecting can fail, and Swap does not
// wait for that.
func (p *prepared) Swap(ctx context.Context) error {
	r := p.r
	r.balancing.Lock()
	defer r.balancing.Unlock()
	leaving := p.leaving()
	p.drain(ctx, leaving)
	priors, shares := map[string]func() []*session.Delivery{}, map[string]float64{}
	for _, g := range leaving {
		shares[g.id] = g.route.Share()
		switch {
		case !g.stays: // the source redelivers unsettled messages
			g.route.Stop()
		case g.next == nil:
			g.route.Abandon(g.route.Stop())
		default: // keep receiving until the replacement subscribes
			priors[g.id] = func() []*session.Delivery {
				taken, lost := divide(g.route.Stop(), *g.next)
				g.route.Abandon(lost)
				return taken
			}
		}
	}
	if err := p.endSessions(ctx); err != nil {
		// Continuing is safe. The broker allows one connection per client ID, and a lease that is
		// still held makes the new session wait.
		r.o.Logger.Warn("an old session has not stopped; starting its replacement anyway", "error", err)
	}
	p.install(priors, shares)
	return nil
}

// divide splits deliveries by whether they match next's topic filter.
func divide(all []*session.Delivery, next document.Route) (taken, rest []*session.Delivery) {
	for _, d := range all {
		if _, ok := next.From.Topic.Match(d.Topic); ok {
			taken = append(taken, d)
		} else {
			rest = append(rest, d)
		}
	}
	return taken, rest
}

// leaving returns the routes that the new document removes or restarts.
func (p *prepared) leaving() []going {
	if p.old == nil {
		return nil
	}
	p.r.mu.Lock()
	defer p.r.mu.Unlock()
	ending := slices.Concat(p.change.Sessions.Stop, p.change.Sessions.Restart)
	var all []going
	for _, id := range slices.Concat(p.change.Routes.Stop, p.change.Routes.Restart) {
		was, _ := p.old.Route(id)
		g := going{id: id, route: p.r.routes[id], stays: !slices.Contains(ending, was.From.Session)}
		if is, ok := p.next.Route(id); ok {
			g.next = &is
		}
		g.moved = g.stays && (g.next == nil || !sameSource(was, *g.next))
		if g.moved && g.next != nil && g.next.From.Session != was.From.Session {
			g.next = nil // a route on another session cannot acknowledge these messages
		}
		all = append(all, g)
	}
	return all
}

// sameSource reports whether two routes use the same subscription on the same session.
func sameSource(a, b document.Route) bool {
	x, y := a.From, b.From
	return x.Session == y.Session && x.Topic.String() == y.Topic.String() && x.QoS == y.QoS && x.Share == y.Share && x.Stream == y.Stream
}

// drain stops intake on the outgoing routes and waits for their in-flight messages, up to the old
// document's drain timeout.
func (p *prepared) drain(ctx context.Context, leaving []going) {
	if len(leaving) == 0 {
		return
	}
	limited, cancel := context.WithTimeout(ctx, p.old.Bridge.DrainTimeout)
	defer cancel()
	var work sync.WaitGroup
	for _, g := range leaving {
		work.Go(func() {
			if g.moved {
				g.route.Unsubscribe(limited)
			} else {
				g.route.Pause()
			}
			if err := g.route.Wait(limited); err != nil {
				p.r.o.Logger.Warn("a changed route still has unconfirmed messages after draining", "error", err)
			}
		})
	}
	work.Wait()
}

// endSessions stops the sessions that the new document removes or changes.
func (p *prepared) endSessions(ctx context.Context) error {
	r := p.r
	r.mu.Lock()
	var ending []*unit
	for _, id := range slices.Concat(p.change.Sessions.Stop, p.change.Sessions.Restart) {
		ending = append(ending, r.sessions[id])
	}
	r.mu.Unlock()
	return endAll(ctx, ending)
}

// install makes the new document current and starts its new routes and sessions.
func (p *prepared) install(priors map[string]func() []*session.Delivery, shares map[string]float64) {
	r := p.r
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range p.change.Sessions.Stop {
		delete(r.sessions, id)
	}
	maps.Copy(r.sessions, p.units)
	for _, id := range p.change.Routes.Stop {
		delete(r.routes, id)
	}
	for _, u := range r.sessions {
		u.fit(p.next)
	}
	r.doc, r.digest, r.paused = p.next, p.next.Digest(), false
	fresh := slices.Concat(p.change.Routes.Start, p.change.Routes.Restart)
	for _, d := range p.next.Routes {
		if !slices.Contains(fresh, d.ID) {
			r.routes[d.ID].Mark()
			r.routes[d.ID].Resume()
			continue
		}
		r.routes[d.ID] = r.route(p.next, d, shares[d.ID])
	}
	for _, id := range fresh {
		r.routes[id].Start(priors[id]) // first, so that sessions subscribe as they connect
	}
	for _, u := range p.units {
		u.start()
	}
	p.units = nil
	r.turns.Go(func() { r.balance(r.ctx) }) // leases may have changed during the swap
}

// route creates the route described by d. The caller must hold r.mu.
func (r *Runner) route(doc *document.Document, d document.Route, share float64) *route.Route {
	c := route.Config{
		Document: doc, Route: d, Source: r.sessions[d.From.Session].s, Target: r.sessions[d.To.Session].s, Secrets: r.o.Secrets,
		Origin: r.o.Origin, Share: share, Inactive: !r.mayTake(d), Backoff: r.o.Backoff, Log: r.o.Logger, Now: r.o.Now,
	}
	if u := r.sessions[d.DeadLetter.Session]; u != nil {
		c.Dead = u.s
	}
	return route.New(c)
}

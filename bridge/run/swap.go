package run

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/impact"
	"github.com/guardyn-edge/guardyn/bridge/mqtt"
	"github.com/guardyn-edge/guardyn/bridge/route"
	"github.com/guardyn-edge/guardyn/bridge/session"
)

const (
	// revertWait is how long a revert waits for in-flight messages, and again for sessions to stop.
	revertWait = 250 * time.Millisecond
	// sessionStopTimeout limits the shutdown of a session that a revert does not wait for.
	sessionStopTimeout = 10 * time.Second
)

// prepared implements bridge.Prepared.
type prepared struct {
	r      *Runner
	old    *document.Document // nil if the runner is idle
	next   *document.Document
	final  *document.Document // nil unless next has become an interim document
	change document.Change
	units  map[string]*unit // new and replacement sessions, by ID

	placeholders map[string]*route.Route // by the ID of the new route; see subscribeAhead
	// bequests holds, by the ID of a new route, the messages of a removed one with its subscription.
	bequests map[string][]*session.Delivery
	excused  map[string]bool // see Runner.excused
	related  map[string]bool // see Runner.related
	checked  checked
	watch    *watch // may be nil

	onTrial   bool // next starts on trial
	reverting bool // old is a trial that was not confirmed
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
	was    document.Route
	target session.Session
	route  *route.Route
	next   *document.Route // the replacement, or nil
	// moved is true if the subscription ends while its session keeps running. Messages already
	// received are processed first.
	moved bool
	// stays is true if the source session keeps running, so unsettled messages can pass to the
	// replacement.
	stays bool
	// redelivers is true if the source delivers unsettled messages again after its session ends.
	redelivers bool
	// emptying is the source session, if the change ends it permanently and must empty its queue.
	emptying *mqtt.Session
	// keepsOrphans is true if there is a file for the messages that no route takes over.
	keepsOrphans bool
}

// Swap implements bridge.Prepared. It drains the outgoing routes within the old document's drain
// timeout and then stops them. It always returns nil: only connecting can fail, and Swap does not
// wait for that.
func (p *prepared) Swap(ctx context.Context) error {
	p.r.swapping.Lock()
	defer p.r.swapping.Unlock()
	p.reverting = p.r.onTrial.Swap(p.onTrial)
	p.r.watch.Swap(nil).end()
	p.checked = p.r.takeChecked(p.next)
	if p.onTrial {
		old := cmp.Or(p.old, new(document.Document))
		p.related = impact.RelatedSessions(old, p.next)
	}
	p.addLingering()
	p.watch = p.newWatch()
	if p.watch != nil { // first, so that a definite loss replaces this report
		for _, gap := range describeGaps(p.watch.edits) {
			p.r.noteLoss(gap)
		}
	}
	p.swap(ctx)
	return nil
}

// swap replaces p.old with p.next. The caller must hold r.swapping.
func (p *prepared) swap(ctx context.Context) {
	r := p.r
	r.record(p.next)
	defer r.record(p.next)
	r.balancing.Lock()
	defer r.balancing.Unlock()
	p.bequests, p.excused = map[string][]*session.Delivery{}, p.excusedRoutes()
	leaving := p.leaving()
	p.subscribeAhead(leaving)
	backlogs := p.holdBacklogs(leaving)
	p.drain(ctx, leaving)
	replaced := map[string]predecessor{}
	for _, g := range leaving {
		if handOver := p.retire(ctx, g); g.next != nil {
			replaced[g.next.ID] = predecessor{g, handOver}
		}
	}
	p.emptyQueues(ctx, leaving)
	p.releaseBacklogs(ctx, backlogs)
	p.noteTrialLetters(leaving)
	p.noteInterrupted(leaving)
	if err := p.endSessions(ctx); err != nil {
		// Continuing is safe. The broker allows one connection per client ID, and a lease that is
		// still held makes the new session wait.
		r.o.Logger.Warn("an old session has not stopped; starting its replacement anyway", "error", err)
	}
	p.install(ctx, replaced)
}

// record saves the state of the running MQTT sessions, with their subscriptions in d.
func (r *Runner) record(d *document.Document) {
	var work sync.WaitGroup
	r.mu.Lock()
	for _, u := range r.sessions {
		if s, isMQTT := u.s.(*mqtt.Session); isMQTT {
			work.Go(func() { s.Record(d) })
		}
	}
	r.mu.Unlock()
	work.Wait()
}

// predecessor is a route that is being replaced. handOver is the argument for Route.Start.
type predecessor struct {
	going
	handOver func() []*session.Delivery
}

// retire stops an outgoing route, or arranges for its replacement to do so. It returns the function
// that passes on the unsettled messages, or nil if there are none to pass on.
func (p *prepared) retire(ctx context.Context, g going) func() []*session.Delivery {
	stop := func() (taken []*session.Delivery) {
		rest := g.route.Stop()
		if g.next != nil && sameSource(g.was, *g.next) {
			return rest // including unmatched messages, which the replacement accounts for
		}
		if g.next != nil && (p.reverting || g.next.From.Session == g.was.From.Session) {
			taken, rest = divide(rest, *g.next)
		}
		rest = slices.DeleteFunc(rest, (*session.Delivery).Return) // a stream keeps them for the route
		if g.next != nil && p.adopts(g) {
			return append(taken, rest...) // the replacement forwards them or stores dead letters
		}
		p.dispose(g, rest)
		return taken
	}
	switch heir := p.heirOf(g); {
	case g.emptying != nil:
		p.dispose(g, g.route.Stop())
		return nil
	case heir != "":
		p.bequests[heir] = append(p.bequests[heir], g.route.Stop()...)
		return nil
	case !g.stays && g.redelivers:
		p.r.noteUnsettled(g.was.ID, !p.abandons(g.was.From.Session), g.route.Stop())
		return nil
	case !g.stays || g.next == nil:
		taken := stop()
		return func() []*session.Delivery { return taken }
	}
	return func() []*session.Delivery { // the route keeps receiving until its replacement subscribes
		if g.next.ID != g.was.ID {
			limited, cancel := context.WithTimeout(ctx, revertWait)
			defer cancel()
			g.route.Unsubscribe(limited)
		}
		return stop()
	}
}

// heirOf returns the ID of a route, other than its replacement, that takes over the subscription of g,
// or "". That happens when a route begins to linger, and when a revert ends that.
func (p *prepared) heirOf(g going) string {
	if !g.stays {
		return ""
	}
	if g.next != nil {
		// If the replacement took its messages to another session, they would still block this one.
		lingering, found := p.next.Route(g.was.ID + lingerSuffix)
		if found && g.next.From.Session != g.was.From.Session && sameSource(g.was, lingering) {
			return lingering.ID
		}
		return ""
	}
	for _, id := range p.change.Routes.Restart {
		if is, _ := p.next.Route(id); id+lingerSuffix == g.was.ID && sameSource(g.was, is) {
			return id
		}
	}
	return ""
}

// dispose settles the messages that no route takes over. They become dead letters, unless their sender
// is waiting for the result.
func (p *prepared) dispose(g going, left []*session.Delivery) {
	from, _ := p.old.Session(g.was.From.Session)
	var dropped []*session.Delivery
	for _, d := range left {
		if senderWaits := from.Kind == document.HTTP || d.Resent; senderWaits || !g.keepsOrphans {
			dropped = append(dropped, d)
		} else {
			p.r.keepOrphan(g.was.ID, d)
		}
	}
	g.route.Abandon(dropped)
	if len(dropped) > 0 {
		p.r.noteLoss(fmt.Sprintf("a change removed route %s or its source, and dropped %d unconfirmed messages", g.was.ID, len(dropped)))
	}
}

// adopts reports whether the replacement of a route can account for all of its messages. A route from
// JetStream ignores those outside its filter, and one that waits for a new lease forgets them. One
// without a dead-letter destination would drop them.
func (p *prepared) adopts(g going) bool {
	from, _ := p.next.Session(g.next.From.Session)
	jetStream := from.Kind == document.NATS && !from.Core
	keepsLease := g.stays && from.ID == g.was.From.Session
	wouldDrop := g.next.DeadLetter.IsZero() && g.keepsOrphans && from.ID == g.was.From.Session
	return !jetStream && !wouldDrop && (keepsLease || !from.Exclusive)
}

// abandons reports whether the change leaves a durable MQTT session behind at its broker.
func (p *prepared) abandons(id string) bool {
	was, _ := p.old.Session(id)
	_, continues := p.continuation(id)
	return was.Durable() && !continues
}

// successors maps the ID of each route that a change replaces to its replacement. A removed and an
// added route with the same subscription count as one renamed route. That does not apply to
// JetStream, where each route ID has its own consumer.
func successors(old, next *document.Document, change document.Change) map[string]*document.Route {
	all := map[string]*document.Route{}
	for _, id := range change.Routes.Restart {
		is, _ := next.Route(id)
		all[id] = &is
	}
	var added []document.Route
	for _, id := range change.Routes.Start {
		is, _ := next.Route(id)
		if from, _ := next.Session(is.From.Session); from.Kind != document.NATS || from.Core {
			added = append(added, is)
		}
	}
	for _, id := range change.Routes.Stop {
		was, _ := old.Route(id)
		if i := slices.IndexFunc(added, func(is document.Route) bool { return sameSource(was, is) }); i >= 0 {
			is := added[i]
			all[id], added = &is, slices.Delete(added, i, i+1)
		}
	}
	return all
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
	next := successors(p.old, p.next, p.change)
	var all []going
	for _, id := range slices.Concat(p.change.Routes.Stop, p.change.Routes.Restart) {
		was, _ := p.old.Route(id)
		from, _ := p.old.Session(was.From.Session)
		g := going{
			was: was, route: p.r.routes[id], target: p.r.sessions[was.To.Session].s, next: next[id],
			stays: !slices.Contains(ending, from.ID), redelivers: from.Redelivers(),
			emptying: p.emptying(from.ID), keepsOrphans: p.r.rememberRoute(was),
		}
		g.moved = g.stays && (g.next == nil || !sameSource(was, *g.next))
		all = append(all, g)
	}
	return all
}

// sameSource reports whether two routes use the same subscription on the same session.
func sameSource(a, b document.Route) bool {
	x, y := a.From, b.From
	return x.Session == y.Session && x.Topic.String() == y.Topic.String() && x.QoS == y.QoS && x.Share == y.Share && x.Stream == y.Stream &&
		x.Consumer == y.Consumer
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
	if !p.reverting {
		return endAll(ctx, ending)
	}
	// An unresponsive broker must not delay the restored routes.
	ended := make(chan error, 1)
	r.turns.Go(func() {
		limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), sessionStopTimeout)
		defer cancel()
		ended <- endAll(limited, ending)
	})
	select {
	case err := <-ended:
		return err
	case <-time.After(revertWait):
		return context.DeadlineExceeded
	}
}

// install makes the new document current and starts its new routes and sessions.
func (p *prepared) install(ctx context.Context, replaced map[string]predecessor) {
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
	r.divideBudget(p.next)
	for _, u := range r.sessions {
		u.fit(p.next)
	}
	r.doc, r.final, r.excused, r.paused = p.next, p.final, p.excused, false
	r.digest = cmp.Or(p.final, p.next).Digest()
	r.related = p.related
	r.regroup()
	r.loops.Add(p.next)
	fresh := slices.Concat(p.change.Routes.Start, p.change.Routes.Restart)
	for _, d := range p.next.Routes {
		if !slices.Contains(fresh, d.ID) {
			r.routes[d.ID].Confirm() // in case a later document keeps a route of the trial
			r.routes[d.ID].Mark()
			r.routes[d.ID].Resume()
			continue
		}
		r.routes[d.ID] = p.route(d, replaced[d.ID])
	}
	for _, id := range fresh {
		r.routes[id].Start(p.inheritance(ctx, id, replaced[id])) // first, so that sessions subscribe as they connect
	}
	for _, u := range p.units {
		u.start()
	}
	p.startWatch()
	if !p.onTrial {
		r.leaveRestoresToHolders()
		r.finishLater(slices.Collect(maps.Values(p.units)))
	}
	p.units = nil
	r.turns.Go(func() { r.balance(r.ctx) }) // leases may have changed during the swap
}

// route creates the route described by d. The caller must hold the runner's mutex.
func (p *prepared) route(d document.Route, previous predecessor) *route.Route {
	r := p.r
	from, to := r.sessions[d.From.Session], r.sessions[d.To.Session]
	c := route.Config{
		Document: p.next, Route: d, Source: p.sourceOf(d), Target: to.s, Secrets: r.o.Secrets, Origin: r.o.Origin,
		Owner: r.owner(p.next, d), Inactive: !r.mayTake(d), Backoff: r.o.Backoff, Log: r.o.Logger, Now: r.o.Now,
		Previous: previous.route, Trial: p.trialOf(previous.was, d), SourceTerm: from.term(), TargetTerm: to.term(),
		Loops: r.loops, QueueBytes: from.queueBytes, SourceQueued: &from.queued,
	}
	if u := r.sessions[d.DeadLetter.Session]; u != nil {
		c.Dead, c.DeadTerm = u.s, u.term()
	}
	if r.o.StateDir != "" {
		c.Store = r.storeFailed
	}
	return route.New(c)
}

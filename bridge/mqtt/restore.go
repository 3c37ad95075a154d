package mqtt

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/retained"
	"github.com/guardyn-edge/guardyn/bridge/session"
)

// A restore passes a snapshot of the broker's retained messages to some routes. It runs when their
// target may have lost its copies, after an edit, and when a new subscription may have overflowed the
// broker's queue. Package retained selects the messages that the targets need.
const (
	// usualQueue is Mosquitto's default max_queued_messages. Fewer messages cannot overflow it.
	usualQueue = 1000
	// maxFreshTopics ends the observation of new subscriptions whose retained messages never pause.
	maxFreshTopics = 100_000
	// The pause after a failed restore doubles between these bounds.
	minRestorePause, maxRestorePause = 2 * time.Second, time.Minute
)

// restores tracks the restores from a session. Session.mu guards it.
type restores struct {
	targets retained.Targets          // nil to forward every message; set before the session runs
	wanted  map[string]restoreRequest // by the ID of each unfinished route
	pause   time.Duration             // after the latest restore, if that failed
	retryAt time.Time

	// newer holds the topics that the running restore must skip, and is nil between restores.
	newer map[string]bool
	// arrivals lists the topics that have joined newer, until the running restore has seen them.
	arrivals []string
	order    retained.Order
	baseline retained.Baseline
	// setsRetain means that a route retains messages that do not have the flag.
	setsRetain bool
	// anyIsNewer means that a message without the retain flag may replace a retained one.
	anyIsNewer bool
	// atQoS0 means that a retained message has arrived at QoS 0. Brokers queue no such update.
	atQoS0 bool
	// displaces means that the latest restore's second connection has ended the session's own.
	displaces bool
	// unrecorded means that the state directory has nothing on the session, so its routes may have been edited.
	unrecorded bool
	// witness is a topic that the broker is known to retain, so a complete snapshot has it.
	witness string

	fresh      map[string]bool // retained topics received since freshSince; nil once they pause
	freshSince time.Time       // when a subscription was created
	freshCount int             // len(fresh) at the latest check
}

// restoreRequest is a route's need for a restore.
type restoreRequest struct {
	at         time.Time
	edit       retained.Edit
	missed     bool // the broker may have had retained updates that it did not queue
	unrecorded bool // see restores.unrecorded
}

// edited reports whether the route is new or has changed.
func (r restoreRequest) edited() bool { return len(r.edit.Versions) > 0 }

// request records that a route's target may lack values.
func (r *restores) request(route string) {
	request := r.wanted[route]
	request.at, request.edit.Incomplete = time.Now(), true
	r.wanted[route] = request
}

// requestEdit records that a route no longer has the given settings.
func (r *restores) requestEdit(route string, left retained.Settings) {
	request := r.wanted[route]
	request.at, request.edit = time.Now(), request.edit.After(left, &r.order)
	r.wanted[route] = request
}

// forgetOrder accounts for a time in which another member may have run the session.
func (r *restores) forgetOrder() {
	r.order = retained.Order{}
	for id, request := range r.wanted {
		request.edit.Since = 0
		r.wanted[id] = request
	}
}

// restore is one run for some routes.
type restore struct {
	routes  []document.Route
	edited  map[string]bool // by the ID of each of them
	edits   map[string]retained.Edit
	began   time.Time
	witness string
	verify  bool // it only adds what new subscriptions have missed

	followsOutage bool            // a route may have missed updates that the broker has not queued
	onlyMissed    bool            // it only adds such updates
	onlyMissedBy  map[string]bool // the same for each route
	updated       map[string]bool // the topics of those updates
	unrecorded    map[string]bool // by route; see restores.unrecorded

	selection retained.Selection            // zero to forward every message
	replaced  map[retained.Destination]bool // by live messages since it began

	forwarded, skipped int
	dropped            int    // how many of forwarded a route did not deliver
	dropReason         string // of the latest
}

// subscribed records that the broker is about to send the retained messages of a new subscription.
func (r *restores) subscribed(sub *subscription) {
	sub.createdAt, r.freshCount = time.Now(), -1
	if r.fresh == nil {
		r.fresh, r.freshSince = map[string]bool{}, sub.createdAt
	}
}

// received records a message from the session's own connection.
func (r *restores) received(m *session.Message) {
	r.supersede(m)
	if m.Retain || r.setsRetain {
		r.order.Add(m)
	}
	if !m.Retain {
		return
	}
	r.baseline.Add(m)
	r.atQoS0 = r.atQoS0 || m.QoS == 0
	if r.fresh != nil {
		r.fresh[m.Topic] = true
	}
	if len(m.Payload) > 0 && m.Expires.IsZero() {
		r.witness = m.Topic
	}
}

// supersede records a message that the session receives or publishes. A snapshot can only be older,
// or else the broker will also deliver its value as a live message.
func (r *restores) supersede(m *session.Message) {
	if r.newer != nil && (m.Retain || r.anyIsNewer) && !r.newer[m.Topic] {
		r.newer[m.Topic] = true
		r.arrivals = append(r.arrivals, m.Topic)
	}
	if m.Topic == r.witness {
		r.witness = ""
	}
}

// SetTargets lets a restore leave out the messages that the targets have. Call it before Run.
func (s *Session) SetTargets(t retained.Targets) { s.restores.targets = t }

// RequestRetained passes the broker's retained messages to the routes again, unless it has sent them
// after the given time. Routes with shared subscriptions receive none.
func (s *Session) RequestRetained(routes []string, since time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range routes {
		if sub := s.subs.find(id); sub != nil && !sub.createdAt.After(since) {
			s.restores.request(id)
		}
	}
}

// runRestores checks long queues, and runs the restores that become due, until the connection ends.
func (s *Session) runRestores(l *link) {
	for check := time.Tick(watchInterval); ; {
		select {
		case <-check:
			s.checkSuspicion()
			s.checkGap(l)
			if job := s.nextRestore(s.unreadyRoutes()); job != nil {
				s.runRestore(l, job)
			}
		case <-l.done:
			return
		}
	}
}

// unreadyRoutes returns the routes whose requested restore must wait, for example for their target.
func (s *Session) unreadyRoutes() map[string]bool {
	s.mu.Lock()
	wanted := slices.Collect(maps.Keys(s.restores.wanted))
	s.mu.Unlock()
	unready := map[string]bool{}
	for _, id := range wanted {
		unready[id] = s.restores.targets != nil && !s.restores.targets.Ready(id)
	}
	return unready
}

// nextRestore begins a restore, or returns nil if none is due. A request that unready does not list
// is too recent to have been checked.
func (s *Session) nextRestore(unready map[string]bool) *restore {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &s.restores
	if time.Now().Before(r.retryAt) {
		s.checkFresh() // the next attempt then reads everything for those routes too
		return nil
	}
	job := &restore{witness: r.witness, edited: map[string]bool{}, replaced: map[retained.Destination]bool{}}
	job.routes = s.wantedRoutes(func(id string) bool {
		waits, checked := unready[id]
		return checked && !waits
	})
	var known map[string]bool
	if len(job.routes) == 0 {
		known = s.checkFresh()
	}
	if known != nil {
		job.verify = true
		job.routes = s.wantedRoutes(func(id string) bool {
			_, requestedEarlier := unready[id]
			return !requestedEarlier
		})
	}
	if len(job.routes) == 0 {
		return nil
	}
	job.began, job.edits = time.Now(), map[string]retained.Edit{}
	job.onlyMissedBy, job.onlyMissed = map[string]bool{}, true
	job.unrecorded = map[string]bool{}
	r.anyIsNewer = s.cfg.Session.Protocol == document.MQTT311
	for _, route := range job.routes {
		request := r.wanted[route.ID]
		job.edited[route.ID], job.onlyMissedBy[route.ID] = request.edited(), request.onlyMissed()
		job.unrecorded[route.ID] = request.unrecorded
		job.followsOutage = job.followsOutage || request.missed
		job.onlyMissed = job.onlyMissed && request.onlyMissed()
		if request.edited() {
			job.edits[route.ID] = request.edit
		}
		r.anyIsNewer = r.anyIsNewer || route.To.Retain == document.RetainSet
	}
	r.newer, r.arrivals = map[string]bool{}, nil
	maps.Copy(r.newer, known)
	return job
}

// wantedRoutes returns the due routes that have requested a restore, and forgets the requests that
// none can serve. mu is held.
func (s *Session) wantedRoutes(due func(id string) bool) (routes []document.Route) {
	if len(s.restores.wanted) == 0 {
		return nil
	}
	possible := map[string]restoreRequest{}
	for _, route := range s.subs.reading {
		request, wanted := s.restores.wanted[route.ID]
		if !wanted || route.From.Share != "" {
			continue
		}
		possible[route.ID] = request
		if due(route.ID) {
			routes = append(routes, route)
		}
	}
	s.restores.wanted = possible
	return routes
}

// checkFresh waits for the retained messages of new subscriptions to pause. If the broker may have
// dropped some, it requests a restore and returns the topics that have arrived. mu is held.
func (s *Session) checkFresh() map[string]bool {
	r := &s.restores
	topics := r.fresh
	paused := len(topics) == r.freshCount && s.in.held == 0 && len(s.subs.asked) == 0
	r.freshCount = len(topics)
	if !paused && len(topics) < maxFreshTopics {
		return nil
	}
	r.fresh = nil
	if len(topics) < usualQueue {
		return nil
	}
	for _, route := range s.subs.reading {
		if sub := s.subs.find(route.ID); sub != nil && !sub.createdAt.Before(r.freshSince) {
			r.request(route.ID)
		}
	}
	return topics
}

// runRestore reads a snapshot and forwards it. If the connection ends first, the next one repeats that.
func (s *Session) runRestore(l *link, job *restore) {
	ctx, cancel := l.whileOpen(context.Background())
	defer cancel()
	var filters []string
	for _, route := range job.routes {
		filters = append(filters, route.From.Topic.String())
	}
	slices.Sort(filters)
	snap, err := s.snapshotFor(ctx, job, slices.Compact(filters))
	if job.followsOutage {
		s.keepMissed(job, snap)
	}
	r := &s.restores
	if r.targets != nil && !job.verify {
		s.mu.Lock()
		order := r.order.Clone()
		s.mu.Unlock()
		job.selection = r.targets.Select(ctx, retained.Snapshot{
			Edited: job.edited, Edits: job.edits, OnlyMissed: job.onlyMissedBy, Updated: job.updated,
			Unrecorded: job.unrecorded, Messages: snap.messages(), Order: order,
		})
	}
	for _, route := range job.routes {
		s.forwardSnapshot(ctx, job, route, snap)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r.displaces = errors.Is(err, errDisplaced) || (r.displaces && err != nil)
	mayPass := err != nil && !errors.Is(err, errDisplaced) && !errors.Is(err, errSnapshotSize)
	switch {
	case err != nil && s.isPrecaution(job) && !l.closed():
		s.cfg.Log.Info("cannot look for missed retained values over a second connection", "session", s.cfg.Session.ID, "error", err)
		r.finish(job)
	case l.closed():
		s.cfg.Log.Warn("the connection ended before the retained messages were restored", "session", s.cfg.Session.ID)
	case mayPass && r.pause == 0:
		// A network fault can end the second connection just before the session's own. The retry then loses nothing.
		r.pause = minRestorePause
		r.retryAt = time.Now().Add(r.pause)
		s.cfg.Log.Warn("cannot read the retained messages; trying again", "session", s.cfg.Session.ID, "error", err)
	case mayPass:
		r.pause = min(2*r.pause, maxRestorePause)
		r.retryAt = time.Now().Add(r.pause)
		s.reportRestore(job, snap, fmt.Errorf("%w; the bridge keeps trying, so let the broker accept client IDs that begin with %s-", err, s.clientID))
	default:
		r.finish(job)
		if job.followsOutage {
			r.advanceBaseline(snap, err == nil)
		}
		s.reportRestore(job, snap, err)
	}
	r.newer, r.arrivals = nil, nil
}

// finish forgets the requests that a restore has served.
func (r *restores) finish(job *restore) {
	r.pause = 0
	maps.DeleteFunc(r.wanted, func(id string, request restoreRequest) bool {
		_, served := job.edited[id]
		return served && !request.at.After(job.began) && !slices.Contains(job.selection.Postponed, id)
	})
}

// forwardSnapshot passes a route its messages, and waits until they are settled or ctx ends. It
// leaves half of the route's in_flight to live messages.
func (s *Session) forwardSnapshot(ctx context.Context, job *restore, route document.Route, snap *snapshot) {
	slots := make(chan struct{}, max(route.InFlight/2, 1))
	acquire := func() bool {
		select {
		case slots <- struct{}{}:
			return ctx.Err() == nil
		case <-ctx.Done():
			return false
		}
	}
	for _, p := range snap.packets {
		if _, matches := route.From.Topic.Match(p.msg.Topic); !matches {
			continue
		}
		if !acquire() {
			return
		}
		s.forwardRetained(job, route, p, func() { <-slots })
	}
	for range cap(slots) {
		if !acquire() {
			return
		}
	}
}

// forwardRetained passes one message to a route, unless it has had a newer one, and then calls done.
func (s *Session) forwardRetained(job *restore, route document.Route, p packet, done func()) {
	s.delivering.Lock() // so that no live message passes between the check and the sink
	defer s.delivering.Unlock()
	s.mu.Lock()
	sub := s.subs.find(route.ID)
	unchanged := sub != nil && sub.wire == wireOf(route) // a new filter brings its own retained messages
	if !unchanged || !s.stillNeeded(job, route, p.msg.Topic) {
		job.skipped++
		s.mu.Unlock()
		done()
		return
	}
	job.forwarded++
	sink := sub.sinkOf(route.ID)
	s.mu.Unlock()
	p.msg.QoS = route.From.QoS
	var d *session.Delivery
	d = session.NewDelivery(p.msg, func() {
		s.mu.Lock()
		if d.Dropped() != "" {
			job.dropped++
			job.dropReason = d.Dropped()
		}
		s.mu.Unlock()
		done()
	})
	d.Oversized = p.oversized
	sink(d)
}

// stillNeeded reports whether the target needs a message of the snapshot, and no live message has
// replaced it since, even one on another source topic. mu is held.
func (s *Session) stillNeeded(job *restore, route document.Route, name string) bool {
	r := &s.restores
	selected := job.selection.Forward == nil || job.selection.Forward[retained.Pick{Route: route.ID, SourceTopic: name}]
	if !selected || r.newer[name] {
		return false
	}
	for _, arrived := range r.arrivals {
		for _, other := range s.subs.reading {
			if to, retains := retained.DestinationOf(other, arrived); retains {
				job.replaced[to] = true
			}
		}
	}
	r.arrivals = nil
	to, retains := retained.DestinationOf(route, name)
	return !retains || !job.replaced[to]
}

// reportRestore logs a finished restore, and degrades the session if it may be incomplete. mu is held.
func (s *Session) reportRestore(job *restore, snap *snapshot, err error) {
	const advice = "check its log and queue limit, such as max_queued_messages"
	expected := slices.ContainsFunc(job.routes, func(route document.Route) bool {
		_, matches := route.From.Topic.Match(job.witness)
		return matches && job.witness != ""
	})
	lacksWitness := expected && !snap.topics[job.witness] && !s.restores.newer[job.witness]
	if job.onlyMissed { // its snapshot omits the values that brokers queue, so only an empty one is suspicious
		lacksWitness = lacksWitness && !snap.sawRetained && !s.isPrecaution(job)
	}
	var problem string
	switch {
	case err != nil:
		problem = fmt.Sprintf("cannot read the retained messages over a second connection, so a target may lack some: %v", err)
	case lacksWitness:
		problem = fmt.Sprintf("a second connection did not receive the retained message on %.100q, so a target may lack some: "+
			"check that the broker's permissions do not depend on the client ID, and %s", job.witness, advice)
	case job.verify && job.forwarded == 0:
	case job.verify:
		problem = fmt.Sprintf("the broker did not deliver %d retained messages to a new subscription; they were read again, "+
			"but live messages may be lost: %s", job.forwarded, advice)
	case job.dropped > 0:
		problem = fmt.Sprintf("%d of %d retained messages were not restored: %s", job.dropped, job.forwarded, job.dropReason)
	case len(job.selection.Ambiguous) > 0:
		problem = fmt.Sprintf("did not restore %d retained values, such as that of %.100q, because several source topics map "+
			"to each and the newest is not known; publish them again", len(job.selection.Ambiguous), job.selection.Ambiguous[0])
	case len(snap.packets) >= usualQueue && job.forwarded > job.skipped: // otherwise the target has not lost its own
		problem = fmt.Sprintf("restored %d retained messages, but cannot confirm that the broker sent all of them: %s",
			job.forwarded, advice)
	}
	if err == nil {
		s.cfg.Log.Info("finished restoring retained messages", "session", s.cfg.Session.ID,
			"forwarded", job.forwarded-job.dropped, "skipped", job.skipped)
	}
	if problem != "" {
		s.loss.Note(s.cfg.Now(), problem)
		s.cfg.Log.Warn(problem, "session", s.cfg.Session.ID)
	}
}

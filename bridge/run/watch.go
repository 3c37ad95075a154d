package run

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/impact"
	"github.com/guardyn-edge/guardyn/bridge/mqtt"
	"github.com/guardyn-edge/guardyn/bridge/route"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

const (
	// A change without a trial is watched for minWatch, and up to maxWatch while something is undecided.
	minWatch, maxWatch = time.Second, 5 * time.Second
	watchPoll          = 250 * time.Millisecond
	// leastMissed is how many messages a route must miss before that counts against a change.
	leastMissed = 3
	// leastShared replaces it, for each member, if the members divide the route's messages.
	leastShared = 10
	// notableDelay tells a backlog from a burst that is passing through. It is below minWatch.
	notableDelay = 500 * time.Millisecond
)

// A watch follows the routes and sessions of one change after its swap. A trial is reverted for the
// problems that it finds. Without a trial, they are only reported.
type watch struct {
	edits    []edit
	routes   []*watchedRoute // of each edit
	sessions []string        // new and changed
	onTrial  bool
	repeats  []string // see describeRepeats; a trial's result has only the notes of its watch
	began    time.Time
	stop     context.CancelFunc
	found    atomic.Pointer[bridge.Findings]
}

type watchedRoute struct {
	edit
	tally      *impact.Tally
	keptTopics bool // see edit.keepsTopics
	byTopic    bool // it should receive each matching message that a witness does
	wasHealthy bool

	topics    []string                 // that this member has received, and the route still reads
	intervals map[string]time.Duration // see Route.Topics
	wasServed bool                     // by this member
	// previous evaluates a message as the previous route did. Only the witness uses it.
	previous func(*session.Message) (session.Message, bool)

	route     *route.Route
	source    session.Session
	delivered uint64 // at the swap
	waiting   int    // at the swap
	// lingering is the previous route, if that still reads another filter from the same session.
	lingering      *route.Route
	lingeringTaken uint64 // at the swap
}

// newWatch returns the watch for a swap that is about to begin, or nil for a start or a revert.
func (p *prepared) newWatch() *watch {
	if p.old == nil || p.reverting {
		return nil
	}
	_, running := p.r.running()
	sessions := p.r.sessionStatuses()
	w := &watch{sessions: slices.Sorted(maps.Keys(p.units)), onTrial: p.onTrial}
	w.edits = editsOf(p.old, cmp.Or(p.final, p.next), p.checked.accepted)
	if p.onTrial {
		w.repeats = p.r.describeRepeats(w.edits)
	}
	for _, e := range w.edits {
		x := &watchedRoute{edit: e, tally: new(impact.Tally), byTopic: e.sameBroker() && e.is.From.Share == "", wasHealthy: true}
		if previous := running[e.was.ID]; previous != nil {
			x.intervals = previous.Topics()
			x.topics = topicsOf(x.intervals, e.was, e.is)
			x.keptTopics = e.keepsTopics(x.intervals)
			x.wasHealthy = previous.Status().Converged
			x.wasServed = subscribed(sessions[e.wasSource.ID]) && p.r.takes(e.was)
			x.tally.Await(x.topics)
		}
		w.routes = append(w.routes, x)
	}
	return w
}

// tap returns a source that records the arrivals of a watched route. w may be nil.
func (w *watch) tap(id string, source session.Session) session.Session {
	if w == nil {
		return source
	}
	for _, x := range w.routes {
		if x.is.ID == id {
			return tapped{source, x.tally}
		}
	}
	return source
}

type tapped struct {
	session.Session
	tally *impact.Tally
}

// Subscribe implements session.Session.
func (t tapped) Subscribe(route string, s session.Subscription, sink session.Sink) {
	t.Session.Subscribe(route, s, func(d *session.Delivery) {
		t.tally.Arrive(d.Topic)
		sink(d)
	})
}

// startWatch begins to follow the installed routes. The caller must hold the runner's mutex.
func (p *prepared) startWatch() {
	r, w := p.r, p.watch
	if w == nil || len(w.routes)+len(w.sessions) == 0 || r.ctx.Err() != nil {
		return
	}
	w.began = time.Now()
	witnessed := map[move][]*watchedRoute{}
	for _, x := range w.routes {
		x.route, x.source = r.routes[x.is.ID], r.sessions[x.isSource.ID].s
		status := x.route.Status()
		x.delivered, x.waiting = status.Delivered, status.Waiting
		for _, id := range []string{x.was.ID, x.was.ID + lingerSuffix} {
			if d, runs := p.next.Route(id); runs && p.isLingering(id) && d.From.Session == x.isSource.ID {
				x.lingering, x.lingeringTaken = r.routes[id], r.routes[id].Status().Taken
			}
		}
		if x.needsWitness() && slices.Contains(p.checked.witnesses, x.wasSource.ID) {
			m := move{x.wasSource, x.isSource}
			witnessed[m] = append(witnessed[m], x)
		}
	}
	ctx, stop := context.WithCancel(r.ctx)
	w.stop = stop
	w.found.Store(&bridge.Findings{Pending: !p.onTrial})
	r.watch.Store(w)
	for m, routes := range witnessed {
		r.turns.Go(func() { r.witness(ctx, m, routes) })
	}
	if !p.onTrial {
		r.turns.Go(func() { r.watchBriefly(ctx, w, len(witnessed) > 0) })
	}
}

// end stops the witnesses. w may be nil.
func (w *watch) end() {
	if w == nil {
		return
	}
	w.stop()
	for _, x := range w.routes {
		x.tally.End()
	}
}

// Observed implements bridge.Checker.
func (r *Runner) Observed() bridge.Findings {
	if w := r.watch.Load(); w != nil {
		return *w.found.Load()
	}
	return bridge.Findings{}
}

// flowHarm describes the routes that the running trial has silenced, or cannot test.
func (r *Runner) flowHarm(final bool) []string {
	w := r.watch.Load()
	if w == nil || !r.onTrial.Load() {
		return nil
	}
	found := r.compareFlow(w, final)
	w.found.Store(&bridge.Findings{Notes: slices.Concat(w.repeats, found.Notes)})
	if final { // a source may have gone down, or moved to this member, since the vote
		return append(found.Problems, r.untestable(w.edits)...)
	}
	return found.Problems
}

// compareFlow evaluates the arrivals of the routes that this member serves. final means that there is no
// time to wait for more.
func (r *Runner) compareFlow(w *watch, final bool) (found bridge.Findings) {
	sessions := r.sessionStatuses()
	var untested []string
	for _, x := range w.routes {
		if !subscribed(sessions[x.isSource.ID]) || !r.takes(x.is) {
			if final && x.wasServed {
				found.Notes = append(found.Notes, x.describeSlow(time.Since(w.began)))
			}
			continue
		}
		if final {
			found.Notes = append(found.Notes, x.describeDelivery()...)
		}
		switch missing := x.missing(); {
		case missing.Withheld >= leastMissed && !x.accepts(impact.Withheld):
			problem := fmt.Sprintf("route %s: the broker has withheld at least %d messages from session %s, such as those on %.100q, and will "+
				"not deliver them later; check what its user may read", x.is.ID, missing.Withheld, x.isSource.ID, missing.Example)
			found.Problems = append(found.Problems, problem+w.offer(impact.Withheld, x))
			if x.wasSource.ID == x.isSource.ID { // otherwise the previous route may still forward them
				r.noteLoss(problem)
			}
		case !final:
		case missing.Elsewhere >= x.leastElsewhere() && !x.accepts(impact.Silent):
			found.Problems = append(found.Problems, fmt.Sprintf("route %s has received nothing, while its previous settings received %d messages%s",
				x.is.ID, missing.Elsewhere, w.offer(impact.Silent, x)))
		case !x.tally.Received():
			untested = append(untested, x.is.ID)
		default:
			found.Notes = append(found.Notes, x.describeUnseen())
		}
	}
	found.Notes = slices.DeleteFunc(found.Notes, func(note string) bool { return note == "" })
	if len(untested) > 0 {
		note := fmt.Sprintf("untested, because no message has arrived since the change: route %.400s", strings.Join(untested, ", "))
		found.Notes = append(found.Notes, note)
	}
	return found
}

// describeDelivery returns the notes on failures and delays that do not stop a change. A backlog must not,
// because the change may be a partial repair of its target.
func (x *watchedRoute) describeDelivery() (notes []string) {
	s := x.route.Status()
	if s.Held+s.TrialLetters > 0 && s.LastError != "" {
		notes = append(notes, fmt.Sprintf("route %s: the change makes some messages fail, within its allowed margin (%.150s)", x.is.ID, s.LastError))
	}
	if s.Waiting > x.waiting && s.OldestAgeMillis >= notableDelay.Milliseconds() {
		notes = append(notes, fmt.Sprintf("route %s: its backlog has grown from %d to %d messages since the change; "+
			"check the target and its publish_rate", x.is.ID, x.waiting, s.Waiting))
	}
	return notes
}

// offer returns the advice on how to accept a finding. Without a trial, the change is already final.
func (w *watch) offer(kind impact.Kind, x *watchedRoute) string {
	if !w.onTrial {
		return ""
	}
	return kind.Offer(x.is.ID)
}

// missing returns what the route's witness or its lingering predecessor has received in its place.
func (x *watchedRoute) missing() impact.Missing {
	missing := x.tally.Missing()
	if source, isMQTT := x.source.(*mqtt.Session); isMQTT && source.Behind() {
		missing = impact.Missing{} // the witness is ahead of the session's queue
	}
	mayBeSilent := x.keptTopics || switchedOff(x.was)
	if x.lingering != nil && !x.tally.Received() && !mayBeSilent {
		missing.Elsewhere = max(missing.Elsewhere, int(x.lingering.Status().Taken-x.lingeringTaken))
	}
	return missing
}

func (x *watchedRoute) leastElsewhere() int {
	if x.is.From.Share == "" {
		return leastMissed
	}
	return leastShared * max(len(x.next.Bridge.Cluster.Members), 1)
}

// watchBriefly follows a change that no trial protects, and logs its problems.
func (r *Runner) watchBriefly(ctx context.Context, w *watch, witnessed bool) {
	defer w.end()
	var problems []string
	for began := time.Now(); time.Since(began) < maxWatch; {
		if !wait.Sleep(ctx, watchPoll) {
			return
		}
		var mayPass bool
		problems, mayPass = w.failures(r.sessionStatuses())
		undecided := mayPass || (witnessed && len(problems) == 0)
		if !undecided && time.Since(began) >= minWatch {
			break
		}
	}
	found := r.compareFlow(w, true)
	found.Problems = append(problems, found.Problems...)
	w.found.Store(&found)
	for _, problem := range found.Problems {
		r.o.Logger.Warn("the last change has a problem", "problem", problem)
	}
}

// failures describes the changed sessions that do not work, and the changed routes that have begun to fail.
// mayPass is true if one of them may only need more time.
func (w *watch) failures(sessions map[string]bridge.SessionStatus) (problems []string, mayPass bool) {
	for _, id := range w.sessions {
		if s := sessions[id]; !s.Converged {
			problems = append(problems, fmt.Sprintf("session %s: %s", id, s.Detail))
			mayPass = mayPass || !s.Refused
		}
	}
	sessionsWork := len(problems) == 0
	for _, x := range w.routes {
		status, source := x.route.Status(), sessions[x.isSource.ID]
		problem := x.route.Harm(route.Criteria{Routes: len(w.routes)})
		switch {
		case problem != "" || !sessionsWork || !x.wasHealthy:
		case !status.Converged:
			problem = status.Detail
		case source.State == bridge.Connected && !source.Converged:
			problem, mayPass = source.Detail, true
		case status.InFlight > 0 && status.Delivered == x.delivered:
			problem, mayPass = "its target has confirmed no message since the change", true
		}
		if problem != "" {
			problems = append(problems, fmt.Sprintf("route %s: %s", x.is.ID, problem))
		}
	}
	return problems, mayPass
}

package route

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/letters"
	"github.com/guardyn-edge/guardyn/bridge/loop"
	"github.com/guardyn-edge/guardyn/bridge/session"
)

// Config configures a Route.
type Config struct {
	Document *document.Document
	Route    document.Route
	Source   session.Session
	Target   session.Session
	Dead     session.Session // dead-letter session; nil for a file or none
	Secrets  session.Secrets // base directory for a relative dead-letter path
	Origin   string          // the bridge's name, the same on all members
	Owner    string          // see session.Subscription.Owner
	Share    float64         // rejection rate of the route that this one replaces
	Inactive bool            // this member does not hold the target; see SetActive
	Backoff  session.Backoff
	Log      session.Logger
	Now      func() time.Time

	// Previous is the route that this one replaces, if any. It supplies the health baseline and the
	// sample of recent messages.
	Previous *Route
	// Trial is set if the route starts on trial. See Confirm.
	Trial *Trial
	// SourceTerm, TargetTerm and DeadTerm return the lease term of each session, as
	// lease.Keeper.Term does. They are nil for sessions without a lease.
	SourceTerm, TargetTerm, DeadTerm func() uint64
	// Loops is shared by the routes of one runner. If it is nil, the route knows only the sessions
	// of Document.
	Loops *loop.Bridge
	// QueueBytes returns the size of the queue beyond which QoS 0 messages are dropped. It can only lower
	// the limit of 32 MiB, and may be nil.
	QueueBytes func() int
	// SourceQueued counts the bytes in the queues of all routes that share it. It may be nil.
	SourceQueued *atomic.Int64
	// Store takes the dead letters that have no other destination, and may be nil. It must not block, and
	// calls done after one attempt.
	Store func(l letters.Letter, done func(error))
}

// Route forwards messages from a source session to a target. Its work runs on the goroutines that
// deliver messages and confirmations. It starts a goroutine only for a dead-letter file.
type Route struct {
	cfg    Config
	rules  *rules
	since  time.Time
	retry  atomic.Uint64
	letter *letters.File

	discards   bool // a refused message has no dead_letter, so sessions retry doubtful refusals
	reports    bool // the source tells its client of a dropped message, so that is no loss
	redelivers bool // the source keeps unsettled messages for the next connection
	jetStream  bool // the source is a stream

	mu       sync.Mutex
	tenure   *tenure
	trial    *trial  // nil outside a trial
	held     []*work // unsettled until the trial is decided
	sample   sample
	waiting  queue
	requeued int              // how many messages at the front of waiting are already counted as taken
	open     map[*work]bool   // in flight
	lanes    map[string]*lane // per-topic queues, if the target is unordered
	seq      uint64
	pumping  bool
	paused   bool
	active   bool // this member may send to the target
	leaving  bool // it has left its shared subscription group; see LeaveGroup
	starting bool // waiting for the previous route's unsettled messages
	stopped  bool
	quiet    chan struct{} // closed when nothing is in flight; nil unless Wait needs it
	counts   counts
	health   health
	err      string
	stuck    string // current dead-letter write error, if any
	loss     session.LatestLoss
	earlier  earlier

	loopLogged time.Time
}

// counts holds message totals since the route started.
type counts struct {
	taken, filtered, failed, delivered, refused, looped   uint64
	expired, oversized, downgraded, overflowed, unmatched uint64
}

// work is one message in flight.
type work struct {
	d        *session.Delivery
	out      *session.Outgoing
	captures [][]string
	seq      uint64
	tenure   *tenure
	sent     time.Time // zero while it waits in a lane

	trial         *trial // the trial during which it was taken, if any
	provisional   bool   // the previous route might deliver it, so a refusal is not final
	filtered      bool   // held because the trial's filter excludes it
	storedOnTrial bool   // see storeIfRare
}

// lane queues the messages of one topic behind the one being sent.
type lane struct{ waiting []*work }

// New creates a route. It receives no messages until Start is called.
func New(cfg Config) *Route {
	if cfg.Loops == nil {
		cfg.Loops = loop.New(cfg.Origin, "")
		cfg.Loops.Add(cfg.Document)
	}
	r := &Route{
		cfg: cfg, since: cfg.Now(), open: map[*work]bool{}, active: !cfg.Inactive,
		rules: newRules(cfg.Document, cfg.Route, &cfg), health: health{share: cfg.Share},
		waiting: queue{total: cfg.SourceQueued},
	}
	r.tenure = r.newTenure(r.terms())
	if cfg.Trial != nil {
		r.trial = &trial{Trial: *cfg.Trial, blocked: map[string]bool{}}
	}
	if cfg.Previous != nil {
		r.inherit(cfg.Previous)
	}
	from, _ := cfg.Document.Session(cfg.Route.From.Session)
	r.reports, r.redelivers = from.Kind == document.HTTP, from.Redelivers()
	r.jetStream = from.Kind == document.NATS && !from.Core
	r.discards = cfg.Route.DeadLetter.IsZero() && !r.reports
	if !cfg.Target.Ordered() {
		r.lanes = map[string]*lane{}
	}
	if cfg.Route.DeadLetter.File != "" {
		r.letter = letters.Open(cfg.Secrets.Path(document.File(cfg.Route.DeadLetter.File)), cfg.Backoff, r.unwritten, r.mended)
	}
	return r
}

// SubscriptionOf returns the subscription that r needs from its source.
func SubscriptionOf(r document.Route, origin string) session.Subscription {
	return session.Subscription{
		Filter: r.From.Topic, Share: r.From.Share, QoS: r.From.QoS, Stream: r.From.Stream, Name: "gdn-" + origin + "-" + r.ID, InFlight: r.InFlight,
		Start: r.From.Start, Consumer: r.From.Consumer,
	}
}

// Start subscribes to the source and begins forwarding. If prior is not nil, Start calls it after
// subscribing. It must stop the route being replaced and return that route's unsettled messages,
// which are forwarded first.
func (r *Route) Start(prior func() []*session.Delivery) {
	r.mu.Lock()
	active := r.active
	r.starting = true
	r.mu.Unlock()
	if active || r.durable() {
		r.subscribe(!active && r.sharesQueue(), false)
	}
	var left []*session.Delivery
	term := termOf(r.cfg.SourceTerm)
	if prior != nil {
		left = prior()
	}
	r.continueCounts(len(left))
	r.set(func() {
		if r.checkLeases(); r.tenure.source == term {
			r.waiting.replace(append(left, r.waiting.all...))
		}
		r.starting = false
	})
}

func (r *Route) subscribe(passive, leaving bool) {
	s := SubscriptionOf(r.cfg.Route, r.cfg.Origin)
	s.Owner, s.Passive, s.Leaving = r.cfg.Owner, passive, leaving
	r.cfg.Source.Subscribe(r.cfg.Route.ID, s, r.take)
}

// Pause stops processing new messages. They stay queued and unsettled.
func (r *Route) Pause() { r.set(func() { r.paused = true }) }

// Resume continues processing after Pause.
func (r *Route) Resume() { r.set(func() { r.paused = false }) }

// SetActive sets whether this member may send to the target. An inactive route processes no
// messages. Unless its source is durable, it also unsubscribes, so that other members of the group
// receive them.
func (r *Route) SetActive(ctx context.Context, active bool) {
	r.mu.Lock()
	changed := r.active != active && !r.stopped
	r.active, r.leaving = active, r.leaving && !active
	r.mu.Unlock()
	switch {
	case !changed:
	case active:
		r.subscribe(false, false)
	case !r.durable():
		r.cfg.Source.Unsubscribe(ctx, r.cfg.Route.ID)
		r.giveBack()
	}
	r.pump()
}

// LeaveGroup takes an inactive route out of its durable shared subscription. Call it only while
// another member serves the route, because a group without subscribers loses its messages.
func (r *Route) LeaveGroup() {
	r.mu.Lock()
	leave := !r.active && !r.stopped && !r.leaving && r.sharesQueue()
	r.leaving = r.leaving || leave
	r.mu.Unlock()
	if leave {
		r.subscribe(true, true)
	}
}

// sharesQueue reports whether the broker divides the messages among the members' durable sessions.
func (r *Route) sharesQueue() bool {
	s, _ := r.cfg.Document.Session(r.cfg.Route.From.Session)
	return s.Durable() && !s.Exclusive && r.cfg.Route.From.Share != ""
}

// durable reports whether the source session is durable.
func (r *Route) durable() bool {
	s, _ := r.cfg.Document.Session(r.cfg.Route.From.Session)
	return s.Durable()
}

// giveBack returns unsettled messages to a source that supports it, so that another member can
// deliver them. Messages already sent to the target may arrive twice.
func (r *Route) giveBack() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.active || r.stopped {
		return
	}
	r.recall(r.tenure.leaseTerms)
	r.waiting.replace(slices.DeleteFunc(r.waiting.all, (*session.Delivery).Return))
	r.requeued = min(r.requeued, len(r.waiting.all))
	r.signalIdle()
}

func (r *Route) set(f func()) {
	r.mu.Lock()
	f()
	r.mu.Unlock()
	r.pump()
}

// take queues an incoming message. It is the route's session.Sink.
func (r *Route) take(d *session.Delivery) {
	r.mu.Lock()
	if r.checkLeases(); r.tenure.source == 0 {
		r.mu.Unlock()
		return // the source redelivers it to the lease holder
	}
	if d.Received.IsZero() {
		d.Received = r.cfg.Now()
	}
	if !r.stopped && r.waiting.push(d, r.cfg.QueueBytes) {
		r.pumpLocked(d.Received)
		r.mu.Unlock()
		return
	}
	overflowed := !r.stopped
	if overflowed {
		r.counts.taken++
		r.counts.overflowed++
		r.err = overflowDetail
	}
	r.mu.Unlock()
	if overflowed {
		r.noteLoss(overflowDetail)
	}
	if d.QoS == 0 {
		d.Drop("the route is stopped, or its queue is full")
	}
}

const overflowDetail = "dropped QoS 0 or core NATS messages, because the route's queue was full: " +
	"use QoS 1 or JetStream, or check the target, in_flight and the memory limit"

// pump processes queued messages up to the in_flight limit. To preserve order, only one goroutine
// pumps at a time. Concurrent calls return immediately.
func (r *Route) pump() {
	r.mu.Lock()
	r.pumpLocked(time.Time{})
	r.mu.Unlock()
}

// pumpLocked is pump for a caller that holds r.mu, which it releases for each message. A caller that
// has just read the clock passes now, and any other passes zero.
func (r *Route) pumpLocked(now time.Time) {
	if r.pumping {
		return
	}
	r.pumping = true
	for r.checkLeases(); !r.stopped && !r.starting && r.ready() && len(r.open) < r.cfg.Route.InFlight; r.checkLeases() {
		if now.IsZero() {
			now = r.cfg.Now()
		}
		w := &work{d: r.waiting.pop(), seq: r.seq, tenure: r.tenure, sent: now, trial: r.trial}
		r.seq++
		r.open[w] = true
		if r.requeued > 0 {
			r.requeued--
		} else {
			r.health.rotate(&r.counts)
			r.counts.taken++
			r.sample.add(w.d, now)
		}
		r.mu.Unlock()
		r.work(w)
		r.mu.Lock()
		now = time.Time{}
	}
	r.pumping = false
}

// work forwards, discards or dead-letters one message.
func (r *Route) work(w *work) {
	act, err := r.prepare(w)
	if w.trial != nil && r.holdForTrial(w, act, err) {
		return
	}
	switch act {
	case oversized:
		r.count(&r.counts.oversized)
		r.noteLoss(err.Error())
		r.bury(w, err)
	case unmatched:
		r.unmatched(w)
	case send:
		if r.mayGo(w) {
			r.cfg.Target.Send(w.out)
		}
	case refuse:
		r.refuse(w, err)
	case fail:
		r.countFailure(&r.counts.failed)
		r.bury(w, err)
	case looped:
		r.endLoop(w)
	case drop:
		r.exclude(w)
	}
}

// exclude settles a message that the document tells the route not to forward.
func (r *Route) exclude(w *work) {
	r.count(&r.counts.filtered)
	if w.d.Resent {
		r.drop(w, "the route's filter or from.topic excludes it")
	} else {
		r.settle(w)
	}
}

// unmatched handles a message outside the route's filter. A JetStream consumer can have those by design.
func (r *Route) unmatched(w *work) {
	if r.jetStream || w.d.Resent {
		r.exclude(w)
		return
	}
	r.count(&r.counts.unmatched)
	err := fmt.Errorf("a message on %.100q matches no route: it arrived for an earlier from.topic, "+
		"or the broker has rewritten its topic", w.d.Topic)
	if r.mayBeDeadLetter(w.d) {
		r.drop(w, err.Error())
	} else {
		r.reject(w, err)
	}
}

// mayGo reports whether w can be sent now. If not, it queues w behind the in-flight message with
// the same topic.
func (r *Route) mayGo(w *work) bool {
	if r.lanes == nil {
		return true
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if w.tenure != r.tenure {
		return false
	}
	if l := r.lanes[w.d.Topic]; l != nil {
		w.sent = time.Time{}
		l.waiting = append(l.waiting, w)
		return false
	}
	r.lanes[w.d.Topic] = &lane{}
	return true
}

// next sends the next queued message with the same topic as w.
func (r *Route) next(w *work) {
	if r.lanes == nil || w.out == nil {
		return
	}
	r.mu.Lock()
	l := r.lanes[w.d.Topic]
	if l == nil || w.tenure.withdrawn.Load() {
		r.mu.Unlock()
		return
	}
	if len(l.waiting) == 0 {
		delete(r.lanes, w.d.Topic)
		r.mu.Unlock()
		return
	}
	following := l.waiting[0]
	l.waiting = l.waiting[1:]
	following.sent = r.cfg.Now()
	r.mu.Unlock()
	r.cfg.Target.Send(following.out)
}

// answered handles the target's result for w.
func (r *Route) answered(w *work, err error) {
	switch {
	case err == nil:
		r.mu.Lock()
		r.counts.delivered++
		if w.out.Downgraded {
			r.counts.downgraded++
		}
		r.health.failures = 0
		r.health.responded(w.sent, r.cfg.Now())
		r.mu.Unlock()
		r.settle(w)
	case w.tenure.ended():
		return // the message now belongs to a successor, a later tenure or the source
	case errors.Is(err, session.ErrExpired):
		r.count(&r.counts.expired)
		r.drop(w, err.Error())
	case isRefusal(err):
		if !w.provisional || !r.holdRefused(w, err) {
			r.refuse(w, err)
		}
	default:
		return // still unsettled: Stop returns it, or the source redelivers it
	}
	r.next(w)
	r.pump()
}

// settle acknowledges w to its source and frees its in-flight slot.
func (r *Route) settle(w *work) {
	w.d.Settle()
	r.end(w)
}

// drop settles w as undelivered and frees its in-flight slot. A message that is not delivered,
// filtered, an echo or a dead letter ends here, so that no loss goes unreported.
func (r *Route) drop(w *work, reason string) {
	if senderHasIt := r.reports || w.d.Resent; !senderHasIt {
		r.noteLoss(fmt.Sprintf("lost a message on %.100q: %s", w.d.Topic, reason))
	}
	r.mu.Lock()
	r.err = reason
	r.mu.Unlock()
	w.d.Drop(reason)
	r.end(w)
}

func (r *Route) end(w *work) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.open, w)
	r.signalIdle()
}

// signalIdle wakes Wait if the route is idle. The caller must hold r.mu.
func (r *Route) signalIdle() {
	if r.quiet != nil && r.idle() {
		close(r.quiet)
		r.quiet = nil
	}
}

// idle reports whether no message is in flight or ready to process. The caller must hold r.mu.
func (r *Route) idle() bool {
	return len(r.open) == 0 && !r.ready()
}

// ready reports whether a queued message may be processed. The caller must hold r.mu.
func (r *Route) ready() bool {
	return len(r.waiting.all) > 0 && !r.paused && r.active && r.tenure.held() && len(r.held) < maxHeld
}

// Wait blocks until no message is in flight and, unless the route is paused or inactive, the queue
// is empty. If ctx ends first, the error gives the number of unconfirmed messages.
func (r *Route) Wait(ctx context.Context) error {
	for {
		r.mu.Lock()
		if r.stopped || r.idle() {
			r.mu.Unlock()
			return nil
		}
		if r.quiet == nil {
			r.quiet = make(chan struct{})
		}
		quiet, left := r.quiet, len(r.open)
		r.mu.Unlock()
		select {
		case <-quiet:
		case <-ctx.Done():
			return fmt.Errorf("route %s: the target has not confirmed %d messages", r.cfg.Route.ID, left)
		}
	}
}

// WouldLoseBacklog reports whether the route is working through queued messages that a stop would lose,
// because their source does not deliver them again.
func (r *Route) WouldLoseBacklog() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.reports || !r.ready() {
		return false
	}
	return !r.redelivers || slices.ContainsFunc(r.waiting.all, func(d *session.Delivery) bool { return d.QoS == 0 })
}

// Unsubscribe ends the subscription. Messages already received are still processed.
func (r *Route) Unsubscribe(ctx context.Context) { r.cfg.Source.Unsubscribe(ctx, r.cfg.Route.ID) }

// Stop stops the route and returns its unsettled messages in order. A message that the target
// confirms later is still settled.
func (r *Route) Stop() []*session.Delivery {
	r.mu.Lock()
	r.checkLeases()
	r.stopped = true
	r.recall(r.tenure.leaseTerms)
	left := r.waiting.all
	r.waiting.replace(nil)
	r.signalIdle()
	letter := r.letter
	r.mu.Unlock()
	if letter != nil {
		letter.Close()
	}
	for _, s := range []session.Session{r.cfg.Target, r.cfg.Dead} {
		if p, ok := s.(session.Purger); ok {
			p.PurgeWithdrawn()
		}
	}
	return left
}

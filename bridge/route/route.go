package route

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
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
	Share    float64         // rejection rate of the route that this one replaces
	Inactive bool            // this member does not hold the target; see SetActive
	Backoff  session.Backoff
	Log      session.Logger
	Now      func() time.Time
}

// Route forwards messages from a source session to a target. Its work runs on the goroutines that
// deliver messages and confirmations. It starts a goroutine only for a dead-letter file.
type Route struct {
	cfg    Config
	path   path
	style  styles
	since  time.Time
	retry  atomic.Uint64
	letter *letterFile

	discards  bool        // a refused message would be lost
	withdrawn atomic.Bool // set by Stop: unsettled messages belong to the successor or the source

	mu       sync.Mutex
	waiting  []*session.Delivery
	open     map[*work]bool   // in flight
	lanes    map[string]*lane // per-topic queues, if the target is unordered
	seq      uint64
	pumping  bool
	paused   bool
	active   bool // this member may send to the target
	starting bool // waiting for the previous route's unsettled messages
	stopped  bool
	quiet    chan struct{} // closed and replaced when nothing is in flight; see idle
	counts   counts
	marked   counts // counts at the last swap
	share    float64
	err      string
	stuck    string // current dead-letter write error, if any

	loopLogged time.Time
}

// counts holds message totals since the route started.
type counts struct{ taken, filtered, failed, delivered, refused, looped uint64 }

// work is one message in flight.
type work struct {
	d        *session.Delivery
	out      *session.Outgoing
	captures [][]string
	seq      uint64
}

// lane queues the messages of one topic behind the one being sent.
type lane struct{ waiting []*work }

// New creates a route. It receives no messages until Start is called.
func New(cfg Config) *Route {
	r := &Route{
		cfg: cfg, since: cfg.Now(), open: map[*work]bool{}, quiet: make(chan struct{}), share: cfg.Share, active: !cfg.Inactive,
		style: stylesOf(cfg.Document, cfg.Route), path: pathOf(cfg.Document, cfg.Route, cfg.Origin, thisMachine()),
	}
	// An HTTP source reports a refusal to its client, which still has the message.
	from, _ := cfg.Document.Session(cfg.Route.From.Session)
	r.discards = cfg.Route.DeadLetter.IsZero() && from.Kind != document.HTTP
	if !cfg.Target.Ordered() {
		r.lanes = map[string]*lane{}
	}
	if cfg.Route.DeadLetter.File != "" {
		r.letter = newLetterFile(cfg.Secrets.Path(document.File(cfg.Route.DeadLetter.File)), cfg.Backoff, r.unwritten, r.mended)
	}
	return r
}

// SubscriptionOf returns the subscription that r needs from its source.
func SubscriptionOf(r document.Route, origin string) session.Subscription {
	return session.Subscription{
		Filter: r.From.Topic, Share: r.From.Share, QoS: r.From.QoS, Stream: r.From.Stream, Name: "gdn-" + origin + "-" + r.ID, InFlight: r.InFlight,
	}
}

// Start subscribes to the source and begins forwarding. If prior is not nil, Start calls it after
// subscribing. It must stop the route being replaced and return that route's unsettled messages,
// which are forwarded first.
func (r *Route) Start(prior func() []*session.Delivery) {
	r.mu.Lock()
	takes := r.active || r.durable()
	r.starting = true
	r.mu.Unlock()
	if takes {
		r.subscribe()
	}
	var left []*session.Delivery
	if prior != nil {
		left = prior()
	}
	r.set(func() {
		r.waiting = append(left, r.waiting...)
		r.starting = false
	})
}

func (r *Route) subscribe() {
	r.cfg.Source.Subscribe(r.cfg.Route.ID, SubscriptionOf(r.cfg.Route, r.cfg.Origin), r.take)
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
	r.active = active
	r.mu.Unlock()
	switch {
	case !changed || r.durable():
	case active:
		r.subscribe()
	default:
		r.cfg.Source.Unsubscribe(ctx, r.cfg.Route.ID)
		r.giveBack()
	}
	r.pump()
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
	open := make([]*work, 0, len(r.open))
	for w := range r.open {
		open = append(open, w)
	}
	slices.SortFunc(open, func(a, b *work) int { return int(int64(a.seq) - int64(b.seq)) })
	for _, w := range open {
		if w.d.Return() {
			delete(r.open, w)
		}
	}
	r.waiting = slices.DeleteFunc(r.waiting, (*session.Delivery).Return)
	if r.idle() {
		close(r.quiet)
		r.quiet = make(chan struct{})
	}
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
	if r.stopped || d.QoS == 0 && len(r.waiting) >= max(maxWaiting, 4*r.cfg.Route.InFlight) {
		if !r.stopped {
			r.counts.taken++
			r.counts.refused++
			r.err = "dropping QoS 0 messages because they arrive faster than the target accepts them"
		}
		r.mu.Unlock()
		if d.QoS == 0 {
			d.Settle()
		}
		return
	}
	r.waiting = append(r.waiting, d)
	r.mu.Unlock()
	r.pump()
}

// pump processes queued messages up to the in_flight limit. To preserve order, only one goroutine
// pumps at a time. Concurrent calls return immediately.
func (r *Route) pump() {
	r.mu.Lock()
	if r.pumping {
		r.mu.Unlock()
		return
	}
	r.pumping = true
	for !r.stopped && !r.starting && !r.paused && r.active && len(r.waiting) > 0 && len(r.open) < r.cfg.Route.InFlight {
		w := &work{d: r.waiting[0], seq: r.seq}
		r.seq++
		r.waiting[0] = nil
		if r.waiting = r.waiting[1:]; len(r.waiting) == 0 {
			r.waiting = nil
		}
		r.open[w] = true
		r.counts.taken++
		r.mu.Unlock()
		r.work(w)
		r.mu.Lock()
	}
	r.pumping = false
	r.mu.Unlock()
}

// work forwards, discards or dead-letters one message.
func (r *Route) work(w *work) {
	verdict, err := r.prepare(w)
	switch verdict {
	case send:
		if r.mayGo(w) {
			r.cfg.Target.Send(w.out)
		}
	case refuse:
		r.refuse(w, err)
	case fail:
		r.mu.Lock()
		r.counts.failed++
		r.mu.Unlock()
		r.bury(w, err)
	case loop:
		r.countLoop(w.d)
		r.settle(w)
	case drop:
		r.mu.Lock()
		r.counts.filtered++
		r.mu.Unlock()
		r.settle(w)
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
	if l := r.lanes[w.d.Topic]; l != nil {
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
	if l == nil || r.stopped {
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
	r.mu.Unlock()
	r.cfg.Target.Send(following.out)
}

// answered handles the target's result for w.
func (r *Route) answered(w *work, err error) {
	var refusal *session.Refusal
	switch {
	case err == nil:
		r.mu.Lock()
		r.counts.delivered++
		r.mu.Unlock()
		r.settle(w)
	case errors.As(err, &refusal) && !r.withdrawn.Load():
		r.refuse(w, err)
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

// drop settles w as undelivered and frees its in-flight slot.
func (r *Route) drop(w *work, reason string) {
	w.d.Drop(reason)
	r.end(w)
}

func (r *Route) end(w *work) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.open, w)
	if r.idle() {
		close(r.quiet)
		r.quiet = make(chan struct{})
	}
}

// idle reports whether no message is in flight or ready to process. The caller must hold r.mu.
func (r *Route) idle() bool {
	return len(r.open) == 0 && (r.paused || !r.active || len(r.waiting) == 0)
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
		quiet, left := r.quiet, len(r.open)
		r.mu.Unlock()
		select {
		case <-quiet:
		case <-ctx.Done():
			return fmt.Errorf("route %s: the target has not confirmed %d messages", r.cfg.Route.ID, left)
		}
	}
}

// Unsubscribe ends the subscription. Messages already received are still processed.
func (r *Route) Unsubscribe(ctx context.Context) { r.cfg.Source.Unsubscribe(ctx, r.cfg.Route.ID) }

// Stop stops the route and returns its unsettled messages in order. A message that the target
// confirms later is still settled.
func (r *Route) Stop() []*session.Delivery {
	r.mu.Lock()
	r.stopped = true
	r.withdrawn.Store(true)
	open := make([]*work, 0, len(r.open))
	for w := range r.open {
		open = append(open, w)
	}
	slices.SortFunc(open, func(a, b *work) int { return int(int64(a.seq) - int64(b.seq)) })
	left := make([]*session.Delivery, 0, len(open)+len(r.waiting))
	for _, w := range open {
		left = append(left, w.d)
	}
	left = append(left, r.waiting...)
	r.waiting = nil
	close(r.quiet)
	r.quiet = make(chan struct{})
	letter := r.letter
	r.mu.Unlock()
	if letter != nil {
		letter.close()
	}
	return left
}

// Mark starts a new health measurement period. The rejection rate so far becomes the baseline.
func (r *Route) Mark() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now := share(r.counts, r.marked); r.counts.taken > r.marked.taken {
		r.share = now
	}
	r.marked = r.counts
}

// Share returns the fraction of messages rejected since the last Mark, or the baseline if none have
// arrived.
func (r *Route) Share() float64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.counts.taken == r.marked.taken {
		return r.share
	}
	return share(r.counts, r.marked)
}

func share(now, then counts) float64 {
	if now.taken == then.taken {
		return 0
	}
	return float64(now.refused-then.refused) / float64(now.taken-then.taken)
}

// Status returns the route's counters and health, without considering its sessions.
func (r *Route) Status() bridge.RouteStatus {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.counts
	s := bridge.RouteStatus{
		ID: r.cfg.Route.ID, Since: r.since, Taken: c.taken, Filtered: c.filtered, Failed: c.failed, Delivered: c.delivered, Refused: c.refused, Looped: c.looped,
		Retried: r.retry.Load(), InFlight: len(r.open), LastError: r.err, Converged: true,
	}
	if r.stuck != "" {
		s.LastError = r.stuck
	}
	rise := (share(c, r.marked) - r.share) * 10000
	if margin := float64(r.cfg.Route.HealthMargin); rise > margin {
		s.Converged = false
		s.Detail = fmt.Sprintf("the target rejects %.2f%% of messages, up from %.2f%%: %s", share(c, r.marked)*100, r.share*100, r.err)
	}
	return s
}

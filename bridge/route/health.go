package route

import (
	"cmp"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/protocol/verdict"
)

const (
	// stallAfter is how long a message may stay unconfirmed before Status reports it as stalled.
	stallAfter = 10 * time.Second
	// lateAfter is how long a message may stay in the bridge, even while others make progress.
	lateAfter = 30 * time.Second
	// period is the number of messages in a measurement period. Recent rates cover the current
	// period and the one before it.
	period = 512
	// failureRun is how many failures without a delivery degrade a route whose baseline is as bad.
	failureRun = 16
	// recoverAfter is how long failures degrade a route after the latest, unless messages were lost.
	recoverAfter = time.Minute
)

// health holds the measurements that a route's counts are compared with. Route.mu guards it.
type health struct {
	marked   counts  // counts at the last swap
	share    float64 // rejection rate before the last swap
	baseline counts  // recent outcomes before the last swap

	older, newer counts // counts at the start of the previous and the current period
	failures     uint64 // since the last delivery

	failedAt time.Time // of the latest failure or refusal
	forgiven counts    // counts when the route last failed after a recovery

	rejectedAt time.Time // see reject
	rejection  string

	lastResponse time.Time     // when the target last confirmed a message
	newestSent   time.Time     // when the newest confirmed message was sent
	fastest      time.Duration // shortest time to a confirmation; 0 if unknown
}

func (h *health) rotate(now *counts) {
	if now.taken-h.newer.taken >= period {
		h.older, h.newer = h.newer, *now
	}
}

func (h *health) responded(sent, now time.Time) {
	h.lastResponse = now
	if sent.After(h.newestSent) {
		h.newestSent = sent
	}
	if took := max(now.Sub(sent), 1); h.fastest == 0 || took < h.fastest {
		h.fastest = took
	}
}

// since returns the outcomes that matter for health between then and c.
func (c counts) since(then counts) counts {
	return counts{
		taken: c.taken - then.taken, filtered: c.filtered - then.filtered, failed: c.failed - then.failed,
		delivered: c.delivered - then.delivered, refused: c.refused - then.refused,
	}
}

// failures returns the failed and refused messages among all finished ones.
func (c counts) failures() verdict.Proportion {
	return verdict.Proportion{Failed: c.failed + c.refused, Total: c.failed + c.refused + c.delivered + c.filtered}
}

// refusals returns the refused messages among those that passed the filter.
func (c counts) refusals() verdict.Proportion {
	return verdict.Proportion{Failed: c.refused, Total: c.refused + c.delivered}
}

func (r *Route) count(n *uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	*n++
}

func (r *Route) countFailure(n *uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.failing() {
		r.health.forgiven = r.counts
	}
	*n++
	r.health.failures++
	r.health.failedAt = r.cfg.Now()
}

// failing reports whether failures so far still count against the route. The caller must hold r.mu.
func (r *Route) failing() bool {
	return r.trial != nil || r.cfg.Now().Sub(r.health.failedAt) < recoverAfter
}

// unforgiven is like since, without the failures from which the route has recovered. The caller must
// hold r.mu.
func (r *Route) unforgiven(then counts) counts {
	then.failed = max(then.failed, r.health.forgiven.failed)
	then.refused = max(then.refused, r.health.forgiven.refused)
	return r.counts.since(then)
}

// reject dead-letters a message that the route must not forward, and degrades the route whatever its
// failure rate.
func (r *Route) reject(w *work, why error) {
	r.mu.Lock()
	first := r.recentRejection() == ""
	r.health.rejectedAt, r.health.rejection = r.cfg.Now(), why.Error()
	r.mu.Unlock()
	if first && !r.cfg.Route.DeadLetter.IsZero() {
		r.cfg.Log.Warn("the route is storing messages as dead letters", "route", r.cfg.Route.ID, "reason", why.Error())
	}
	r.bury(w, why)
}

// recentRejection returns the reason of a recent call of reject, or "". The caller must hold r.mu.
func (r *Route) recentRejection() string {
	if r.cfg.Now().Sub(r.health.rejectedAt) >= recoverAfter {
		return ""
	}
	return r.health.rejection
}

// failureDetail describes a failure rate that degrades the route, or returns "". The caller must hold
// r.mu.
func (r *Route) failureDetail() string {
	if !r.failing() {
		return ""
	}
	h, test := &r.health, r.rules.test(1)
	share, recent := r.shareOf(r.unforgiven(h.marked)), r.unforgiven(h.older).failures()
	switch {
	case share-h.share > test.Margin:
		return fmt.Sprintf("%.2f%% of messages cannot be delivered, up from %.2f%%: %s", share*100, h.share*100, r.err)
	case test.Compare(h.baseline.failures().PresumeHealthy(), recent) == verdict.Clear:
		return describeRise("failed", h.baseline.failures(), recent, r.err)
	case h.failures >= failureRun && recent.Rate() > test.Margin:
		return fmt.Sprintf("%d messages have failed since the last delivery: %s", h.failures, r.err)
	}
	return ""
}

// noteLoss degrades the route for a message that will not reach the target.
func (r *Route) noteLoss(detail string) {
	r.mu.Lock()
	first := r.loss.Note(r.cfg.Now(), detail)
	r.mu.Unlock()
	if first {
		r.cfg.Log.Warn("the route is losing messages", "route", r.cfg.Route.ID, "reason", detail)
	}
}

// history returns the baseline for the next change. An unconfirmed trial or a few messages do not
// replace the current baseline. The caller must hold r.mu.
func (r *Route) history() counts {
	recent := r.counts.since(r.health.older)
	if r.trial != nil || recent.taken < min(r.health.baseline.taken, period/8) {
		return r.health.baseline
	}
	return recent
}

// inherit copies the measurements of the route that r replaces. r has not started yet.
func (r *Route) inherit(previous *Route) {
	previous.mu.Lock()
	defer previous.mu.Unlock()
	r.health.share, r.health.baseline, r.health.fastest = previous.share(), previous.history(), previous.health.fastest
	if previous.cfg.Route.From.Session == r.cfg.Route.From.Session {
		r.sample, previous.sample = previous.sample, sample{}
	}
	if t := r.trial; t != nil {
		t.previous = previous.rules
		t.replayed = r.sample.working
		t.filterWorks = t.MayExcludeAll || r.cfg.Route.Filter == nil || r.cfg.Route.Filter.String() == r.sample.passed
	}
}

// Mark starts a new health measurement period. The failure rate so far becomes the baseline.
func (r *Route) Mark() {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := &r.health
	h.share, h.baseline = r.share(), r.history()
	h.marked, h.older, h.newer = r.counts, r.counts, r.counts
}

// Share returns the fraction of messages rejected since the last Mark, or the baseline if none have
// arrived.
func (r *Route) Share() float64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.share()
}

func (r *Route) share() float64 { return r.shareOf(r.counts.since(r.health.marked)) }

func (r *Route) shareOf(c counts) float64 {
	if c.taken == 0 || r.trial != nil {
		return r.health.share
	}
	return float64(c.refused) / float64(c.taken)
}

// stalled counts the messages that have been unconfirmed for longer than limit. blocked means that
// the target has confirmed nothing else in that time either. A target that is merely slow gets more
// time, and so does a queue that keeps moving. The caller must hold r.mu.
func (r *Route) stalled(limit time.Duration) (n int, blocked bool) {
	cutoff := r.cfg.Now().Add(-max(limit, 3*r.health.fastest))
	silent := !r.health.lastResponse.After(cutoff)
	for w := range r.open {
		if !w.sent.IsZero() && !w.sent.After(cutoff) && (silent || w.sent.Before(r.health.newestSent)) {
			n++
		}
	}
	return n, silent && n > 0
}

// oldestAges returns how long ago the route received its oldest message that awaits the target, and its
// oldest held one. The caller must hold r.mu.
func (r *Route) oldestAges() (pending, held time.Duration) {
	now := r.cfg.Now()
	age := func(d *session.Delivery) time.Duration {
		return now.Sub(cmp.Or(d.Received, r.since)) // the caller of Start may have set no time
	}
	if len(r.waiting.all) > 0 {
		pending = age(r.waiting.all[0])
	}
	for w := range r.open {
		pending = max(pending, age(w.d))
	}
	for _, w := range r.held {
		held = max(held, age(w.d))
	}
	return pending, held
}

// Status returns the route's counters and health, without considering its sessions.
func (r *Route) Status() bridge.RouteStatus {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.totals()
	s := bridge.RouteStatus{
		ID: r.cfg.Route.ID, Since: r.since, Taken: c.taken, Filtered: c.filtered, Failed: c.failed, Delivered: c.delivered,
		Refused: c.refused, Looped: c.looped, Expired: c.expired, Oversized: c.oversized, Retried: r.retry.Load(),
		Downgraded: c.downgraded, Overflowed: c.overflowed, Unmatched: c.unmatched, InFlight: len(r.open), Held: len(r.held), LastError: r.err,
		Waiting: len(r.waiting.all),
	}
	if r.stuck != "" {
		s.LastError = r.stuck
	}
	s.Stalled, _ = r.stalled(stallAfter)
	pendingAge, heldAge := r.oldestAges()
	s.OldestAgeMillis = max(pendingAge, heldAge).Milliseconds()
	if r.trial != nil {
		s.TrialLetters = r.trial.letters
	}
	switch {
	case !r.active && len(r.waiting.all)+len(r.open) > 0 && termOf(r.cfg.SourceTerm) == r.tenure.source:
		s.Detail = fmt.Sprintf("%d message(s) wait on this member, which does not hold the leases that the route needs; "+
			"to prevent this, make the source exclusive too", len(r.waiting.all)+len(r.open))
	case r.stuck != "":
		s.Detail = r.stuck
	case s.Stalled > 0:
		s.Detail = describeStall(s.Stalled, stallAfter)
	case pendingAge >= lateAfter:
		s.Detail = fmt.Sprintf("the target is slower than the source: a backlog of %d messages has waited for up to %s",
			s.InFlight+s.Waiting, pendingAge.Round(time.Second))
		s.Detail = r.withLoss(s.Detail)
	case heldAge >= lateAfter:
		s.Detail = fmt.Sprintf("the trial has held %d messages for up to %s, and releases them when it ends", s.Held, heldAge.Round(time.Second))
	default:
		s.Detail = cmp.Or(r.withLoss(r.failureDetail()), r.recentRejection())
	}
	s.Converged = s.Detail == ""
	return s
}

// withLoss adds a recent loss to a problem that can last, and must not hide it. The caller must hold r.mu.
func (r *Route) withLoss(problem string) string {
	lost := r.loss.Detail(r.cfg.Now())
	if problem == "" || lost == "" {
		return problem + lost
	}
	return problem + "; " + lost
}

func describeStall(n int, limit time.Duration) string {
	return fmt.Sprintf("delivery has stalled for at least %s; unconfirmed messages: %d", limit, n)
}

func describeRise(what string, before, after verdict.Proportion, cause string) string {
	return fmt.Sprintf("%d of %d messages %s, up from %.2f%%: %.300s", after.Failed, after.Total, what, before.Rate()*100, cause)
}

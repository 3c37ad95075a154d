package route

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/protocol/verdict"
)

// Trial describes how a route on trial differs from the one that it replaces.
type Trial struct {
	SameTarget     bool // the target session is unchanged
	SameDeadLetter bool // the dead-letter destination is unchanged, or there was none
	MayExcludeAll  bool // the operator has accepted a filter that passes nothing
}

// trial is the state of a route on trial.
//
// Each message is also evaluated with the previous rules. A failure that they share is handled at
// once: a revert would not save the message, and holding it would block the source. Any other
// failed message is held until the trial is decided, unless storeIfRare takes it.
type trial struct {
	Trial
	previous *rules // nil for a new route
	replayed uint64 // see sample.working

	// Route.mu guards the remaining fields.
	comparison
	refused uint64          // held or stored after a refusal by the target
	blocked map[string]bool // source topics whose later messages must not overtake a held one

	letters        int    // failures that became dead letters instead of being held
	storedRefusals uint64 // those among them that the target refused
	letterRejected bool   // the dead-letter destination has rejected one
}

// holdForTrial records the action for w and reports whether the caller must skip it.
func (r *Route) holdForTrial(w *work, act action, err error) bool {
	if act != send && act != drop && !act.failed() {
		return false
	}
	t := w.trial
	before, sentBefore, _ := t.previous.evaluate(&w.d.Message)
	if act == send {
		r.releaseFiltered(t)
		w.provisional = before != send || !t.SameTarget || !t.SameDeadLetter || !sameOutput(&sentBefore, &w.out.Message)
		// A provisional refusal discards nothing, so the session can report it without retrying.
		w.out.NoDeadLetter = w.out.NoDeadLetter && !w.provisional
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	t.add(before, act, err)
	switch {
	case act.failed() && !(before.failed() && t.SameDeadLetter):
		if t.working() > 0 && r.storeIfRare(w, t.broken, 0) {
			return false
		}
		r.err, t.blocked[w.d.Topic] = err.Error(), true
	case act == drop && before == send && !t.filterWorks && !r.rules.mayExcludeAll():
		w.filtered = true
	case act == send && t.blocked[w.d.Topic]:
	default:
		return false
	}
	r.hold(w)
	return true
}

// sameOutput reports whether a target would treat two conversions of one message alike. It ignores
// their last property, which names the route.
func sameOutput(a, b *session.Message) bool {
	return a.Topic == b.Topic && a.QoS == b.QoS && a.Retain == b.Retain && a.Text == b.Text && bytes.Equal(a.Payload, b.Payload) &&
		slices.Equal(a.Properties[:len(a.Properties)-1], b.Properties[:len(b.Properties)-1])
}

// releaseFiltered settles the messages that were held in case the filter excludes everything.
func (r *Route) releaseFiltered(t *trial) {
	var release []*work
	r.mu.Lock()
	if !t.filterWorks {
		r.held = slices.DeleteFunc(r.held, func(w *work) bool {
			if w.filtered {
				release = append(release, w)
			}
			return w.filtered
		})
		r.counts.filtered += uint64(len(release))
	}
	r.mu.Unlock()
	for _, w := range release {
		w.d.Settle()
	}
}

// holdRefused records a provisional refusal and reports whether the caller must skip w.
func (r *Route) holdRefused(w *work, err error) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := w.trial
	t.refused++
	refusals := verdict.Proportion{Failed: t.refused, Total: t.refused + r.counts.delivered}
	if r.counts.delivered > 0 && r.storeIfRare(w, refusals, r.health.baseline.refusals().Rate()) {
		t.storedRefusals++
		return false
	}
	r.err = err.Error()
	r.hold(w)
	return true
}

// hold frees w's in-flight slot without settling it. The caller must hold r.mu.
func (r *Route) hold(w *work) {
	if !r.open[w] {
		return // recalled concurrently
	}
	delete(r.open, w)
	if r.trial != nil {
		r.held = append(r.held, w)
	} else {
		r.requeue([]*work{w}) // confirmed concurrently
	}
	r.signalIdle()
}

// Confirm ends the route's trial, if any, and processes the held messages again.
func (r *Route) Confirm() {
	r.set(func() {
		r.requeue(r.held)
		r.trial, r.held = nil, nil
	})
}

// Criteria holds the parameters of Harm.
type Criteria struct {
	Routes     int           // how many routes are evaluated in the same way, across all members
	StallAfter time.Duration // how long a message may stay unconfirmed
	Final      bool          // there is no time to wait for more evidence
	WindowFull time.Duration // how long an MQTT source has been unable to deliver more
}

// Harm describes how the running trial has harmed the route, or returns "". A route that the trial
// did not change is harmed only by a clear rise of its failure rate.
func (r *Route) Harm(c Criteria) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	t, test := r.trial, r.rules.test(c.Routes)
	if t == nil {
		before, after := r.health.baseline.failures(), r.counts.since(r.health.marked).failures()
		if test.Compare(before, after) == verdict.Clear {
			return describeRise("failed", before, after, r.err)
		}
		return ""
	}
	// Held messages can block their source, so more evidence may never arrive. At the end, a kind
	// of failure that is new to the route only has to exceed the margin.
	harmful := func(before, after verdict.Proportion) bool {
		level := test.Compare(before.PresumeHealthy(), after)
		return level == verdict.Clear || c.Final && (level == verdict.Likely || before.Failed == 0 && after.Rate() > test.Margin)
	}
	stalled, blocked := r.stalled(c.StallAfter)
	before, after := r.health.baseline.refusals(), r.counts.refusals()
	countedTwice := min(t.storedRefusals, after.Failed) // they are among the suspects too
	after.Failed -= countedTwice
	after.Total -= countedTwice
	if before.Failed == 0 {
		after.Failed = 0 // the previous route would have had these refusals too
	}
	suspects := t.refused + uint64(stalled)
	after.Failed += suspects
	after.Total += suspects
	breaksMessages := harmful(verdict.Proportion{Total: t.broken.Total}, t.broken)
	keepsFailures := r.trustsDeadLetter(t) && !t.letterRejected
	switch {
	case blocked:
		return describeStall(stalled, c.StallAfter)
	case breaksMessages && !t.hasOneOddMessage():
		return remedy.Attach(t.describeBroken(), correctRoute)
	case breaksMessages && !keepsFailures: // after a confirmation, the odd message might be dropped
		return remedy.Attach(t.describeBroken(), r.wayToAcceptFailures(t))
	case suspects > 0 && harmful(before, after):
		return describeRise("were refused or stalled", before, after, cmp.Or(r.err, "the target has not confirmed them"))
	case c.Final && t.excludesAll(r.rules) >= verdict.Likely:
		return t.describeExcluded(r.cfg.Route.ID)
	}
	return r.holdHarm(t, c.WindowFull)
}

package route

import (
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/protocol/verdict"
)

// A held message blocks its topic, and the acknowledgements of an MQTT source. At 250 messages a second, a
// broker with a window of 32 and a queue of 1,000 begins to drop them after four seconds. With a large
// window they wait in the bridge, and later overflow a subscriber of the target as one burst.
//
// So a rare failure, which the trial would accept anyway, becomes a dead letter at once. Any other hold
// fails the trial before it can cause such a loss, and the restored route forwards its messages.
const (
	// maxFullWindow is how long a hold may keep the source's window full.
	maxFullWindow = time.Second
	// maxBehindHold is half of a broker's usual queue. The rest is for the time that a revert takes.
	maxBehindHold = 500
)

// storeIfRare reports whether the failed message w becomes a dead letter during its trial, and then counts
// it. failures includes w, and usual is their rate before the change. The caller must hold r.mu.
func (r *Route) storeIfRare(w *work, failures verdict.Proportion, usual float64) bool {
	allowed := (usual+r.rules.test(1).Margin)*float64(failures.Total) + 1
	isRare := float64(failures.Failed) <= allowed
	switch {
	case !isRare, !r.trustsDeadLetter(w.trial):
		return false
	case len(r.held) > 0:
		return false // the source is blocked anyway
	case !r.open[w]:
		return false // recalled concurrently
	}
	w.storedOnTrial = true
	w.trial.letters++
	return true
}

// trustsDeadLetter reports whether the route has a dead-letter destination that is not itself on trial.
func (r *Route) trustsDeadLetter(t *trial) bool {
	dead := r.cfg.Route.DeadLetter
	if dead.IsZero() || !t.SameDeadLetter {
		return false
	}
	hadOne := t.previous != nil && !t.previous.route.DeadLetter.IsZero()
	return hadOne || dead.File != "" // a first file was checked before the change
}

// holdUnstored holds a rare failure after all, because its dead-letter destination has rejected it.
func (r *Route) holdUnstored(w *work) {
	r.mu.Lock()
	defer r.mu.Unlock()
	w.trial.letters--
	w.trial.letterRejected = true
	r.hold(w)
}

// working counts the messages that the change has handled without an error, in the trial or the replay
// before it. It is 0 while the filter may exclude everything by mistake. Route.mu is held.
func (t *trial) working() uint64 {
	if !t.filterWorks {
		return 0
	}
	return t.replayed + t.broken.Total - t.broken.Failed
}

// hasOneOddMessage reports whether the change works, except for a single message. On a quiet route, that
// one exceeds any margin. Route.mu is held.
func (t *trial) hasOneOddMessage() bool { return t.broken.Failed == 1 && t.working() > 0 }

// holdHarm describes a hold that must end, with a way to publish the change, or returns "". The caller
// must hold r.mu.
func (r *Route) holdHarm(t *trial, windowFull time.Duration) string {
	if len(r.held) == 0 {
		return ""
	}
	now := r.cfg.Now()
	if window := r.cfg.Route.InFlight; r.jetStream && len(r.held) >= window {
		windowFull = now.Sub(r.held[window-1].sent)
	}
	heldFor := now.Sub(r.held[0].sent)
	if len(r.held) <= maxBehindHold && min(windowFull, heldFor) < maxFullWindow {
		return ""
	}
	const ending = "; the trial ends early, because messages wait for it"
	if slices.ContainsFunc(r.held, func(w *work) bool { return w.filtered }) {
		return t.describeExcluded(r.cfg.Route.ID) + ending
	}
	if t.broken.Failed == 0 { // the target has refused it, or the previous route would fail too
		cause := fmt.Sprintf("a message has failed (%.300s)", r.err)
		return remedy.Attach(cause+ending, r.wayToAcceptFailures(t))
	}
	return remedy.Attach(t.describeBroken()+ending, r.remedyForBroken(t))
}

// remedyForBroken returns the advice for messages that only the new rules fail on. A single one suggests an
// odd message, and more a mistake in the rules. The caller must hold r.mu.
func (r *Route) remedyForBroken(t *trial) string {
	if t.hasOneOddMessage() {
		return r.wayToAcceptFailures(t)
	}
	return correctRoute
}

// wayToAcceptFailures returns the advice for failures that the operator expects. The caller must hold r.mu.
func (r *Route) wayToAcceptFailures(t *trial) string {
	switch {
	case !t.SameDeadLetter:
		return "first remove cluster.confirm_window in a change of its own, because this one alters the dead-letter destination"
	case t.letterRejected:
		return "make the dead-letter destination accept the message"
	case !r.trustsDeadLetter(t):
		return `give the route dead_letter: {file: "file:dead.jsonl"}, which takes rare failures at once`
	}
	return "save it again with a health_margin well above the share of messages that may fail"
}

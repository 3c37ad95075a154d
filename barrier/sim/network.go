package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
)

// Errors caused by network faults and store outages. The caller cannot know whether the call took
// effect.
var (
	errTimeout = errors.New("request timed out")
	errRefused = errors.New("connection refused")
)

// sentEvents maps calls to the events that can trigger faults.
var sentEvents = map[string]string{
	"commit": "commit-sent", "confirm": "confirm-sent", "revert": "revert-sent", "claim": "claim-sent",
	"converge": "converge-sent", "join": "join-sent",
}

// hold delays the next calls of one kind, usually past the caller's timeout.
type hold struct {
	what string
	late time.Duration
	left int // number of calls still to delay
}

// call sends a request to the store: apply is what it does there, done what the caller does with
// the answer. It returns when the last copy of the request reaches the store, or 0 if none does.
func call[T any](p *process, what string, apply func() (T, error), done func(T, error)) (arrival time.Duration) {
	w, life, open := p.w, p.life, true
	due := p.mono() + w.cfg.timeout
	finish := func(v T, err error) {
		if !open {
			return
		}
		open = false
		if err != nil && barrier.Code(err) == "" {
			p.missed++
			w.trace.add(w.now, p.name, "← %s: %v", what, err)
		}
		done(v, err)
	}
	var none T
	// Schedule the timeout only when the response will be slow or lost.
	giveUp := func() {
		if open && p.life == life {
			p.after(due-p.mono(), func() { finish(none, errTimeout) })
		}
	}
	if name, ok := sentEvents[what]; ok {
		w.event(name)
	}
	if p.cutOut {
		w.trace.add(w.now, p.name, "→ %s, cut off", what)
		giveUp()
		return 0
	}
	if w.store.down && w.chance(0.5) {
		p.after(time.Millisecond, func() { finish(none, errRefused) })
		return 0
	}
	chaotic := !w.healed
	arrive := func() {
		switch {
		case p.human && chaotic && w.healed:
			return
		case w.store.down:
			w.trace.add(w.now, "store", "unreachable: %s from %s is lost", what, p.name)
			giveUp()
			return
		}
		v, err := apply()
		applied := w.now
		if w.trace.on {
			w.trace.add(w.now, "store", "%s of %s: %s", what, p.name, outcome(err))
		}
		back, ok := w.transit(p, what, "response to ", 0)
		if !ok || back > w.cfg.timeout/2 {
			giveUp()
		}
		if !ok {
			return
		}
		w.at(w.now+back, func() {
			p.deliver(life, func() {
				if p.cutIn {
					giveUp()
					return
				}
				if open {
					p.missed = 0
					p.seen = max(p.seen, applied)
					finish(v, err)
				}
			})
		})
	}
	there, ok := w.transit(p, what, "", w.heldUp(what))
	if !ok || there > w.cfg.timeout/2 {
		giveUp()
	}
	if ok {
		arrival = w.now + there
		w.at(arrival, arrive)
	}
	if !w.healed && w.chance(w.cfg.twice) {
		if there, ok := w.transit(p, what, "again ", 0); ok {
			arrival = max(arrival, w.now+there)
			w.at(w.now+there, arrive)
		}
	}
	return arrival
}

// heldUp returns the injected delay for a call, if any.
func (w *world) heldUp(what string) time.Duration {
	for i, h := range w.holds {
		if h.what == what {
			if w.holds[i].left--; w.holds[i].left == 0 {
				w.holds = slices.Delete(w.holds, i, i+1)
			}
			return h.late
		}
	}
	return 0
}

func outcome(err error) string {
	if err == nil {
		return "ok"
	}
	return err.Error()
}

// transit returns a message's latency, or false if it is lost.
func (w *world) transit(p *process, what, which string, held time.Duration) (time.Duration, bool) {
	d := time.Millisecond + time.Duration(w.rng.Int64N(int64(10*time.Millisecond)))
	if w.healed {
		return d, true
	}
	if held > 0 {
		w.trace.add(w.now, p.name, "→ %s, held up for %v", what, held)
		return held, true
	}
	if w.chance(w.cfg.loss) {
		w.trace.add(w.now, p.name, "%s%s is lost", which, what)
		return 0, false
	}
	if w.chance(w.cfg.slow) {
		// Favour short delays over long ones.
		most := []time.Duration{time.Second, 5 * time.Second, 30 * time.Second}[w.rng.IntN(3)]
		d = w.between(100*time.Millisecond, most)
		w.trace.add(w.now, p.name, "%s%s takes %v", which, what, d)
	}
	return d, true
}

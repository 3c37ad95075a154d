package route

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/guardyn-edge/guardyn/bridge/session"
)

// leaseTerms holds the lease term of each of a route's sessions. 0 means that the lease is not
// held.
type leaseTerms struct{ source, target, dead uint64 }

func (t leaseTerms) held() bool { return t.source != 0 && t.target != 0 && t.dead != 0 }

func (r *Route) terms() leaseTerms {
	return leaseTerms{termOf(r.cfg.SourceTerm), termOf(r.cfg.TargetTerm), termOf(r.cfg.DeadTerm)}
}

func termOf(term func() uint64) uint64 {
	if term == nil {
		return 1
	}
	return term()
}

// tenure is a period in which a route may send. It ends when a lease changes or the route stops.
// Sessions then discard the messages that were queued during it.
type tenure struct {
	leaseTerms
	withdrawn atomic.Bool
	fenced    func() bool // reports whether a lease has changed; nil if the route needs none
}

func (r *Route) newTenure(terms leaseTerms) *tenure {
	t := &tenure{leaseTerms: terms}
	if r.cfg.SourceTerm != nil || r.cfg.TargetTerm != nil || r.cfg.DeadTerm != nil {
		t.fenced = func() bool { return r.terms() != terms }
	}
	return t
}

func (t *tenure) ended() bool { return t.withdrawn.Load() || t.fenced != nil && t.fenced() }

// checkLeases starts a new tenure if a lease was lost or acquired. The caller must hold r.mu.
//
// Messages received under an earlier source lease are forgotten without being acknowledged. Another
// member may have forwarded them and newer ones since, so sending them could restore stale state.
func (r *Route) checkLeases() {
	if r.tenure.fenced == nil {
		return
	}
	was, now := r.tenure.leaseTerms, r.terms()
	if now == was {
		return
	}
	r.recall(now)
	if now.source != was.source && len(r.waiting.all) > 0 {
		r.cfg.Log.Warn("the source's lease has ended; leaving unacknowledged messages to its next holder",
			"route", r.cfg.Route.ID, "messages", len(r.waiting.all))
		if !r.redelivers {
			r.loss.Note(r.cfg.Now(), fmt.Sprintf("lost %d messages with the lease of a source that is not durable", len(r.waiting.all)))
		}
		r.waiting.replace(nil)
		r.requeued = 0
	}
	r.signalIdle()
}

// recall starts a new tenure and returns all in-flight and held messages to the queue. The caller
// must hold r.mu.
func (r *Route) recall(terms leaseTerms) {
	r.tenure.withdrawn.Store(true)
	r.tenure = r.newTenure(terms)
	r.requeue(slices.AppendSeq(r.held, maps.Keys(r.open)))
	r.held = nil
	clear(r.open)
	clear(r.lanes)
}

// requeue puts messages at the front of the queue in their original order. The caller must hold
// r.mu.
func (r *Route) requeue(all []*work) {
	slices.SortFunc(all, func(a, b *work) int { return cmp.Compare(a.seq, b.seq) })
	front := make([]*session.Delivery, 0, len(all)+len(r.waiting.all))
	for _, w := range all {
		front = append(front, w.d)
	}
	r.waiting.replace(append(front, r.waiting.all...))
	r.requeued += len(all)
}

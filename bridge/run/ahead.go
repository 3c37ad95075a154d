package run

import (
	"context"
	"slices"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/mqtt"
	"github.com/guardyn-edge/guardyn/bridge/route"
	"github.com/guardyn-edge/guardyn/bridge/session"
)

// subscribeAhead starts the new document's subscriptions before old ones end, so that a message which
// matches both is not missed while the old routes drain. A paused placeholder queues the messages of
// each until its route starts. JetStream needs none, because a stream keeps its messages.
func (p *prepared) subscribeAhead(leaving []going) {
	if !slices.ContainsFunc(leaving, func(g going) bool { return g.moved }) {
		return
	}
	continued := map[string]bool{}
	for _, g := range leaving {
		if g.next != nil && sameSource(g.was, *g.next) {
			continued[g.next.ID] = true
		}
	}
	r := p.r
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, u := range r.sessions {
		if source, isMQTT := u.s.(*mqtt.Session); isMQTT {
			source.Anticipate(p.next)
		}
	}
	needs := destinations(p.next)
	p.placeholders = map[string]*route.Route{}
	for _, id := range slices.Concat(p.change.Routes.Start, p.change.Routes.Restart) {
		d, _ := p.next.Route(id)
		from := r.sessions[d.From.Session]
		staysConnected := from != nil && p.units[d.From.Session] == nil
		if continued[id] || !staysConnected || from.doc.Kind == document.NATS || !r.holdsAll(needs[id]) {
			continue
		}
		source := p.sourceOf(d)
		d.ID, d.DeadLetter = id+"+next", document.DeadLetter{} // no route's ID has a plus sign
		placeholder := route.New(route.Config{
			Document: p.next, Route: d, Source: source, Target: from.s, Origin: r.o.Origin, Loops: r.loops,
			Log: r.o.Logger, Now: r.o.Now, SourceTerm: from.term(), QueueBytes: from.queueBytes, SourceQueued: &from.queued,
		})
		placeholder.Pause()
		placeholder.Start(nil)
		p.placeholders[id] = placeholder
	}
}

// inheritance returns the argument for the Start method of a new route: its predecessor's unsettled
// messages, followed by those of its placeholder. The caller must hold the runner's mutex.
func (p *prepared) inheritance(ctx context.Context, id string, previous predecessor) func() []*session.Delivery {
	return func() (all []*session.Delivery) {
		if previous.handOver != nil {
			all = previous.handOver()
		}
		all = append(all, p.bequests[id]...)
		placeholder := p.placeholders[id]
		if placeholder == nil {
			return all
		}
		limited, cancel := context.WithTimeout(ctx, revertWait)
		defer cancel()
		placeholder.Unsubscribe(limited)
		if s := placeholder.Status(); s.Overflowed > 0 {
			p.r.noteLoss("route " + id + ": " + s.LastError)
		}
		return append(all, placeholder.Stop()...)
	}
}

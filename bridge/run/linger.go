package run

import (
	"context"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// Once a durable subscription has ended, its broker queues nothing for it, and a revert cannot bring
// those messages back. A route that a trial removes or points elsewhere therefore lingers: the runner
// runs an interim document, which adds that route and its sessions to the new one, until the trial is
// confirmed. Without a trial, a route that moves to a new session lingers until that has subscribed.

const (
	// lingerSuffix completes the ID of a lingering route whose own ID the new document uses.
	lingerSuffix = ".previous"
	// maxLinger limits how long a route outside a trial waits for its new session.
	maxLinger = 10 * time.Second
	// lingerMargin covers the time that another member needs to connect an exclusive session.
	lingerMargin = time.Second
)

// addLingering replaces p.next with an interim document if some routes must linger.
func (p *prepared) addLingering() {
	if p.old == nil || p.reverting {
		return
	}
	interim := *p.next
	interim.Sessions, interim.Routes = slices.Clone(interim.Sessions), slices.Clone(interim.Routes)
	for _, was := range p.old.Routes {
		if !p.lingers(was) {
			continue
		}
		if source, continues := p.continuation(was.From.Session); continues {
			was.From.Session = source.ID
		}
		if _, taken := p.next.Route(was.ID); taken {
			was.ID += lingerSuffix
		}
		interim.Routes = append(interim.Routes, was)
		for _, id := range []string{was.From.Session, was.To.Session, was.DeadLetter.Session} {
			removed, existed := p.old.Session(id)
			if _, present := interim.Session(id); existed && !present {
				interim.Sessions = append(interim.Sessions, removed)
			}
		}
	}
	if len(interim.Routes) == len(p.next.Routes) {
		return
	}
	valid, err := document.Parse(interim.Canonical())
	if err != nil { // the old routes conflict with the new ones, for example in a loop
		p.r.o.Logger.Warn("removed routes cannot run beside the new ones, so their subscriptions end now", "error", err)
		return
	}
	p.final, p.next, p.change = p.next, valid, document.Compare(p.old, valid)
}

// lingers reports whether the change takes the route from its durable subscription too early.
func (p *prepared) lingers(was document.Route) bool {
	from, _ := p.old.Session(was.From.Session)
	source, continues := p.continuation(from.ID)
	_, idStays := p.next.Session(from.ID)
	if replacedInPlace := idStays && !continues; replacedInPlace || !from.Durable() {
		return false
	}
	hasSuccessor := continues && slices.ContainsFunc(p.next.Routes, func(is document.Route) bool {
		// A route that only shares the subscription forwards nothing in place of this one.
		_, existed := p.old.Route(is.ID)
		takesOver := is.ID == was.ID || !existed
		return takesOver && is.From.Session == source.ID && filterOf(is) == filterOf(was)
	})
	is, _ := p.next.Route(was.ID)
	awaitsSession := is.From.Session != source.ID && p.units[is.From.Session] != nil
	return !hasSuccessor && (p.onTrial || awaitsSession)
}

// continuation returns the session of the new document that resumes a durable one of the old.
func (p *prepared) continuation(id string) (document.Session, bool) {
	was, _ := p.old.Session(id)
	for _, is := range p.next.Sessions {
		if is.Durable() && is.Endpoint() == was.Endpoint() && is.ClientID == was.ClientID {
			return is, true
		}
	}
	return document.Session{}, false
}

// filterOf returns a route's MQTT subscription, as bridge.SubscriptionStatus names it.
func filterOf(d document.Route) string {
	if d.From.Share == "" {
		return d.From.Topic.String()
	}
	return "$share/" + d.From.Share + "/" + d.From.Topic.String()
}

// isLingering reports whether a route of p.next is only part of the interim document.
func (p *prepared) isLingering(id string) bool {
	if p.final == nil {
		return false
	}
	_, stays := p.final.Route(id)
	return !stays
}

// sourceOf returns the session that a route subscribes with. The caller must hold the runner's mutex.
func (p *prepared) sourceOf(d document.Route) session.Session {
	source := p.r.sessions[d.From.Session].s
	if !p.isLingering(d.ID) {
		return p.watch.tap(d.ID, source)
	}
	for _, is := range p.final.Routes {
		if is.ID+lingerSuffix == d.ID && is.From.Session == d.From.Session {
			return yielding{source, is}
		}
	}
	return source
}

// yielding is the source of a lingering route. It skips the messages that the route's new version
// receives too, so that they are not forwarded twice.
type yielding struct {
	session.Session
	successor document.Route
}

// Subscribe implements session.Session.
func (y yielding) Subscribe(route string, s session.Subscription, sink session.Sink) {
	granted := func(sub bridge.SubscriptionStatus) bool {
		return sub.Filter == filterOf(y.successor) && sub.Granted >= 0
	}
	y.Session.Subscribe(route, s, func(d *session.Delivery) {
		if _, both := y.successor.From.Topic.Match(d.Topic); both && slices.ContainsFunc(y.Status().Subscriptions, granted) {
			d.Settle()
		} else {
			sink(d)
		}
	})
}

// finishLater removes the lingering routes in the background, once the given sessions have converged.
// The caller must hold r.mu.
func (r *Runner) finishLater(awaited []*unit) {
	ctx, final := r.ctx, r.final
	if final == nil || ctx.Err() != nil {
		return
	}
	pending := func(u *unit) bool { return !u.status(final.Bridge.Cluster.Members).Converged }
	r.turns.Go(func() {
		limited, cancel := context.WithTimeout(ctx, maxLinger)
		defer cancel()
		for slices.ContainsFunc(awaited, pending) && wait.Sleep(limited, drainCheck) {
		}
		if len(awaited) > 0 {
			wait.Sleep(ctx, lingerMargin)
		}
		if ctx.Err() == nil {
			r.finish(ctx)
		}
	})
}

// finish replaces an interim document with the final one, unless that is still on trial.
func (r *Runner) finish(ctx context.Context) {
	r.swapping.Lock()
	defer r.swapping.Unlock()
	r.mu.Lock()
	interim, final := r.doc, r.final
	r.mu.Unlock()
	if final != nil && !r.onTrial.Load() {
		p := &prepared{r: r, old: interim, next: final, change: document.Compare(interim, final)}
		p.swap(ctx)
	}
}

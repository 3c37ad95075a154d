package run

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/impact"
	"github.com/guardyn-edge/guardyn/bridge/letters"
	"github.com/guardyn-edge/guardyn/bridge/route"
)

// connectGrace is the least time that a trial's messages may wait for a session to connect.
const connectGrace = 5 * time.Second

// running returns the current document, which is nil if the runner is idle, and its routes.
func (r *Runner) running() (*document.Document, map[string]*route.Route) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.doc, maps.Clone(r.routes)
}

// Harm implements bridge.Runner.
func (r *Runner) Harm(soak, healthyFor time.Duration) []string {
	r.mu.Lock()
	doc, routes, excused := cmp.Or(r.final, r.doc), maps.Clone(r.routes), r.excused
	related, sessions := r.related, maps.Clone(r.sessions)
	r.mu.Unlock()
	if doc == nil {
		return nil
	}
	// The store times the soak on its own clock, so the final evaluation starts a little early.
	c := route.Criteria{Routes: len(routes) * len(doc.Bridge.Cluster.Members), StallAfter: soak / 2, Final: healthyFor >= soak-soak/5}
	if healthyFor < c.StallAfter {
		c.StallAfter = max(c.StallAfter, connectGrace)
	}
	all := r.flowHarm(c.Final)
	for _, d := range doc.Routes {
		if !related[d.From.Session] && !related[d.To.Session] && !related[d.DeadLetter.Session] {
			continue // the change cannot have caused its failures
		}
		own := c
		own.WindowFull = sessions[d.From.Session].backlog().WindowFull
		if excused[d.ID] {
			own.StallAfter = math.MaxInt64
		}
		if harm := routes[d.ID].Harm(own); harm != "" {
			all = append(all, fmt.Sprintf("route %s: %s", d.ID, harm))
		}
	}
	return all
}

// Confirm implements bridge.Runner.
func (r *Runner) Confirm() {
	if r.onTrial.Swap(false) {
		r.watch.Swap(nil).end()
	}
	_, routes := r.running()
	for _, x := range routes {
		x.Confirm()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.leaveRestoresToHolders()
	r.finishLater(nil)
}

// noteTrialLetters reports the dead letters of a reverted trial, which the restored routes do not forward.
func (p *prepared) noteTrialLetters(leaving []going) {
	var all []string
	for _, g := range leaving {
		if n := g.route.Status().TrialLetters; n > 0 && p.reverting {
			all = append(all, letters.DescribeTrial(g.was, n))
		}
	}
	if len(all) > 0 {
		p.r.noteLoss(strings.Join(all, "; "))
	}
}

// noteInterrupted reports the sources that a reverted trial had replaced, and that queue nothing. The
// restored sessions are new, so they cannot know of the gap.
func (p *prepared) noteInterrupted(leaving []going) {
	for _, g := range leaving {
		id := g.was.From.Session
		p.r.mu.Lock()
		held := p.r.holdsAll([]string{id})
		p.r.mu.Unlock()
		if restored := p.units[id] != nil; p.reverting && restored && held && !g.redelivers {
			p.r.noteLoss(fmt.Sprintf("a reverted trial interrupted session %s, which is not durable, "+
				"so any messages published while it was disconnected are lost", id))
		}
	}
}

// excusedRoutes returns the changed routes that would stall without the change too, because it keeps
// a destination that is down.
func (p *prepared) excusedRoutes() map[string]bool {
	if !p.onTrial || p.old == nil {
		return nil
	}
	unchanged := map[string]bridge.SessionStatus{}
	for _, s := range p.r.Status().Sessions {
		if p.units[s.ID] == nil {
			unchanged[s.ID] = s
		}
	}
	excused := map[string]bool{}
	for id, is := range successors(p.old, p.next, p.change) {
		was, _ := p.old.Route(id)
		sameDestinations := was.To.Session == is.To.Session && was.DeadLetter.Session == is.DeadLetter.Session
		excused[is.ID] = sameDestinations && (destinationDown(*is, unchanged) || p.onlyChangesConnection(was, *is))
	}
	return excused
}

// onlyChangesConnection reports whether a route gets the same messages through another session, and sends
// them to an unchanged webhook. The member that takes it over may never have seen that webhook fail.
func (p *prepared) onlyChangesConnection(was, is document.Route) bool {
	before, _ := p.old.Session(was.From.Session)
	after, _ := p.next.Session(is.From.Session)
	target, _ := p.next.Session(is.To.Session)
	sameWebhook := target.Kind == document.HTTP && p.units[target.ID] == nil
	was.From.Session = is.From.Session
	return sameWebhook && before.Endpoint() == after.Endpoint() && sameRoute(p.next.Sessions, was, is)
}

// sameRoute compares the routes' normalised text, because compiled expressions are never equal.
func sameRoute(sessions []document.Session, a, b document.Route) bool {
	alone := func(r document.Route) *document.Document {
		return &document.Document{Sessions: sessions, Routes: []document.Route{r}}
	}
	return document.Same(alone(a), alone(b))
}

// SwapOnTrial implements bridge.Prepared.
func (p *prepared) SwapOnTrial(ctx context.Context) error {
	p.onTrial = true
	return p.Swap(ctx)
}

// trialOf describes the trial of the route is, or returns nil outside a trial. was is the route
// that it replaces, and is zero if there is none.
func (p *prepared) trialOf(was, is document.Route) *route.Trial {
	if onlyLingers := was.ID == "" && p.isLingering(is.ID); !p.onTrial || onlyLingers {
		return nil
	}
	unchanged := func(before, after string) bool { return before == after && p.units[after] == nil }
	a, b := was.DeadLetter, is.DeadLetter
	return &route.Trial{
		MayExcludeAll:  p.checked.accepted.Has(impact.Excluded, is.ID),
		SameTarget:     unchanged(was.To.Session, is.To.Session),
		SameDeadLetter: a.IsZero() || unchanged(a.Session, b.Session) && a.File == b.File && a.Topic.String() == b.Topic.String(),
	}
}

package run

import (
	"context"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/mqtt"
	"github.com/guardyn-edge/guardyn/bridge/route"
	"github.com/guardyn-edge/guardyn/bridge/session"
)

// When a subscription ends, the messages that the broker has queued for it match no route, and become
// dead letters. If another route keeps the subscription, they would go to that one alone. A blocked
// route that leaves a shared subscription therefore has a stand-in until the queue has passed.

// A backlog is the part of a broker's queue that an outgoing route has not received.
type backlog struct {
	source  *mqtt.Session
	routeID string
}

// standIn returns the name under which the backlog subscribes. No route's ID has a plus sign.
func (b backlog) standIn() string { return b.routeID + "+backlog" }

// holdBacklogs starts to store the backlogs of the outgoing routes as dead letters.
func (p *prepared) holdBacklogs(leaving []going) (all []backlog) {
	for _, g := range leaving {
		if !g.moved || !g.isBlocked() || !p.keepsSubscription(g.was) || p.heirOf(g) != "" {
			continue
		}
		p.r.mu.Lock()
		source, isMQTT := p.r.sessions[g.was.From.Session].s.(*mqtt.Session)
		p.r.mu.Unlock()
		if !isMQTT {
			continue
		}
		b := backlog{source, g.was.ID}
		source.Subscribe(b.standIn(), route.SubscriptionOf(g.was, p.r.o.Origin), func(d *session.Delivery) { p.r.keepOrphan(b.routeID, d) })
		all = append(all, b)
	}
	return all
}

// isBlocked reports whether the route has messages that its target does not take.
func (g going) isBlocked() bool {
	status := g.route.Status()
	targetIsDown := status.InFlight > 0 && !g.target.Status().Converged
	return targetIsDown || status.Stalled > 0
}

// keepsSubscription reports whether another route continues to use the subscription of was.
func (p *prepared) keepsSubscription(was document.Route) bool {
	return slices.ContainsFunc(p.next.Routes, func(is document.Route) bool {
		_, existed := p.old.Route(is.ID)
		return existed && is.ID != was.ID && is.From.Session == was.From.Session && filterOf(is) == filterOf(was)
	})
}

// releaseBacklogs waits for the brokers' queues to pass, and reports those that do not.
func (p *prepared) releaseBacklogs(ctx context.Context, all []backlog) {
	limited, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()
	for _, b := range all {
		if err := b.source.CatchUp(limited); err != nil {
			p.r.noteLoss(fmt.Sprintf("a change took the blocked route %s from its source, but %v; "+
				"any messages that the broker still had for it reach only the other routes", b.routeID, err))
		}
		b.source.Unsubscribe(limited, b.standIn())
	}
}

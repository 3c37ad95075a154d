package run

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/mqtt"
	"github.com/guardyn-edge/guardyn/bridge/route"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

const (
	// drainCheck is how often a draining route's target is checked.
	drainCheck = 100 * time.Millisecond
	// quickDrain is the time within which a route must drain to continue while slower ones do.
	quickDrain = time.Second
	// queueTimeout is how long the rest of a removed session's queue may take to become dead letters.
	queueTimeout = 5 * time.Second
)

// drain stops intake on the outgoing routes and waits for their in-flight messages, up to the old
// document's drain timeout.
//
// All routes are replaced together, but a busy one should not pause for the eight seconds that another
// waits for its webhook. So a route that drains quickly continues, and drains again after the slowest.
func (p *prepared) drain(ctx context.Context, leaving []going) {
	if len(leaving) == 0 {
		return
	}
	timeout := p.old.Bridge.DrainTimeout
	if p.reverting {
		timeout = min(timeout, revertWait)
	}
	began := time.Now()
	resumed := make([]bool, len(leaving))
	var work sync.WaitGroup
	for i, g := range leaving {
		work.Go(func() {
			drained := p.drainRoute(ctx, g, timeout)
			resumed[i] = drained && time.Since(began) < quickDrain && p.mayResume(g, leaving)
			if resumed[i] {
				g.route.Resume()
			}
		})
	}
	work.Wait()
	rest := max(timeout-time.Since(began), quickDrain)
	for i, g := range leaving {
		if resumed[i] {
			work.Go(func() { p.drainRoute(ctx, g, rest) })
		}
	}
	work.Wait()
}

// drainRoute reports whether the route has become idle in time.
func (p *prepared) drainRoute(ctx context.Context, g going, timeout time.Duration) bool {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	hopeful, giveUp := context.WithCancel(limited)
	defer giveUp()
	watcher.Go(func() {
		for wait.Sleep(hopeful, drainCheck) && !g.waitsInVain() {
		}
		giveUp()
	})
	switch {
	case g.emptying != nil:
		_ = g.emptying.DrainQueue(hopeful) // emptyQueues takes care of the rest
		g.route.Unsubscribe(limited)
	case g.moved:
		g.route.Unsubscribe(limited)
	default:
		g.route.Pause()
	}
	err := g.route.Wait(hopeful)
	if err != nil {
		p.r.o.Logger.Warn("a changed route still has unconfirmed messages after draining", "error", err)
	}
	return err == nil
}

// mayResume reports whether a drained route may forward more while the others drain.
func (p *prepared) mayResume(g going, leaving []going) bool {
	p.r.mu.Lock()
	intakeStopped := p.r.paused
	p.r.mu.Unlock()
	switch {
	case len(leaving) == 1, p.reverting:
		return false // it will not have to wait
	case g.moved, g.emptying != nil:
		return false // its subscription has ended
	case intakeStopped:
		return false
	}
	// Its acknowledgements would wait behind a paused route's, so a new connection would repeat its messages.
	sharesSource := slices.ContainsFunc(leaving, func(other going) bool {
		return other.route != g.route && other.was.From.Session == g.was.From.Session
	})
	return g.stays || !sharesSource
}

// waitsInVain reports whether the route's target is failing, and its messages have another place to
// go. They become dead letters only after a stall, because a short outage is no reason for that.
func (g going) waitsInVain() bool {
	inherited := g.next != nil && sameSource(g.was, *g.next)
	redelivered := !g.stays && g.redelivers
	stalled := g.route.Status().Stalled > 0
	if g.emptying == nil && (inherited || redelivered) {
		return stalled || !g.target.Status().Converged
	}
	return stalled && g.keepsOrphans
}

// emptying returns a running session if the change leaves its durable state behind at the broker, and
// otherwise nil. A session that keeps its ID and client ID may have moved to another address of the
// same broker, where its subscriptions must stay. The caller must hold the runner's mutex.
func (p *prepared) emptying(id string) *mqtt.Session {
	was, _ := p.old.Session(id)
	is, _ := p.next.Session(id)
	if mayResume := is.Durable() && is.ClientID == was.ClientID; mayResume || !p.abandons(id) {
		return nil
	}
	s, _ := p.r.sessions[id].s.(*mqtt.Session)
	return s
}

// emptyQueues takes the messages that are still queued for removed sessions, whose routes have
// stopped, and reports those sessions whose queues it cannot reach.
func (p *prepared) emptyQueues(ctx context.Context, leaving []going) {
	timeout := queueTimeout
	if p.reverting {
		timeout = 2 * revertWait
	}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var work sync.WaitGroup
	for i, g := range leaving {
		repeated := slices.ContainsFunc(leaving[:i], func(o going) bool { return o.emptying == g.emptying })
		if g.emptying == nil || repeated {
			continue
		}
		work.Go(func() {
			err := g.emptying.DrainQueue(limited)
			if s := g.emptying.Status(); err != nil && p.mayHaveQueue(s, err) {
				p.r.noteLoss(fmt.Sprintf("a change removed the durable session %s, but %v; any messages that its broker has "+
					"queued are lost, unless you restore the session before it expires", s.ID, err))
			}
		})
	}
	work.Wait()
}

// mayHaveQueue reports whether this member is responsible for a session's queue, which it has failed
// to drain with err.
func (p *prepared) mayHaveQueue(s bridge.SessionStatus, err error) bool {
	p.r.mu.Lock()
	held := p.r.holdsAll([]string{s.ID})
	p.r.mu.Unlock()
	neverExisted := p.reverting && s.Connects == 0
	justAcquired := s.LastError == "" && !errors.Is(err, context.DeadlineExceeded) // the previous holder has drained it
	return held && !neverExisted && !justAcquired
}

// awaitBacklogs lets the routes forward the queued messages that a shutdown would lose. All routes keep
// running, because a paused one would only collect more. It leaves time for the messages in flight.
func awaitBacklogs(ctx context.Context, all []*route.Route) {
	if deadline, limited := ctx.Deadline(); limited {
		reserve := min(quickDrain, time.Until(deadline)/4)
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-reserve))
		defer cancel()
	}
	for _, x := range all {
		for x.WouldLoseBacklog() {
			if !wait.Sleep(ctx, drainCheck) {
				return
			}
		}
	}
}

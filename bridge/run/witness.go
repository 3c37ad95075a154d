package run

import (
	"context"
	"slices"
	"sync"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/clientconn"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/impact"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// Mosquitto grants a subscription to a user who may not read it, and then delivers nothing. That looks
// like a quiet source. So when a route gets another login or session, a witness listens with the previous
// one, over a temporary connection. If it receives plant/a/temp and the route does not, the change is at
// fault. If neither receives anything, the source is quiet.

// admissionTimeout limits the probe for a witness, whose broker may be down. It allows for two slow
// connections, because a trial without a witness cannot find withheld messages.
const admissionTimeout = 2 * clientconn.ProbeTimeout

// needsWitness reports whether the edit could silence the route without any error.
func (e edit) needsWitness() bool {
	was, is := e.wasSource, e.isSource
	sameClient := was.ID == is.ID && was.ClientID == is.ClientID && was.URL == is.URL && sameLogin(was, is)
	return was.Kind == document.MQTT && !sameClient && !e.consents() && !switchedOff(e.was)
}

// admitWitnesses returns the sessions whose brokers admit a witness. Some close a user's connection when a second
// one opens, which would fail the trial.
func (r *Runner) admitWitnesses(ctx context.Context, edits []edit) []string {
	limited, cancel := context.WithTimeout(ctx, admissionTimeout)
	defer cancel()
	var candidates []document.Session
	sessions := r.sessionStatuses()
	for _, e := range edits {
		isDown := sessions[e.wasSource.ID].State == bridge.Connecting // its repair must not wait
		if e.needsWitness() && !isDown && !slices.Contains(candidates, e.wasSource) {
			candidates = append(candidates, e.wasSource)
		}
	}
	admitted := make([]string, len(candidates))
	var work sync.WaitGroup
	for i, s := range candidates {
		work.Go(func() {
			if r.probe(limited, r.configOf(s), clientconn.Coexistence) == nil {
				admitted[i] = s.ID
			}
		})
	}
	work.Wait()
	return admitted
}

// witness listens for routes that have made the same move, once this member receives their messages.
func (r *Runner) witness(ctx context.Context, m move, routes []*watchedRoute) {
	for !subscribed(r.sessionStatuses()[m.to.ID]) {
		if !wait.Sleep(ctx, watchPoll) {
			return
		}
	}
	routes = slices.DeleteFunc(routes, func(x *watchedRoute) bool { return !r.takes(x.is) })
	var filters []string
	for _, x := range routes {
		x.previous = r.previewOf(x.old, x.was)
		x.tally.Begin()
		filters = append(filters, x.was.From.Topic.String())
	}
	if len(filters) == 0 {
		return
	}
	slices.Sort(filters)
	err := r.listen(ctx, r.configOf(m.from), slices.Compact(filters), func(message *session.Message) {
		if r.loops.LastRoute(message.Properties) != "" {
			return // No Local may keep the bridge's own messages from the route
		}
		for _, x := range routes {
			x.expect(*message)
		}
	})
	if ctx.Err() == nil {
		r.o.Logger.Info("cannot compare the changed source with its previous settings", "session", m.from.ID, "error", err)
	}
}

func subscribed(s bridge.SessionStatus) bool { return s.State == bridge.Connected && s.Converged }

// takes is mayTake for a caller that does not hold r.mu.
func (r *Runner) takes(d document.Route) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mayTake(d)
}

// expect records a message that the witness has received. The route need not receive one that its previous
// filter excludes. It must still receive something, or a filter for rare events would hide a wrong login.
func (x *watchedRoute) expect(m session.Message) {
	if !reads(x.was, m.Topic) {
		return
	}
	m.QoS = x.was.From.QoS // the witness subscribes at QoS 0
	_, forwarded := x.previous(&m)
	switch wants := reads(x.is, m.Topic); {
	case wants && x.byTopic && forwarded:
		x.tally.Expect(m.Topic)
	case wants || !x.keptTopics:
		x.tally.Expect(impact.AnyTopic)
	}
}

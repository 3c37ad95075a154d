package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/route"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

var _ bridge.Checker = (*Runner)(nil)

// reconnectWait is how long a check waits for a connection that may only be interrupted.
const reconnectWait = time.Second

// editsTo returns the edits from the running document to d, and the running routes.
func (r *Runner) editsTo(d *document.Document) ([]edit, map[string]*route.Route) {
	r.mu.Lock()
	old, routes := cmp.Or(r.final, r.doc), maps.Clone(r.routes)
	r.mu.Unlock()
	if old == nil {
		return nil, nil
	}
	return editsOf(old, d), routes
}

// Check implements bridge.Checker.
func (r *Runner) Check(ctx context.Context, d *document.Document, purpose bridge.Purpose) (found bridge.Findings) {
	edits, routes := r.editsTo(d)
	if purpose != bridge.ForUndo {
		for _, e := range edits {
			switch note, err := r.replay(ctx, e, routes[e.was.ID]); {
			case ctx.Err() != nil:
			case err != nil:
				found.Problems = append(found.Problems, err.Error())
			case note != "":
				found.Notes = append(found.Notes, note)
			}
		}
		found.Problems = append(found.Problems, r.awaitSources(ctx, edits)...)
	}
	found.Problems = append(found.Problems, r.tryMoves(ctx, edits, purpose)...)
	if purpose == bridge.ForChange {
		r.admitWitnesses(ctx, d, edits)
	}
	return found
}

// Replay implements bridge.TrialRunner.
func (r *Runner) Replay(ctx context.Context, d *document.Document) error {
	edits, routes := r.editsTo(d)
	var errs []error
	for _, e := range edits {
		_, err := r.replay(ctx, e, routes[e.was.ID])
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// replay passes the recent messages of the running route, which may be nil, through the whole edited one.
// Unless that finds a mistake, it describes the result.
func (r *Runner) replay(ctx context.Context, e edit, running *route.Route) (note string, err error) {
	if running == nil {
		return "", nil
	}
	if err := running.Replay(ctx, e.next, e.is); err != nil {
		return "", err
	}
	recent := running.Recent()
	if len(recent) == 0 || !e.sameBroker() || !e.altersRoute() {
		return "", nil
	}
	received := countMatches(e.was, recent)
	if received > 0 && !switchedOff(e.was) && !e.consents() && !e.keepsTopics(recent) {
		return "", fmt.Errorf("route %s: from.topic matches none of its %d recent messages, such as that on %.100q; %s",
			e.is.ID, received, recent[len(recent)-1].Topic, consentAdvice)
	}
	return r.describeReplay(e, running, recent), nil
}

// describeReplay shows what no rule can evaluate, such as a narrower filter or a typo in to.topic.
func (r *Runner) describeReplay(e edit, running *route.Route, recent []session.Message) string {
	preview := r.previewOf(e.next, e.is)
	var before, after int
	var renamed string
	for i := range recent {
		was, forwarded := running.Preview(&recent[i])
		is, forwards := preview(&recent[i])
		if forwarded {
			before++
		}
		if forwards {
			after++
		}
		if forwarded && forwards && was.Topic != is.Topic {
			renamed = fmt.Sprintf("; subscribers of %.100q must now read %.100q", was.Topic, is.Topic)
		}
	}
	return fmt.Sprintf("route %s forwards %d of %d recent messages (before: %d)%s", e.is.ID, after, len(recent), before, renamed)
}

// previewOf evaluates messages on a route that does not run.
func (r *Runner) previewOf(d *document.Document, x document.Route) func(*session.Message) (session.Message, bool) {
	return route.PreviewOf(route.Config{Document: d, Route: x, Origin: r.o.Origin, Loops: r.loops})
}

// awaitSources describes the edited routes whose sources stay down for reconnectWait.
func (r *Runner) awaitSources(ctx context.Context, edits []edit) []string {
	limited, cancel := context.WithTimeout(ctx, reconnectWait)
	defer cancel()
	for {
		problems := untestable(edits, r.sessionStatuses())
		if len(problems) == 0 || !wait.Sleep(limited, drainCheck) {
			return problems
		}
	}
}

// untestable describes the edited routes whose sources are down. The broker's whole queue would later pass
// through them unchecked. A source that the change itself alters may be about to work.
func untestable(edits []edit, sessions map[string]bridge.SessionStatus) (problems []string) {
	for _, e := range edits {
		source := sessions[e.isSource.ID]
		before, _ := e.old.Session(source.ID)
		if source.State == bridge.Connecting && before == e.isSource && !e.consents() && e.altersRoute() {
			problems = append(problems, fmt.Sprintf("route %s cannot be tested, because its source %s is down (%.200s); "+
				"wait for it, or set health_margin: 100%% on the route for this change", e.is.ID, source.ID, source.Detail))
		}
	}
	return problems
}

// sessionStatuses returns the status of each running session, by ID.
func (r *Runner) sessionStatuses() map[string]bridge.SessionStatus {
	all := map[string]bridge.SessionStatus{}
	for _, s := range r.Status().Sessions {
		all[s.ID] = s
	}
	return all
}

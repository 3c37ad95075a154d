package run

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/impact"
	"github.com/guardyn-edge/guardyn/bridge/route"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

var _ bridge.Checker = (*Runner)(nil)

// reconnectWait is how long a check waits for a connection that may only be interrupted.
const reconnectWait = time.Second

// editsTo returns the edits from the running document to d, and the running routes.
func (r *Runner) editsTo(d *document.Document, accepted impact.Set) ([]edit, map[string]*route.Route) {
	r.mu.Lock()
	old, routes := cmp.Or(r.final, r.doc), maps.Clone(r.routes)
	r.mu.Unlock()
	if old == nil {
		return nil, nil
	}
	return editsOf(old, d, accepted), routes
}

// Check implements bridge.Checker.
func (r *Runner) Check(ctx context.Context, d *document.Document, purpose bridge.Purpose, accepted impact.Set) (found bridge.Findings) {
	edits, routes := r.editsTo(d, accepted)
	if purpose != bridge.ForUndo {
		found = r.replayAll(ctx, edits, routes)
		found.Problems = append(found.Problems, r.awaitSources(ctx, edits)...)
	}
	found.Problems = append(found.Problems, r.tryMoves(ctx, edits, purpose)...)
	found.Problems = append(found.Problems, describeGaps(edits)...)
	found.Notes = append(found.Notes, r.describeRepeats(edits)...)
	if purpose == bridge.ForPlan {
		found.Notes = append(found.Notes, r.describeStandby(edits)...)
		return found
	}
	result := checked{document: d.Digest(), accepted: accepted}
	if purpose == bridge.ForChange {
		result.witnesses = r.admitWitnesses(ctx, edits)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.checked = result
	return found
}

// Replay implements bridge.Checker.
func (r *Runner) Replay(ctx context.Context, d *document.Document, accepted impact.Set) []string {
	edits, routes := r.editsTo(d, accepted)
	return r.replayAll(ctx, edits, routes).Problems
}

func (r *Runner) replayAll(ctx context.Context, edits []edit, routes map[string]*route.Route) (found bridge.Findings) {
	for _, e := range edits {
		switch note, err := r.replay(ctx, e, routes[e.was.ID]); {
		case ctx.Err() != nil:
		case err != nil:
			found.Problems = append(found.Problems, err.Error())
		case note != "":
			found.Notes = append(found.Notes, note)
		}
	}
	return found
}

// checked is what the check of a document leaves for the swap to it.
type checked struct {
	document  document.Digest
	accepted  impact.Set
	witnesses []string // the running sessions whose settings may listen after the swap
}

// takeChecked returns the result of the check of d, if there was one. It serves only one swap.
func (r *Runner) takeChecked(d *document.Document) checked {
	digest := d.Digest()
	r.mu.Lock()
	defer r.mu.Unlock()
	result := r.checked
	if result.document != digest {
		return checked{}
	}
	r.checked = checked{}
	return result
}

// describeStandby names the members that have the recent messages which this one lacks.
func (r *Runner) describeStandby(edits []edit) (notes []string) {
	sessions := r.sessionStatuses()
	byHolder := map[string][]string{}
	for _, e := range edits {
		if source := sessions[e.wasSource.ID]; source.State == bridge.Standby && source.Holder != "" {
			byHolder[source.Holder] = append(byHolder[source.Holder], e.is.ID)
		}
	}
	for holder, routes := range byHolder {
		notes = append(notes, fmt.Sprintf("not checked on current messages: route %.400s; plan through member %s, which receives them",
			strings.Join(routes, ", "), holder))
	}
	slices.Sort(notes)
	return notes
}

// describeRepeats names the sources whose restart repeats more messages than their routes have in flight.
func (r *Runner) describeRepeats(edits []edit) (notes []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	seen := map[string]bool{}
	for _, e := range edits {
		was := e.wasSource
		u := r.sessions[was.ID]
		restarts := was.ID == e.isSource.ID && was != e.isSource
		if !restarts || !was.Durable() {
			continue
		}
		if u == nil || seen[was.ID] { // the runner has stopped, or another route has the same source
			continue
		}
		seen[was.ID] = true
		if n := u.backlog().Forwarded; int64(n) > u.window.Load() {
			notes = append(notes, fmt.Sprintf("the restart of session %s repeats about %d messages that were forwarded behind "+
				"one route's backlog; to prevent that, %s", was.ID, n, secondSession))
		}
	}
	return notes
}

// describeGaps describes the sources for which edit.leavesGap holds. Only a single bridge applies that.
func describeGaps(edits []edit) (problems []string) {
	for _, e := range edits {
		if e.leavesGap() {
			problems = append(problems, fmt.Sprintf("session %s gets a new session at its broker, so messages published during the change "+
				"can be lost; to avoid that, give it another id together with another client_id", e.isSource.ID))
		}
	}
	slices.Sort(problems)
	return slices.Compact(problems)
}

// replay passes the recent messages of the running route, which may be nil, through the whole edited one.
// Unless that finds a mistake, it describes the result.
func (r *Runner) replay(ctx context.Context, e edit, running *route.Route) (note string, err error) {
	if running == nil {
		return "", nil
	}
	if err := running.Replay(ctx, e.next, e.is, e.accepted); err != nil {
		return "", err
	}
	recent := running.Recent()
	if len(recent) == 0 || !e.sameBroker() || !e.altersRoute() {
		return "", nil
	}
	topics := running.Topics()
	for i := range recent { // on a quiet route, these can be older than any of Topics
		topics[recent[i].Topic] = 0
	}
	had := topicsOf(topics, e.was)
	mayBeSilent := switchedOff(e.was) || e.accepts(impact.Silent)
	if len(had) > 0 && !mayBeSilent && !e.keepsTopics(topics) {
		return "", fmt.Errorf("route %s: from.topic matches none of its recent topics: %s%s",
			e.is.ID, listTopics(had), impact.Silent.Offer(e.is.ID))
	}
	note = r.describeReplay(e, running, recent)
	dropped := slices.DeleteFunc(had, func(name string) bool { return reads(e.is, name) })
	if len(dropped) > 0 {
		note += "; it no longer reads " + listTopics(dropped)
	}
	return note, nil
}

// describeReplay shows what no rule can evaluate, such as a narrower filter or a typo in to.topic.
func (r *Runner) describeReplay(e edit, running *route.Route, recent []session.Message) string {
	preview := r.previewOf(e.next, e.is)
	var before, after int
	var renamed string
	had, kept := map[string]bool{}, map[string]bool{} // the topics with a forwarded message
	for i := range recent {
		was, forwarded := running.Preview(&recent[i])
		is, forwards := preview(&recent[i])
		if forwarded {
			before++
			had[recent[i].Topic] = true
		}
		if forwards {
			after++
			kept[recent[i].Topic] = true
		}
		if forwarded && forwards && was.Topic != is.Topic {
			renamed = fmt.Sprintf("; subscribers of %.100q must now read %.100q", was.Topic, is.Topic)
		}
	}
	note := fmt.Sprintf("route %s forwards %d of %d recent messages (before: %d)", e.is.ID, after, len(recent), before)
	maps.DeleteFunc(had, func(topic string, _ bool) bool { return kept[topic] || !reads(e.is, topic) })
	if len(had) > 0 {
		note += ", and now none of those on " + listTopics(slices.Sorted(maps.Keys(had)))
	}
	return note + renamed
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
		problems := r.untestable(edits)
		if len(problems) == 0 || !wait.Sleep(limited, drainCheck) {
			return problems
		}
	}
}

// untestable describes the edited routes whose sources are down. The broker's whole queue would later pass
// through them unchecked. A source that the change itself alters may be about to work.
func (r *Runner) untestable(edits []edit) (problems []string) {
	sessions := r.sessionStatuses()
	for _, e := range edits {
		source := sessions[e.isSource.ID]
		before, _ := e.old.Session(source.ID)
		isDown := source.State == bridge.Connecting || r.heldByOutsider(source)
		accepted := e.consents() || e.accepted.Has(impact.Down, source.ID)
		staysDown := isDown && before == e.isSource
		if !staysDown || accepted || !e.altersRoute() {
			continue
		}
		problem := fmt.Sprintf("route %s cannot be tested until its source %s is back: %.200s", e.is.ID, source.ID, source.Detail)
		if e.next.Bridge.Mode == document.Clustered { // a single bridge only warns
			problem += impact.Down.Offer(source.ID)
		}
		problems = append(problems, problem)
	}
	return problems
}

// heldByOutsider reports whether no member can run a session, because another process has its lease.
func (r *Runner) heldByOutsider(s bridge.SessionStatus) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	u := r.sessions[s.ID]
	if u == nil || u.claim == nil {
		return false
	}
	return u.claim.outsider(s.Holder, r.doc.Bridge.Cluster.Members) != ""
}

// sessionStatuses returns the status of each running session, by ID.
func (r *Runner) sessionStatuses() map[string]bridge.SessionStatus {
	all := map[string]bridge.SessionStatus{}
	for _, s := range r.Status().Sessions {
		all[s.ID] = s
	}
	return all
}

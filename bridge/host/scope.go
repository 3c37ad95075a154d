package host

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/impact"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// failureGrace is how long a changed session or a new subscription may keep failing for a reason that
// could pass. It is short, because a source's queue fills during that time.
const failureGrace = 5 * time.Second

// correctLogin is the advice for a session that its server has refused.
const correctLogin = "correct the session's credentials or other connection settings, and save the document again"

// scope is the state before a trial, which tells the change's effects from earlier problems.
type scope struct {
	doc          *document.Document
	sessions     map[string]bridge.SessionStatus
	failingSince map[string]time.Time // by session
	delivered    map[string]bool      // the sessions to which this member had delivered a message
}

func newScope(doc *document.Document, status bridge.Status) *scope {
	s := &scope{doc: cmp.Or(doc, new(document.Document)), sessions: map[string]bridge.SessionStatus{}, failingSince: map[string]time.Time{}}
	for _, x := range status.Sessions {
		s.sessions[x.ID] = x
	}
	s.delivered = map[string]bool{}
	for _, r := range status.Routes {
		if d, known := s.doc.Route(r.ID); known && r.Delivered > 0 {
			s.delivered[d.To.Session] = true
		}
	}
	return s
}

// findings is the result of evaluating a trial's sessions.
type findings struct {
	counted   []bridge.SessionStatus // must converge
	ignored   []string               // IDs of unchanged sessions that were already down
	unrelated []string               // IDs of the sessions that have gone down, and that the change cannot affect
	failed    []string               // describes the sessions that the change has broken
}

// evaluate sorts the sessions of the trial's document by what their state says about the change.
func (s *scope) evaluate(trial *document.Document, sessions []bridge.SessionStatus, now time.Time) (f findings) {
	concerned := impact.RelatedSessions(s.doc, trial)
	for _, x := range sessions {
		is, stays := trial.Session(x.ID)
		if !stays {
			continue // it serves a removed route until the trial is confirmed
		}
		was, _ := s.doc.Session(x.ID)
		changed := was != is
		problem, definite := s.failure(x, changed)
		if problem == "" {
			delete(s.failingSince, x.ID)
		} else if s.failingSince[x.ID].IsZero() {
			s.failingSince[x.ID] = now
		}
		switch {
		case !concerned[x.ID] && !x.Converged && !s.wasDown(x):
			f.unrelated = append(f.unrelated, x.ID)
		case problem != "" && (definite || now.Sub(s.failingSince[x.ID]) >= failureGrace+is.ConnectInterval):
			f.failed = append(f.failed, fmt.Sprintf("session %s: %s", x.ID, problem))
		case problem == "" && !changed && !x.Converged && s.wasDown(x):
			f.ignored = append(f.ignored, x.ID)
		default:
			f.counted = append(f.counted, x)
		}
	}
	return f
}

// suspects names the changed routes whose target session is not working. Many brokers disconnect a client
// over a message that they forbid, and that ends a trial before the route has enough evidence of its own.
func (s *scope) suspects(trial *document.Document, status bridge.Status) (all []string) {
	routes := document.Compare(s.doc, trial).Routes
	changed := slices.Concat(routes.Start, routes.Restart)
	for _, r := range status.Routes {
		is, _ := trial.Route(r.ID)
		targetDown := slices.ContainsFunc(status.Sessions, func(x bridge.SessionStatus) bool {
			return x.ID == is.To.Session && !x.Converged
		})
		if !targetDown || !slices.Contains(changed, r.ID) {
			continue
		}
		text := fmt.Sprintf("the changed route %s sends to session %s", r.ID, is.To.Session)
		if r.LastError != "" {
			text += " (last error: " + r.LastError + ")"
		}
		all = append(all, text)
	}
	return all
}

// failure describes an error of something that the change has added or altered in a session, or
// returns "". definite means that a retry cannot fix it.
func (s *scope) failure(x bridge.SessionStatus, changed bool) (problem string, definite bool) {
	if changed && x.State == bridge.Connecting && x.LastError != "" {
		if x.Refused {
			return remedy.Attach(x.Detail, correctLogin), true
		}
		return x.Detail, false
	}
	for _, sub := range x.Subscriptions {
		existed := slices.ContainsFunc(s.sessions[x.ID].Subscriptions, func(o bridge.SubscriptionStatus) bool {
			return o.Filter == sub.Filter && o.Asked == sub.Asked
		})
		if x.State == bridge.Connected && sub.Error != "" && sub.Granted != sub.Asked && (changed || !existed) {
			return fmt.Sprintf("the subscription %s is not granted: %s", sub.Filter, sub.Error), sub.Refused
		}
	}
	return "", false
}

// wasDown reports whether a session had a problem before the trial. If another member ran it then,
// this member has no sign that it worked, until it has connected itself. A webhook has no connection, so
// only a delivery is such a sign. A changed route that sends to it still counts.
func (s *scope) wasDown(x bridge.SessionStatus) bool {
	before := s.sessions[x.ID]
	unreachableSinceHandOver := before.State == bridge.Standby && x.State == bridge.Connecting && x.Connects == before.Connects
	unusedWebhook := x.Kind == document.HTTP && len(before.Subscriptions) == 0 && !s.delivered[x.ID]
	return !before.Converged || unreachableSinceHandOver || unusedWebhook
}

package host

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/letters"
)

// trialHost implements barrier.Host for a cohort. It also wraps the member's barrier.Slots, because the
// saved state shows when a trial starts and when it is confirmed.
type trialHost struct {
	*cohort
	barrier.Slots
	runner bridge.Runner

	mu           sync.Mutex
	trial        barrier.Pointer // the latest trial, until it is confirmed
	soak         time.Duration
	scope        *scope
	healthySince time.Time // when the trial first converged on this member
}

// Save implements barrier.Slots. A member saves a trial before it swaps to it.
func (t *trialHost) Save(ctx context.Context, m barrier.Memory) error {
	t.mu.Lock()
	switch {
	case m.Trial != nil && m.Trial.Pointer != t.trial:
		t.trial, t.healthySince = m.Trial.Pointer, time.Time{}
		running := t.h.Running()
		t.scope = newScope(running, t.runner.Status())
		if running != nil {
			t.soak = running.Bridge.Cluster.Soak
		}
	case m.Confirmed == t.trial:
		t.trial = barrier.Pointer{}
		t.runner.Confirm()
	}
	t.mu.Unlock()
	return t.Slots.Save(ctx, m)
}

// Classify implements barrier.Host. A member calls it only before a vote, so the check cannot
// prevent a start or a revert.
func (t *trialHost) Classify(ctx context.Context, _ barrier.Pointer, artefact []byte) (barrier.Class, error) {
	d, err := document.Parse(artefact)
	if err != nil {
		return barrier.Class{}, err
	}
	class := classify(t.h.Running(), d)
	if class.Refused {
		return class, nil
	}
	if problem := t.objection(ctx, d); problem != "" {
		return barrier.Class{Refused: true, Name: "check before the vote", Reason: problem}, nil
	}
	return class, ctx.Err() // an unfinished check is no approval
}

// objection returns why this member votes against d, or "".
func (t *trialHost) objection(ctx context.Context, d *document.Document) string {
	h := t.h
	proposer := h.watched.proposerOf(t.member.Status().Generation)
	mark := markOf(proposer)
	_, accepted := splitProposer(proposer)
	if mark != urgentUndo && mark != acceptedUndo {
		return firstFew(h.check(ctx, d, bridge.ForChange, accepted).Problems)
	}
	problems := h.check(ctx, d, bridge.ForUndo, accepted).Problems
	if len(problems) > 0 && mark == urgentUndo {
		return firstFew(problems) + "; to undo anyway, add --accept-disruption"
	}
	return ""
}

// Prepare implements barrier.Host.
func (t *trialHost) Prepare(ctx context.Context, p barrier.Pointer, artefact []byte) (barrier.Prepared, error) {
	return t.prepare(ctx, p, artefact, func() bool {
		t.mu.Lock()
		defer t.mu.Unlock()
		return t.trial == p
	})
}

// Converged implements barrier.Host. Every result counts the trial's dead letters, because another member
// or an operator may be the one that reverts it.
func (t *trialHost) Converged(context.Context) (barrier.Health, error) {
	health := t.evaluate()
	switch stored := t.describeLetters(); {
	case stored == "":
	case health.Detail == "":
		health.Detail = stored
	case len(health.Detail)+len(stored) > barrier.MaxReasonBytes-barrier.MaxNameBytes: // the store may cut the end
		health.Detail = stored + "; " + health.Detail
	default:
		health.Detail += "; " + stored
	}
	return health, nil
}

func (t *trialHost) describeLetters() string {
	running := t.h.Running()
	var all []string
	for _, s := range t.runner.Status().Routes {
		if s.TrialLetters > 0 && running != nil {
			route, _ := running.Route(s.ID)
			all = append(all, letters.DescribeTrial(route, s.TrialLetters))
		}
	}
	return firstFew(all)
}

// evaluate considers only the effects of the change: routes count only if the trial has
// harmed them, and unchanged sessions only if they worked before and share a route or broker with it. The
// detail of a healthy result names what it ignores or could not test.
func (t *trialHost) evaluate() barrier.Health {
	status, running := t.runner.Status(), t.h.Running()
	t.mu.Lock()
	defer t.mu.Unlock()
	var found findings
	var suspects []string
	if t.scope != nil && running != nil {
		found = t.scope.evaluate(running, status.Sessions, time.Now())
		status.Sessions = found.counted
		suspects = t.scope.suspects(running, status)
	}
	status.Routes = nil
	health := t.health(status)
	if len(found.failed) > 0 {
		return barrier.Health{Failed: true, Detail: firstFew(found.failed)}
	}
	var healthyFor time.Duration
	if !t.healthySince.IsZero() {
		healthyFor = time.Since(t.healthySince)
	} else if health.Converged {
		t.healthySince = time.Now()
	}
	if harm := t.runner.Harm(t.soak, healthyFor); len(harm) > 0 {
		if !health.Converged {
			harm = append([]string{health.Detail}, harm...) // the likely cause
		}
		return barrier.Health{Failed: true, Detail: firstFew(harm)}
	}
	if len(suspects) > 0 {
		health.Detail += "; " + firstFew(suspects)
	}
	if health.Converged {
		notes := t.h.findingsOn(status.Digest).Notes
		if len(found.ignored) > 0 {
			notes = append(notes, "the trial ignores unchanged sessions that were already down: "+strings.Join(found.ignored, ", "))
		}
		if len(found.unrelated) > 0 {
			notes = append(notes, "the trial ignores failing sessions that share no route or broker with the change: "+strings.Join(found.unrelated, ", "))
		}
		slices.Reverse(notes) // what was not tested matters most, and the list may be cut
		health.Detail = firstFew(notes)
	}
	return health
}

// Package regression tells users about requests that used to succeed and fail since a change, and
// how to undo that change. Nodes and bakes find these requests. Nothing here undoes anything.
package regression

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/controlplane/timeline"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/zone"
)

// Limits on the warnings of a zone.
const (
	maxWarnings = 3
	maxSuspects = 3 // changes that one warning names
	// maxRemembered limits each of the caches.
	maxRemembered = 10_000
)

// EventQueue holds the events for the webhook.
type EventQueue interface {
	// QueueEvent does nothing if an event with the same ID is waiting.
	QueueEvent(ctx context.Context, e rollout.RolloutEvent) error
}

// Regressions turns the reports of nodes into warnings and events.
type Regressions struct {
	timeline *timeline.Timeline
	state    *live.State
	problems *fleet.Problems
	rollout  rollout.Services
	clock    *model.Clock
	events   EventQueue

	mu         sync.Mutex
	suspects   map[suspectKey][]*timeline.Entry
	generation uint64          // that was live when suspects was emptied
	announced  map[string]bool // by event ID
	recent     []announcement  // oldest first
}

type suspectKey struct {
	zone    zone.ID
	swaps   [problem.MaxSwaps]problem.Swap
	limit   int
	withDNS bool
	host    string
	// refused is zero unless a rule or setting turns the requests away.
	refused refusedRequest
}

func (k suspectKey) includes(at timeline.Position) bool {
	return slices.ContainsFunc(k.swaps[:], func(swap problem.Swap) bool { return swap.Includes(at.Epoch, at.Generation) })
}

// New returns a Regressions. It does not access the store.
func New(t *timeline.Timeline, events EventQueue, clock *model.Clock, l live.Services, f fleet.Services, r rollout.Services) *Regressions {
	return &Regressions{timeline: t, state: l.State, problems: f.Problems, rollout: r, clock: clock, events: events}
}

// finding is a regression with the changes that can have caused it, newest first.
type finding struct {
	problem.Regression
	suspects []*timeline.Entry
	refusal  refusal
}

// find returns those results of findAll that get a warning.
func (s *Regressions) find(ctx context.Context, id zone.ID, reported []problem.Regression) ([]finding, error) {
	found, err := s.findAll(ctx, id, reported)
	return mostUrgent(found), err
}

func mostUrgent(found []finding) []finding { return found[:min(len(found), maxWarnings)] }

// findAll returns the regressions of a zone, most urgent first. It leaves out those whose changes have
// been undone, and those that their author has accepted.
func (s *Regressions) findAll(ctx context.Context, id zone.ID, reported []problem.Regression) ([]finding, error) {
	var found []finding
	for _, r := range reported {
		key := suspectKey{zone: id, host: r.Host, swaps: r.Swaps, limit: maxSuspects, withDNS: r.FromBake && r.Host == ""}
		if r.Cause != "" {
			key.refused = refusedRequest{r.Cause, r.Group}
		}
		suspects, err := s.suspectsOf(ctx, key)
		if err != nil {
			return nil, err
		}
		// A bake has allowed for the consent already, and also finds effects that exceed it.
		intended := !r.FromBake && slices.ContainsFunc(suspects, func(e *timeline.Entry) bool { return accepts(e, &r) })
		if len(suspects) == 0 || intended {
			continue
		}
		f := finding{Regression: r, suspects: suspects}
		if f.refusal, err = s.refusalOf(ctx, id, &r); err != nil {
			return nil, err
		}
		found = merge(found, f)
	}
	slices.SortFunc(found, func(a, b finding) int { return cmp.Or(cmp.Compare(a.refusal, b.refusal), a.Compare(b.Regression)) })
	return found, nil
}

// merge adds f to the findings, or to the one that another node has reported for the same requests. The
// findings of bakes come last, and are needed only if no node describes the same harm.
func merge(found []finding, f finding) []finding {
	i := slices.IndexFunc(found, func(known finding) bool {
		sameRequests := known.WholeHost == f.WholeHost && (f.WholeHost || known.Group == f.Group)
		if f.FromBake {
			sameRequests = known.Cause == f.Cause || (f.refusal == noRule && known.refusal == noRule)
		}
		return known.Host == f.Host && sameRequests && known.suspects[0].ID == f.suspects[0].ID
	})
	if i < 0 {
		return append(found, f)
	}
	sum := &found[i]
	if f.FromBake {
		return found
	}
	sum.refusal = min(sum.refusal, f.refusal)
	sum.Failed += f.Failed
	sum.Requests += f.Requests
	sum.FailedBefore += f.FailedBefore
	sum.Before += f.Before
	sum.OneAddress = false // each node may have seen another
	if f.Since.Before(sum.Since) {
		sum.Since = f.Since
	}
	return found
}

// suspectsOf returns the changes that the swaps have brought to a zone, unless they have been undone.
func (s *Regressions) suspectsOf(ctx context.Context, key suspectKey) ([]*timeline.Entry, error) {
	var generation uint64
	if l := s.state.Loaded(); l != nil {
		generation = l.Generation
	}
	s.mu.Lock()
	if s.suspects == nil || s.generation != generation || len(s.suspects) >= maxRemembered {
		s.suspects, s.generation = map[suspectKey][]*timeline.Entry{}, generation
	}
	cache := s.suspects
	entries, known := cache[key]
	s.mu.Unlock()
	if known {
		return entries, nil
	}

	entries, err := s.timeline.InEffect(ctx, key.zone, key.host, key.limit, key.withDNS, key.includes)
	if err == nil {
		entries, err = s.withRuleEditors(ctx, key, entries)
	}
	if err != nil {
		return nil, fmt.Errorf("finding the change after which requests fail: %w", err)
	}
	// A trial can end without a new live generation.
	onTrial := slices.ContainsFunc(entries, func(e *timeline.Entry) bool { return e.State == change.OnTrial })
	if !onTrial {
		s.mu.Lock()
		defer s.mu.Unlock()
		cache[key] = entries
	}
	return entries, nil
}

// Warnings describes the regressions that nodes report, by zone. They name no node and no author.
// failingHosts has the hosts whose health they affect, including those beyond the limit on warnings.
func (s *Regressions) Warnings(
	ctx context.Context, reported map[zone.ID][]problem.Regression,
) (warnings map[zone.ID][]model.Problem, failingHosts map[zone.ID][]string, _ error) {
	warnings = map[zone.ID][]model.Problem{}
	failingHosts = map[zone.ID][]string{}
	for id, all := range reported {
		found, err := s.findAll(ctx, id, all)
		if err != nil {
			return nil, nil, err
		}
		for _, f := range mostUrgent(found) {
			warnings[id] = append(warnings[id], s.warning(ctx, &f))
		}
		for _, f := range found {
			if f.refusal != likelyIntended {
				failingHosts[id] = append(failingHosts[id], f.Host)
			}
		}
	}
	return warnings, failingHosts, nil
}

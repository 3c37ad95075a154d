package status

import (
	"context"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// The reasons for waiting that are not the code of a change's reason.
const (
	waitsForTurn  = "turn"
	waitsForTrial = string(change.OnTrial)
	waitsForOther = "other"
)

// WaitReasons returns every key of QueueHealth.Unfinished.
func WaitReasons() []string {
	return []string{
		waitsForTurn, waitsForTrial, change.CodeFrozen, change.CodeOperator, change.CodeFailing, change.CodeRetrying,
		change.CodeInternal, waitsForOther,
	}
}

// QueueHealth describes the queue that all control planes share.
type QueueHealth struct {
	Now    time.Time // by the database's clock
	Freeze change.Freeze
	// Unfinished counts the unfinished changes by what they wait for.
	Unfinished map[string]int
	// Queued holds the changes that are not on trial, and so can expire, oldest first. Updates holds
	// the dynamic updates among them, whose clients were told that they succeeded.
	Queued, Updates []*change.Change
}

// Queue describes the queue to an operator.
func (s *Status) Queue(ctx context.Context, p model.Principal) (QueueHealth, error) {
	if err := model.RequireOperator(p); err != nil {
		return QueueHealth{}, err
	}
	sum, err := s.queue.Summary(ctx) // an empty backlog does not show a freeze
	if err != nil {
		return QueueHealth{}, err
	}
	open, err := s.openChanges(ctx)
	if err != nil {
		return QueueHealth{}, err
	}
	h := QueueHealth{Now: s.clock.DatabaseNow(), Freeze: sum.Freeze, Unfinished: map[string]int{}}
	for _, c := range open {
		h.Unfinished[waitReason(c)]++
		if c.State != change.Queued {
			continue
		}
		h.Queued = append(h.Queued, c)
		if c.Author.Key != nil {
			h.Updates = append(h.Updates, c)
		}
	}
	return h, nil
}

func waitReason(c *change.Change) string {
	switch {
	case c.State == change.OnTrial:
		return waitsForTrial
	case c.Reason == nil:
		return waitsForTurn
	case slices.Contains(WaitReasons(), c.Reason.Code):
		return c.Reason.Code
	}
	return waitsForOther
}

// Outcomes counts the changes that this process has ended. With an error, the latest may be missing.
func (s *Status) Outcomes(ctx context.Context) (map[change.Outcome]uint64, error) {
	return s.queue.Outcomes(ctx)
}

// LostChanges counts the changes that were unfinished when a loss of history was detected. The lost
// history may have published or cancelled them.
func (s *Status) LostChanges(ctx context.Context, loss *model.AheadNode) (n int, err error) {
	open, err := s.openChanges(ctx)
	for _, c := range open {
		if !c.CreatedAt.After(loss.SeenAt) {
			n++
		}
	}
	return n, err
}

package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/seal"
)

// An urgent undo waits urgentWait for the first node to replay it, but only urgentWaitForAll for the
// others. That leaves a node time to find that an origin is silent. Each wait can overrun by
// one previewPoll.
const (
	urgentWait       = time.Second - previewPoll
	urgentWaitForAll = 750 * time.Millisecond
	// urgentReuse is how long its result is used again. The dry run, the end of a trial and the
	// publication then share one wait.
	urgentReuse = 2 * time.Second
)

func enoughForUndo(reports int, waited time.Duration) bool {
	if reports > 0 {
		return waited >= urgentWaitForAll
	}
	return waited >= urgentWait
}

// urgentReplay is the result of replaying an urgent undo.
type urgentReplay struct {
	hashes [2]string // of the two sides
	at     time.Time
	impact Impact
}

func (r *urgentReplay) covers(hashes [2]string) bool {
	return r != nil && r.hashes == hashes && time.Since(r.at) < urgentReuse
}

// replayUrgently is replayNow for an urgent undo. Nodes only test the restored origins. They compare
// no responses, because the present ones may be the reason for the undo.
func (s *Previews) replayUrgently(ctx context.Context, sides Sides) (*Impact, error) {
	if sides.TooLarge {
		return tooLargeToReplay(), nil
	}
	hashes := [2]string{sides.Live.ContentHash(), sides.Next.ContentHash()}
	last := s.lastUrgent.Load()
	if !last.covers(hashes) {
		members, err := s.replayOnLive(ctx, sides)
		if errors.Is(err, seal.ErrPreviewTooLarge) {
			return tooLargeToReplay(), nil
		}
		if err != nil {
			return nil, fmt.Errorf("replaying traffic: %w", err)
		}
		last = &urgentReplay{hashes: hashes, at: time.Now(), impact: *impactOnLive(members, sides)}
		s.lastUrgent.Store(last)
	}
	// Callers edit the result.
	impact := last.impact
	impact.Effects = slices.Clone(impact.Effects)
	impact.Zones = slices.Clone(impact.Zones)
	impact.Missing = slices.Clone(impact.Missing)
	impact.Unreplayed = slices.Clone(impact.Unreplayed)
	for i := range impact.Zones {
		impact.Zones[i].NeedsTrial = false
	}
	return &impact, nil
}

func tooLargeToReplay() *Impact {
	return &Impact{Missing: []evidence.MissingNode{{Node: "every node", Reason: "was not asked: the undo is too large to replay"}}}
}

// urgentSlot returns the semaphore for the dry runs of a workspace's urgent undos. They do not wait
// behind other previews, which may be waiting for a dead node.
func (s *Previews) urgentSlot(workspace string) chan struct{} {
	return s.turnOf("urgent/" + workspace)
}

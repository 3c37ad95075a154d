package rollout

import (
	"context"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

const (
	// installTime is how long after a version was built a node may still be installing it. One that is
	// behind for longer is stuck or on hold, so waiting for it would not help.
	installTime = 10 * time.Second
	// installWait limits the wait for such a node. It delays only a change that would be refused.
	installWait = 2 * time.Second
)

// replayOnLive has the nodes replay a change, and repeats that once if they may have blamed it for the
// effects of the live version.
//
// A node compares a preview with whatever it serves. Suppose that v8 removes the name www, and the preview
// of a new TXT record reaches a node that still serves v7. That node reports that the change removes www.
func (s *Previews) replayOnLive(ctx context.Context, change Sides) ([]evidence.Member, error) {
	ask := func() ([]evidence.Member, error) {
		return s.ask(ctx, Observation{ID: model.NewID(), Rollback: change.Urgent}, change, maxPreviewNodes)
	}
	members, err := ask()
	if err != nil {
		return nil, err
	}
	live := change.Live.Meta()
	doubtful := map[string]bool{}
	for _, m := range members {
		foundHarm := m.Report != nil && m.Report.Impact != nil && m.Report.Impact.Harmful
		if foundHarm && m.Version < live.Version {
			doubtful[m.Name] = true
		}
	}
	isRecent := s.clock.Now().Sub(live.CreatedAt) < installTime
	if len(doubtful) == 0 || !isRecent || !s.awaitVersion(ctx, doubtful, live.Version) {
		return members, nil
	}
	again, err := ask()
	if err != nil {
		return nil, err
	}
	// Silence does not withdraw a finding.
	isSilent := func(m evidence.Member) bool { return doubtful[m.Name] && (m.Report == nil || m.Report.Impact == nil) }
	if slices.ContainsFunc(again, isSilent) {
		return members, nil
	}
	return again, nil
}

// impactOnLive merges the results of replayOnLive.
func impactOnLive(members []evidence.Member, change Sides) *Impact {
	impact := mergeImpact(members)
	replayedOnLive := func(m evidence.Member) bool {
		return m.Report != nil && m.Report.Impact != nil && m.Version >= change.Live.Meta().Version
	}
	*evidence.OnlyOutdated(impact) = !slices.ContainsFunc(members, replayedOnLive)
	return impact
}

// awaitVersion reports whether the named nodes acknowledge a version within installWait.
func (s *Previews) awaitVersion(ctx context.Context, names map[string]bool, version uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, installWait)
	defer cancel()
	isBehind := func(n model.Node) bool { return names[n.Name] && (n.Acked == nil || n.Acked.Version < version) }
	for began := time.Now(); ; {
		nodes, err := s.nodes.Active(ctx)
		if err == nil && !slices.ContainsFunc(nodes, isBehind) {
			return true
		}
		if !wait.Sleep(ctx, wait.Pace(began, previewPoll)) {
			return false
		}
	}
}

package rollout

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/policy"
)

// stages implements barrier.StageStore. Every member reads the stages at every poll, so it
// caches their membership, which never changes. It must not cache how many have started.
type stages struct {
	store  Store
	audit  *access.AuditLog
	cached atomic.Pointer[stageMembers]
}

type stageMembers struct {
	rollout barrier.RolloutID
	members [][]barrier.MemberID
}

func (b *stages) Stages(ctx context.Context, r barrier.Ref) (barrier.Stages, error) {
	switch c := b.cached.Load(); {
	case c != nil && c.rollout == r.ID && c.members == nil:
		return barrier.Stages{}, nil
	case c != nil && c.rollout == r.ID:
		started, err := b.store.StartedStages(ctx, r.ID)
		return barrier.Stages{Members: c.members, Started: started}, err
	}
	stages, err := b.store.RolloutStages(ctx, r.ID)
	if err == nil {
		b.cached.Store(&stageMembers{r.ID, stages.Members})
	}
	return stages, err
}

func (b *stages) StartStage(ctx context.Context, r barrier.Ref, t barrier.Token, stage int) error {
	a := b.audit.Entry(model.Principal{}, "", "rollout.advance", fmt.Sprintf("rollout %s", r.ID))
	a.Detail = model.AuditDetail(map[string]any{"generation": r.Generation, "stage": stage})
	return b.store.StartStage(ctx, r, t, stage, a)
}

// assign divides the roster in h into stages, and returns any problem that prevents them.
func (b *stages) assign(ctx context.Context, h *Method, nodes []model.Node) (*model.Problem, error) {
	labels, err := b.store.NodeLabels(ctx)
	if err != nil {
		return nil, err
	}
	var cohort []policy.Node
	for _, n := range nodes {
		if h.roster.Contains(barrier.MemberID(n.ID)) {
			member := policy.Node{ID: n.ID, Name: n.Name, Labels: labels[n.ID]}
			if n.Acked != nil && n.Acked.Build != nil {
				member.Build = n.Acked.Build.Version
			}
			cohort = append(cohort, member)
		}
	}
	stages, err := h.Policy.Assign(cohort)
	if err != nil {
		return model.NewProblem("canary", "canary_unmatched", "%v", err), nil
	}
	if len(stages) < 2 {
		return nil, nil
	}
	h.stages = make([][]barrier.MemberID, len(stages))
	for i, stage := range stages {
		for _, n := range stage {
			h.stages[i] = append(h.stages[i], barrier.MemberID(n.ID))
		}
		slices.Sort(h.stages[i])
	}
	return h.stageWindowProblem(len(stages)), nil
}

// stageDelay allows for a node to notice that its stage has started, and to check its health.
const stageDelay = 2 * time.Second

// stageWindowProblem checks that each of n stages can soak within the confirm window.
func (c ClusterSettings) stageWindowProblem(n int) *model.Problem {
	need := time.Duration(n+1)*c.Soak + time.Duration(n-1)*stageDelay
	if n < 2 || c.ConfirmWindow == 0 || c.ConfirmWindow >= need {
		return nil
	}
	return model.NewProblem("confirm_window", "window_too_short",
		"%d stages with a soak of %s need a confirm window of at least %s, got %s: lengthen the window, "+
			"shorten the soak or use fewer stages", n, c.Soak, need, c.ConfirmWindow)
}

package filesync

import (
	"context"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
)

// CheckDirectories has the nodes check the directories that a site would gain if file were published.
// It returns a *model.ProblemsError if a node cannot serve one, and a warning if some node did not
// check. s may be nil.
func (s *Publisher) CheckDirectories(ctx context.Context, p model.Principal, file *gitops.Zone, host string) (warnings []model.Problem, _ error) {
	unchecked := func(why string) []model.Problem {
		return []model.Problem{{Code: "files_unchecked", Message: "the site's directories were not checked on every node, because " + why}}
	}
	if s == nil {
		return unchecked("the control plane has no queue of changes"), nil
	}
	res, err := s.Sync(ctx, p, []*gitops.Zone{file}, gitops.Options{DryRun: true, Prune: true, KeepZones: true}, publish.ChangeOptions{})
	switch {
	case err != nil:
		return nil, err
	case res.Refusal != nil && res.Refusal.Code == change.CodeDraft:
		return unchecked("the zone has unpublished edits; publishing checks them"), nil
	case res.Refusal != nil:
		return unchecked("the zone cannot be published now"), nil
	case len(res.Edits.Zones) == 0: // it is live already
		return nil, nil
	case res.Plan == nil:
		return unchecked("that needs a token that may publish"), nil
	case res.Impact == nil || res.Impact.Nodes == 0:
		return unchecked("no node could replay the change"), nil
	}
	own := slices.DeleteFunc(slices.Clone(res.Impact.Effects), func(e evidence.ImpactEffect) bool { return e.Name != host })
	if len(res.Impact.Missing) > 0 {
		warnings = unchecked("a node did not replay the change")
	}
	return warnings, model.JoinProblems(rollout.UnusableDirectories(own)...)
}

package regression

import (
	"context"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/zone"
)

// HasConsent reports whether one of the changes that can have opened a URL was accepted with that
// effect. As in accepts, blanket consent does not count.
func (s *Regressions) HasConsent(ctx context.Context, id zone.ID, o problem.Opening) (bool, error) {
	suspects, err := s.suspectsOf(ctx, suspectKey{zone: id, swaps: [problem.MaxSwaps]problem.Swap{o.Swap}, limit: model.MaxPage})
	if err != nil {
		return false, err
	}
	opens := func(e evidence.ImpactEffect) bool {
		_, example, _ := strings.Cut(e.Example, " ")
		sameHost := e.Name == o.Host || strings.HasPrefix(e.Name, "*.")
		return e.Kind == evidence.KindExposure && sameHost && firstSegment(example) == firstSegment(o.Path)
	}
	var accepted []string
	for _, e := range suspects {
		if !wasSafe(e) {
			continue
		}
		if slices.ContainsFunc(e.Change.Content.Effects, opens) {
			return true, nil
		}
		accepted = append(accepted, e.Change.Accept...)
	}
	if len(accepted) == 0 {
		return false, nil
	}
	// Of an effect that only a trial finds, a change has just the ID. The attempt that it stopped has the rest.
	refused, err := s.timeline.RefusedEffects(ctx, id)
	return slices.ContainsFunc(refused, func(e evidence.ImpactEffect) bool { return opens(e) && evidence.Accepts(accepted, &e) }), err
}

// firstSegment returns the part of a site that one consent covers.
func firstSegment(path string) string {
	segment, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	return segment
}

package publish

import (
	"context"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// warnOfUndone adds a warning to the plan if t lies between a change and its undo. For example, v2 is a
// mistake and v3 undoes it. A second responder's rollback then selects v2. It ignores errors, because
// this check must not prevent a rollback.
func (s *Rollbacks) warnOfUndone(ctx context.Context, t *target) {
	var ofZones change.Filter
	for _, z := range t.Plan.Zones[:min(len(t.Plan.Zones), build.MaxScopeZones)] {
		ofZones.Zones = append(ofZones.Zones, string(z.ID))
	}
	if len(ofZones.Zones) == 0 {
		return
	}
	recent, _ := s.queue.recent(ctx, ofZones)
	// Dynamic updates may have filled that page since the version that is rolled back.
	if undo := s.undoIn(ctx, t.undoes); undo != nil {
		recent = append(recent, undo)
	}
	for _, undo := range recent {
		if !undo.Restores() || undo.State != change.Published || !undo.HadEffect() || undo.Undone {
			continue
		}
		bringsBack := func(z snapshot.ZoneChange) bool {
			version := t.versionOf(z.ID)
			return undo.Touches(z.ID) && undo.TargetVersion <= version && version < undo.Version
		}
		if slices.ContainsFunc(t.Plan.Zones, bringsBack) {
			text := fmt.Sprintf("This rollback brings back change %s, which %s has undone in v%d. To avoid that, name a version before v%d.",
				shortid.Of(undo.Reverts), undo.Author.Label(), undo.Version, undo.TargetVersion)
			t.Plan.Warnings = append(t.Plan.Warnings, snapshot.Problem{Code: "restores_undone", Message: text})
			return
		}
	}
}

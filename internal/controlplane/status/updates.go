package status

import (
	"context"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/build"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/protocol/problem"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/zone"
)

// updateWarningAge is how long a zone's status shows a failed update.
const updateWarningAge = 24 * time.Hour

// FailedUpdates returns a warning about the last failed update of each zone in own, which may be nil.
func (s *Status) FailedUpdates(ctx context.Context, own *build.Selection) (map[zone.ID][]model.Problem, error) {
	if s.queue == nil {
		return nil, nil
	}
	failed, err := s.queue.FailedUpdates(ctx, model.Given(own, build.Selection{}).Workspace, s.clock.DatabaseNow().Add(-updateWarningAge))
	warnings := map[zone.ID][]model.Problem{}
	for _, c := range failed {
		cause := fmt.Sprintf("a dynamic update by key %s failed at %s, as change %s: %s",
			c.Author.Key.Name, c.UpdatedAt.UTC().Format(time.RFC3339), c.ID, c.Reason.Message)
		warning := model.Problem{Zone: c.Zones[0].Name.String(), Code: string(problem.UpdateFailed), Message: cause}
		warnings[c.Zones[0].ID] = []model.Problem{model.WithDeclaredFix(model.About(warning, "", shortid.Of(c.ID)))}
	}
	return warnings, err
}

package doctor

import (
	"context"

	"github.com/guardyn-edge/guardyn/zone"
)

func (h *host) explainFailure(ctx context.Context, s Step) Step {
	return s.fix("see the origin's log and the state of its pool").run("gdn pool status %s", h.zone)
}

func (z *zoneRun) addProblems(ctx context.Context, r *Report, name zone.Name) {}

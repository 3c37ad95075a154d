package probe

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
)

// A direct publication has no vote. These are the terms that a rollout would give for its bake.
const (
	directWait   = time.Minute // for the version to arrive
	directMargin = 100         // decides only which counts the node reports first
)

// watchDirect starts the bake of a direct publication if the terms of a preview ask for one, and
// reports whether it has. The bake begins when the node first serves a zone of the preview.
func (m *Monitor) watchDirect(ctx context.Context, id string, live, preview *edge.View) bool {
	call, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	terms, err := m.c.Collector.TrialTerms(call, id)
	if err != nil || terms.BakeMS == 0 {
		return false
	}
	s := newSession(m, Rollout{ID: id, Members: 1, Deadline: directWait, Margin: directMargin})
	s.terms, s.direct = terms, true
	return m.begin(ctx, s, live, preview) == nil
}

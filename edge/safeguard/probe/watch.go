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

// watchDirect prepares the bake of a direct publication. It begins when the node first serves a zone of
// the preview.
func (m *Monitor) watchDirect(ctx context.Context, id string, terms Terms, live, preview *edge.View) error {
	s := newSession(m, Rollout{ID: id, Members: 1, Deadline: directWait, Margin: directMargin})
	s.terms, s.direct = terms, true
	return m.begin(ctx, s, live, preview)
}

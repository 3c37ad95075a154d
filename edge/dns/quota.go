package dns

import (
	"context"
	"sync"

	"github.com/guardyn-edge/guardyn/internal/sys/watch"
	"github.com/guardyn-edge/guardyn/protocol/fair"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// tenant is the zone that work is done for.
type tenant struct {
	workspace string
	zone      zone.ID
}

func tenantOf(s *zonedns.Served) tenant { return tenant{s.Workspace, s.Zone} }

// quota limits a resource for the node and for each zone. A workspace gets at most its [fair.Share],
// however many zones it has. It is safe for concurrent use.
type quota struct {
	perNode, perZone int64

	mu sync.Mutex
	// held counts each zone, each workspace with an empty zone, and the node as the zero tenant.
	held     map[tenant]int64
	released watch.Value[int]
}

// take reserves one unit, and reports whether it was available.
func (q *quota) take(t tenant) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.held[t] >= q.perZone || !fair.Fits(q.held[tenant{workspace: t.workspace}], 1, q.perNode-q.held[tenant{}]) {
		return false
	}
	q.add(t, 1)
	return true
}

// await is like take, but waits until ctx is done.
func (q *quota) await(ctx context.Context, t tenant) bool {
	for {
		released := q.released.Changed(q.released.Load())
		if q.take(t) {
			return true
		}
		select {
		case <-released:
		case <-ctx.Done():
			return false
		}
	}
}

func (q *quota) release(t tenant) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.add(t, -1)
	q.released.Store(new(int))
}

func (q *quota) add(t tenant, n int64) {
	if q.held == nil {
		q.held = map[tenant]int64{}
	}
	for _, k := range [...]tenant{t, {workspace: t.workspace}, {}} {
		if q.held[k] += n; q.held[k] == 0 {
			delete(q.held, k)
		}
	}
}

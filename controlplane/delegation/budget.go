package delegation

import (
	"context"
	"maps"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/guardyn-edge/guardyn/zone"
)

const (
	// minPause separates the checks of one zone.
	minPause = time.Second
	// workspaceRate limits the checks of a workspace each second, after the first workspaceBurst.
	workspaceRate  = 5
	workspaceBurst = 50
)

// budget limits checks, because tenants choose the servers that receive their queries.
type budget struct {
	mu         sync.Mutex
	running    map[zone.ID]chan struct{} // closed when the zone's check ends
	workspaces map[string]*rate.Limiter
}

// lock waits until no other check of the zone runs in this process.
func (b *budget) lock(ctx context.Context, id zone.ID) (release func(), _ error) {
	b.mu.Lock()
	for b.running[id] != nil {
		other := b.running[id]
		b.mu.Unlock()
		select {
		case <-other:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		b.mu.Lock()
	}
	defer b.mu.Unlock()
	if b.running == nil {
		b.running = map[zone.ID]chan struct{}{}
	}
	done := make(chan struct{})
	b.running[id] = done
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		delete(b.running, id)
		close(done)
	}, nil
}

// spend reports whether the workspace may have another check now.
func (b *budget) spend(workspace string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.workspaces == nil {
		b.workspaces = map[string]*rate.Limiter{}
	}
	if b.workspaces[workspace] == nil {
		// A full bucket is the same as none.
		maps.DeleteFunc(b.workspaces, func(_ string, l *rate.Limiter) bool { return l.Tokens() >= workspaceBurst })
		b.workspaces[workspace] = rate.NewLimiter(workspaceRate, workspaceBurst)
	}
	return b.workspaces[workspace].Allow()
}

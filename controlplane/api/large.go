package api

import (
	"sync"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// Concurrency limits for request bodies larger than MaxBody, which are held in memory.
const (
	maxLargeBodies             = 16
	maxLargeBodiesPerUser      = 4 // stops one user's slow uploads from blocking other users
	maxLargeBodiesPerWorkspace = 8 // likewise for a workspace's users together
)

// largeBodies counts in-flight large request bodies. The zero value is ready to use.
type largeBodies struct {
	mu                  sync.Mutex
	n                   int
	byUser, byWorkspace map[string]int
}

// enter reserves a slot for p and reports whether it succeeded. Release the slot with leave.
func (l *largeBodies) enter(p model.Principal) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.n >= maxLargeBodies || l.byUser[p.UserID] >= maxLargeBodiesPerUser || l.byWorkspace[p.Workspace] >= maxLargeBodiesPerWorkspace {
		return false
	}
	if l.byUser == nil {
		l.byUser, l.byWorkspace = map[string]int{}, map[string]int{}
	}
	l.n++
	l.byUser[p.UserID]++
	l.byWorkspace[p.Workspace]++
	return true
}

func (l *largeBodies) leave(p model.Principal) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.n--
	if l.byUser[p.UserID]--; l.byUser[p.UserID] == 0 {
		delete(l.byUser, p.UserID)
	}
	if l.byWorkspace[p.Workspace]--; l.byWorkspace[p.Workspace] == 0 {
		delete(l.byWorkspace, p.Workspace)
	}
}

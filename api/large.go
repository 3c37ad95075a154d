package api

import "sync"

// Concurrency limits for request bodies larger than MaxBody, which are held in memory.
const (
	maxLargeBodies        = 16
	maxLargeBodiesPerUser = 4 // stops one user's slow uploads from blocking other users
)

// largeBodies counts in-flight large request bodies. The zero value is ready to use.
type largeBodies struct {
	mu     sync.Mutex
	n      int
	byUser map[string]int
}

// enter reserves a slot for user and reports whether it succeeded. Release the slot with leave.
func (l *largeBodies) enter(user string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.n >= maxLargeBodies || l.byUser[user] >= maxLargeBodiesPerUser {
		return false
	}
	if l.byUser == nil {
		l.byUser = make(map[string]int)
	}
	l.n++
	l.byUser[user]++
	return true
}

func (l *largeBodies) leave(user string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.n--
	if l.byUser[user]--; l.byUser[user] == 0 {
		delete(l.byUser, user)
	}
}

package fleet

import (
	"slices"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// checkingNodes is the number of nodes that one control plane lets run the scheduled checks in a minute.
const checkingNodes = 3

// checkTurns holds the nodes that have had a turn in the current minute. The first to ask get one, so a
// dead or older node never holds a turn, and nothing needs to be stored.
type checkTurns struct {
	mu     sync.Mutex
	minute time.Time
	nodes  []string
}

// TakeCheckTurn reports whether the calling node should send the declared checks that are due to origins.
func (s *Problems) TakeCheckTurn(p model.Principal) (bool, error) {
	if err := model.RequireNode(p); err != nil {
		return false, err
	}
	t := &s.turns
	t.mu.Lock()
	defer t.mu.Unlock()
	if minute := s.clock.Now().Truncate(time.Minute); !minute.Equal(t.minute) {
		t.minute, t.nodes = minute, nil
	}
	if len(t.nodes) < checkingNodes && !slices.Contains(t.nodes, p.NodeID) {
		t.nodes = append(t.nodes, p.NodeID)
	}
	return slices.Contains(t.nodes, p.NodeID), nil
}

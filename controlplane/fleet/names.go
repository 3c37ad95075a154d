package fleet

import (
	"context"
	"fmt"
	"strings"

	"github.com/guardyn-edge/guardyn/barrier"
)

// Names maps node IDs to names.
type Names struct {
	byID     map[barrier.MemberID]string
	replacer *strings.Replacer
}

// Names reads the names of all nodes.
func (s *Nodes) Names(ctx context.Context) (*Names, error) {
	nodes, err := s.store.ListNodes(ctx)
	if err != nil {
		return nil, fmt.Errorf("listing nodes: %w", err)
	}
	n := &Names{byID: make(map[barrier.MemberID]string, len(nodes))}
	pairs := make([]string, 0, 2*len(nodes))
	for _, node := range nodes {
		n.byID[barrier.MemberID(node.ID)] = node.Name
		pairs = append(pairs, node.ID, node.Name)
	}
	n.replacer = strings.NewReplacer(pairs...)
	return n, nil
}

// Of returns a member's name, or its ID if the node was deleted.
func (n *Names) Of(m barrier.MemberID) string {
	if name, ok := n.byID[m]; ok {
		return name
	}
	return string(m)
}

// InText replaces node IDs in s with node names.
func (n *Names) InText(s string) string {
	if s == "" {
		return s
	}
	return n.replacer.Replace(s)
}

// InRollout replaces node IDs with names in the human-readable fields of ro.
func (n *Names) InRollout(ro barrier.Rollout) barrier.Rollout {
	ro.DecidedBy, ro.Reason = n.InText(ro.DecidedBy), n.InText(ro.Reason)
	return ro
}

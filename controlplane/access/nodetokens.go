package access

import (
	"context"
	"fmt"
	"maps"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// LoadNodes reads the node tokens, unless those in memory are current.
func (c *Authenticator) LoadNodes(ctx context.Context) error {
	c.mu.RLock()
	era, current := c.era, c.nodesCurrent
	c.mu.RUnlock()
	if current {
		return nil
	}
	nodes, err := c.store.NodeTokens(ctx)
	if err != nil {
		return fmt.Errorf("reading node tokens: %w", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.era == era {
		c.nodes, c.nodesCurrent = nodes, true
	}
	return nil
}

func (c *credentials) lastKnownNode(hash [32]byte) (model.Principal, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	p, ok := c.nodes[hash]
	return p, ok
}

// AddNode records a node token that this process created.
func (c *credentials) AddNode(t model.Token, name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.era++ // a load in flight may lack the token
	if c.nodes == nil {
		c.nodes = map[[32]byte]model.Principal{}
	}
	c.nodes[t.Hash] = model.Principal{TokenID: t.ID, NodeID: t.NodeID, NodeName: name}
}

// Revoke clears the cache and forgets the node token that has this token ID or node ID.
func (c *credentials) Revoke(id string) {
	c.Forget()
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.nodes, func(_ [32]byte, p model.Principal) bool { return p.TokenID == id || p.NodeID == id })
}

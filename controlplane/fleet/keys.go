package fleet

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/seal"
)

// NodeKeys lists the signing keys that a node reported as trusted.
type NodeKeys struct {
	ID   string
	Name string
	// TrustedKeys is nil if the node has never reported its keys.
	TrustedKeys []seal.KeyID
	ReportedAt  time.Time // zero if never reported
	Trusts      bool      // TrustedKeys includes the configured key
}

// KeysReport shows which nodes trust the configured signing key. LiveKey identifies the key that
// signed the live snapshot, and is empty if nothing is published.
type KeysReport struct {
	Key     seal.PublicKey
	KeyID   seal.KeyID
	LiveKey seal.KeyID
	Nodes   []NodeKeys
	Missing int // nodes that do not trust the key or have not reported
}

// KeysCheck reports which nodes trust the configured signing key, based on each node's latest
// report to any control plane process. Nodes are sorted by name. The caller must be an operator.
func (s *Nodes) KeysCheck(ctx context.Context, p model.Principal) (KeysReport, error) {
	if err := model.RequireOperator(p); err != nil {
		return KeysReport{}, err
	}
	if err := s.reports.flushForReading(ctx); err != nil {
		return KeysReport{}, err
	}
	_, live, err := s.state.ReadLive(ctx)
	if err != nil {
		return KeysReport{}, err
	}
	nodes, err := s.store.ListNodes(ctx)
	if err != nil {
		return KeysReport{}, fmt.Errorf("listing nodes: %w", err)
	}
	r := KeysReport{Key: s.keys.Signing.Public(), KeyID: s.keys.Signing.ID(), Nodes: make([]NodeKeys, len(nodes))}
	if live != nil {
		r.LiveKey = live.KeyID
	}
	for i, n := range nodes {
		r.Nodes[i] = NodeKeys{
			ID: n.ID, Name: n.Name, TrustedKeys: n.TrustedKeys, ReportedAt: n.KeysAt,
			Trusts: slices.Contains(n.TrustedKeys, r.KeyID),
		}
		if !r.Nodes[i].Trusts {
			r.Missing++
		}
	}
	return r, nil
}

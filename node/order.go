package node

import (
	"fmt"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// order is the cohort's decision about what this node must install. Barrier state is not signed, so
// installation also requires a signed activation that matches the order.
type order struct {
	pointer barrier.Pointer
	trial   barrier.RolloutID // rollout on trial; empty if the decision is final
	begin   func(before, after *snapshot.Snapshot)
}

// allows returns an error unless act matches the order. A nil order allows any activation except a
// provisional one, which could be a replay of a finished trial.
func (o *order) allows(act seal.Activation) error {
	no := func(format string, args ...any) error {
		return &seal.Refusal{Code: codeNotOnTrial, Message: fmt.Sprintf(format, args...)}
	}
	provisional := act.Kind == seal.KindProvisional
	switch {
	case o == nil && provisional:
		return no("cannot serve generation %d: it is signed only for a rollout trial that this node is not taking part in",
			act.Generation)
	case o == nil:
		return nil
	case provisional != (o.trial != ""):
		return no("cannot serve generation %d: it is signed as kind %s, which does not match the rollout's current stage",
			act.Generation, act.Kind)
	case provisional && act.Rollout != string(o.trial):
		return no("cannot serve generation %d: it is signed for rollout %q, but this node expects rollout %s",
			act.Generation, act.Rollout, o.trial)
	case act.Generation != o.pointer.Generation:
		return no("the control plane sent generation %d, but the rollout committed generation %d",
			act.Generation, o.pointer.Generation)
	case !names(o.pointer, act.Version, act.ContentHash):
		return no("the control plane sent generation %d with version %d and content hash %s, but the rollout committed %s",
			act.Generation, act.Version, act.ContentHash, o.pointer)
	}
	return nil
}

// names reports whether p refers to the given version and content hash.
func names(p barrier.Pointer, version uint64, contentHash string) bool {
	return p.Version == version && string(p.Digest) == nodeproto.CandidateDigest(contentHash)
}

package fleet

import (
	"context"
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
)

// CandidateDelta returns a candidate from CandidateFor as a delta against the payload have, or nil
// if that payload is unknown or a delta would save nothing.
func (s *Delivery) CandidateDelta(candidate seal.Sealed, have seal.DictionaryID) *seal.Coding {
	l := s.state.Loaded()
	if l == nil || l.Codings == nil || !l.Codings.Has(have) {
		return nil
	}
	return l.Codings.Successor(s.keys.Signing, candidate).Get(have)
}

// CandidateFor returns the open rollout's candidate. It returns ErrNotFound unless the calling node
// is a rollout member and digest matches. The candidate is shared and must not be modified.
func (s *Delivery) CandidateFor(ctx context.Context, p model.Principal, digest string) (nodeproto.Candidate, error) {
	if err := model.RequireNode(p); err != nil {
		return nodeproto.Candidate{}, err
	}
	for again := false; ; again = true {
		t := s.state.Trial()
		if t.Concerns(p.NodeID) && t.Sealed != nil && string(t.Rollout.Digest) == digest {
			return nodeproto.Candidate{Sealed: *t.Sealed, Margin: t.Row.Margin}, nil
		}
		if again {
			return nodeproto.Candidate{}, fmt.Errorf("node %s has no open rollout with this digest: %w", p.NodeName, model.ErrNotFound)
		}
		// Another process may have proposed a rollout since the cached state was read.
		if err := s.state.RefreshTrial(ctx); err != nil {
			return nodeproto.Candidate{}, err
		}
	}
}

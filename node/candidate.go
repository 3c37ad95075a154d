package node

import (
	"context"

	"github.com/guardyn-edge/guardyn/seal"
)

// DeltaSource is a RolloutSource that can send a candidate as a delta. api.NodeClient implements it.
type DeltaSource interface {
	RolloutSource
	// CandidateDelta is like Candidate, but offers a payload that the node has. If the returned
	// delta is not nil, it replaces the candidate's payload.
	CandidateDelta(ctx context.Context, digest string, have seal.DictionaryID) (Candidate, *seal.Coding, error)
}

// downloadCandidate fetches a candidate as a delta against the served payload if possible, and in
// full otherwise. The caller must not hold a.work.
func (a *Agent) downloadCandidate(ctx context.Context, from RolloutSource, digest string) (Candidate, error) {
	a.work.Lock()
	base := a.served
	a.work.Unlock()
	deltas, ok := from.(DeltaSource)
	if !ok || base == nil {
		return from.Candidate(ctx, digest)
	}
	got, delta, err := deltas.CandidateDelta(ctx, digest, base.dictionary)
	if err != nil || delta == nil {
		return got, err
	}
	if got.Payload, err = a.decodeCandidate(delta, got.Sealed, base); err != nil {
		a.log.Warn("could not apply a delta; requesting the full candidate", "error", err)
		return from.Candidate(ctx, digest)
	}
	return got, nil
}

func (a *Agent) decodeCandidate(delta *seal.Coding, envelope seal.Sealed, base *installed) ([]byte, error) {
	payload, err := seal.DecodeCandidateWithID(*delta, envelope, base.sealed.Payload, base.dictionary, a.cfg.Keys)
	if err != nil {
		a.update(func(s *Status) { s.CodingFailures++ })
		return nil, err
	}
	a.countDelta(delta, payload)
	return payload, nil
}

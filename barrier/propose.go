package barrier

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
)

// ErrRefused means that the Host classified a change as unsuitable for a rollout. See
// [RefusedError].
var ErrRefused = errors.New("this change cannot be rolled out")

// RefusedError explains why a change was refused and what to do instead. It wraps [ErrRefused].
type RefusedError struct{ Class Class }

func (e *RefusedError) Error() string {
	return fmt.Sprintf("%v: %s: %s", ErrRefused, e.Class.Name, e.Class.Reason)
}

// Unwrap returns [ErrRefused].
func (e *RefusedError) Unwrap() error { return ErrRefused }

// Proposer starts rollouts. All its fields are required.
type Proposer struct {
	Store     Proposing
	Artefacts Artefacts
	Host      interface {
		Digest(artefact []byte) (Digest, error)
		Classify(ctx context.Context, running Pointer, artefact []byte) (Class, error)
	}
}

// proposeAttempts limits attempts at a proposal whose outcome is unknown. They share an ID, so at
// most one rollout opens.
const proposeAttempts = 3

// Propose reads the current row and calls [Proposer.ProposeOn]. It does not wait for the rollout to
// finish.
func (r Proposer) Propose(ctx context.Context, artefact []byte, p Proposal) (Rollout, error) {
	row, err := r.Store.Current(ctx)
	if err != nil {
		return Rollout{}, fmt.Errorf("read rollout state: %w", err)
	}
	return r.ProposeOn(ctx, row, artefact, p)
}

// ProposeOn classifies the artefact against the one committed in row, stores it and opens a
// rollout. Use it when the decision to propose was based on row: any rollout since then causes
// ErrStale.
//
// p.Proposer is required. ProposeOn computes p.Digest, and fills in p.ID, p.RosterRevision and
// p.Seen if they are zero. Errors include [*RefusedError] and those of Proposing.Propose.
func (r Proposer) ProposeOn(ctx context.Context, row Row, artefact []byte, p Proposal) (Rollout, error) {
	if len(artefact) > MaxArtefactBytes {
		return Rollout{}, fmt.Errorf("%w: the artefact has %d bytes, more than %d", ErrInvalid, len(artefact), MaxArtefactBytes)
	}
	var err error
	if p.Digest, err = r.Host.Digest(artefact); err != nil {
		return Rollout{}, fmt.Errorf("digest: %w", err)
	}
	p.ID = cmp.Or(p.ID, NewRolloutID())
	p.RosterRevision = cmp.Or(p.RosterRevision, row.Roster.Revision)
	p.Seen = cmp.Or(p.Seen, row.Generation)
	if err := p.Check(); err != nil {
		return Rollout{}, err
	}
	class, err := r.Host.Classify(ctx, row.Committed, artefact)
	if err != nil {
		return Rollout{}, fmt.Errorf("classify: %w", err)
	}
	if class.Refused {
		return Rollout{}, &RefusedError{Class: class}
	}
	if err := r.Artefacts.Put(ctx, p.Digest, artefact); err != nil {
		return Rollout{}, fmt.Errorf("store artefact: %w", err)
	}
	for attempt := 1; ; attempt++ {
		ro, err := r.Store.Propose(ctx, p)
		if err == nil || Code(err) != "" || attempt == proposeAttempts || ctx.Err() != nil {
			return ro, err
		}
	}
}

// NewRolloutID returns a random UUID (RFC 9562, version 4).
func NewRolloutID() RolloutID {
	var b [16]byte
	rand.Read(b[:]) // never fails
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	s := hex.EncodeToString(b[:])
	return RolloutID(s[:8] + "-" + s[8:12] + "-" + s[12:16] + "-" + s[16:20] + "-" + s[20:])
}

// Package archive checks the stored versions. If the database has lost or damaged the version that
// nodes serve, it holds a verified copy from a node or a control plane.
package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/guardyn-edge/guardyn/seal"
)

// CodeDamaged is the error code of a DamageError.
const CodeDamaged = "version_damaged"

// ErrDamaged matches every DamageError.
var ErrDamaged = errors.New("a stored version is damaged")

// A DamageError reports that the stored payload or signature of a version is not what was written.
type DamageError struct {
	Version uint64
	Live    bool
	Cause   string
}

func (e *DamageError) Error() string {
	if e.Live {
		return e.Summary() + "; an operator repairs it by running gdn apply for all zones, and then gdn history verify"
	}
	return e.Summary() + "; use another version, and remove this one with gdn history prune"
}

// Summary is the error without its fix.
func (e *DamageError) Summary() string {
	text := fmt.Sprintf("version %d is damaged in the database: %s", e.Version, e.Cause)
	if e.Live {
		return "live " + text
	}
	return text
}

// Is reports whether target is ErrDamaged.
func (e *DamageError) Is(target error) bool { return target == ErrDamaged }

// A Report is the result of verifying the retained versions.
type Report struct {
	Versions   int            // all had their chunks checked
	Signatures int            // the newest also had their whole payloads checked
	Damaged    []*DamageError // newest first
}

// A Position orders activations.
type Position struct{ Epoch, Generation uint64 }

// PositionOf returns the position of a.
func PositionOf(a seal.Activation) Position { return Position{a.Epoch, a.Generation} }

// Before reports whether p is older than q.
func (p Position) Before(q Position) bool {
	return cmp.Or(cmp.Compare(p.Epoch, q.Epoch), cmp.Compare(p.Generation, q.Generation)) < 0
}

// State is what a Store knows about the served version. None of it is verified.
type State struct {
	Platform string
	Live     Position              // zero if nothing is published
	Copy     seal.SignedActivation // of the stored copy, if any
	Lost     seal.SignedActivation // what the last recovery found missing, if anything
	// Undecided is the newest lost activation that no recovery has replaced yet. It can be older than Live.
	Undecided seal.SignedActivation
}

// A Store holds the versions and at most one copy. A newer publication deletes the copy.
type Store interface {
	State(ctx context.Context) (State, error)
	// Copy returns the stored copy, which is zero if there is none.
	Copy(ctx context.Context) (seal.Artefact, error)
	// PutCopy stores a unless the stored copy is newer than at, or the live activation is and a is not
	// State.Undecided. Later versions get higher numbers than a's.
	PutCopy(ctx context.Context, at Position, a seal.Artefact) error
	// Repair rewrites the damaged chunks of a stored version from s. It trusts the chunks that the
	// version shares with the version intact, which may be 0.
	Repair(ctx context.Context, s seal.Sealed, intact uint64) (repaired bool, err error)
	// Verify reads all retained versions. signed, if not nil, checks the newest signatures.
	Verify(ctx context.Context, signed func(seal.Sealed) bool) (Report, error)
}

package live

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/seal"
)

// A restored database can overtake a node that it cannot reach. Suppose that the backup ends at
// generation 4, a node serves 5, and the restored database publishes its own 5 and 6. The node now looks
// merely behind, but installing 6 would drop whatever its 5 changed.
//
// So a poll gets nothing while the history lacks the version that the node serves. The node then
// acknowledges with its signed activation. If that proves a loss, it is recorded, and signing stops. Once
// an operator has recovered and published, the record accounts for the version, and the node follows.

// LostStore records the signed versions that the history lacks.
type LostStore interface {
	// Record stores a lost version once. It stops signing like Store.RecordAhead, unless a recovery that
	// has begun covers the version.
	Record(ctx context.Context, n model.AheadNode, contentHash string, a model.AuditEntry) error
	// DroppedIn returns the epoch whose first publication replaces a recorded version, or 0.
	DroppedIn(ctx context.Context, at Position, contentHash string) (uint64, error)
	// Expired reports whether retention may have deleted an activation.
	Expired(ctx context.Context, act seal.Activation) (bool, error)
}

// lookupTimeout limits how long a database that hangs delays a poll.
const lookupTimeout = 2 * time.Second

// AccountsFor reports whether l may replace the content that a node serves at an earlier position.
func (s *State) AccountsFor(ctx context.Context, l *View, at Position, served Content) (bool, error) {
	// After a failover, l itself is the newest of the lost versions.
	if served.Hash == l.Hash || s.HistoryLost(l.EpochNow) {
		return true, nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	issued, err := s.IssuedAs(ctx, at.Epoch, at.Generation)
	if err != nil && s.Restore.RestoredAt().IsZero() {
		return true, nil // nodes must be able to catch up while the database is down
	}
	if err != nil || issued == served {
		return err == nil, err
	}
	droppedIn, err := s.lost.DroppedIn(ctx, at, served.Hash)
	return droppedIn != 0 && droppedIn <= l.Epoch, err
}

// Examine takes an activation that the history does not list. It reports whether that is a lost version
// on which no operator has decided, and records it if so.
func (s *State) Examine(ctx context.Context, by model.Principal, l *View, signed seal.SignedActivation) (undecided bool, _ error) {
	act, _, err := seal.VerifyActivation(signed, s.keys.Trusted)
	if err != nil || act.Kind == seal.KindProvisional {
		return false, nil
	}
	droppedIn, err := s.lost.DroppedIn(ctx, Position{act.Epoch, act.Generation}, act.ContentHash)
	if err != nil || droppedIn != 0 {
		return droppedIn > l.Epoch, err
	}
	if explained, err := s.explains(ctx, act); explained || err != nil {
		return false, err
	}
	n := model.AheadNode{
		Node: by.NodeName, Epoch: act.Epoch, Generation: act.Generation, Version: act.Version, Activation: signed, SeenAt: s.clock.Now().UTC(),
	}
	return true, s.lost.Record(ctx, n, act.ContentHash, s.lossEntry(by, n, l.EpochNow, l.Generation))
}

// explains reports whether there is a harmless reason why the history lacks an activation.
func (s *State) explains(ctx context.Context, act seal.Activation) (bool, error) {
	platform, err := s.store.Platform(ctx)
	if err != nil || platform.ID != act.Platform {
		return true, err
	}
	if act.Kind == seal.KindReverted {
		// The end of a failed trial repeats an earlier version, and changes nothing.
		row, err := s.store.SnapshotByVersion(ctx, act.Version)
		if err != nil && !errors.Is(err, model.ErrNotFound) {
			return false, err
		}
		if row.ContentHash == act.ContentHash {
			return true, nil
		}
	}
	version, hash, err := s.store.Activated(ctx, act.Epoch, act.Generation)
	if errors.Is(err, model.ErrNotFound) {
		return s.lost.Expired(ctx, act)
	}
	return version == act.Version && hash == act.ContentHash, err
}

// lossEntry returns the audit entry for a loss that a database at the given position has noticed.
func (s *State) lossEntry(by model.Principal, n model.AheadNode, epoch, generation uint64) model.AuditEntry {
	entry := s.audit.Entry(by, "", model.ActionAheadProven, fmt.Sprintf("epoch %d generation %d", n.Epoch, n.Generation))
	entry.Outcome = "ahead_node"
	entry.Detail = model.AuditDetail(map[string]any{"version": n.Version, "epoch": epoch, "generation": generation})
	return entry
}

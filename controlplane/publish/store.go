package publish

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/zone"
)

// Store publishes versions. It updates itself and the cohort in one transaction, and
// takes the cohort's lock first:
//
//   - Publish sets the cohort's committed pointer. It returns ErrConflict unless the activation's
//     generation is greater than the cohort's.
//   - Publish and BumpEpoch return a *RolloutOpenError while a rollout is open.
//
// Publish and ProposeRollout also save the ZoneRecord that they are given.
//
// It retains the newest MaxReplays results of requests for up to ReplayAge.
//
// A method without a comment is described in the first package that uses it.
type Store interface {
	// BumpEpoch raises the epoch, deletes RecordAhead proofs from earlier epochs, and advances the
	// version sequence to at least b.Version. It returns ErrConflict and changes nothing if the
	// current epoch is not b.SeenEpoch. It ends the changes that were unfinished before the proof was
	// recorded, or all of them if there is none.
	BumpEpoch(ctx context.Context, b model.EpochBump) error
	SnapshotByVersion(ctx context.Context, version uint64) (model.SnapshotRow, error)
	// NextVersion allocates a version number. Numbers are never reused.
	NextVersion(ctx context.Context) (uint64, error)
	// Publish makes p.Activation's version live. In one transaction it stores p.Insert, p.Reseal
	// and p.Replay if set, switches the active row, advances the generation to
	// p.Activation.Generation and writes the audit entries.
	//
	// It changes nothing and returns ErrConflict if the current generation is not p.SeenGeneration,
	// or ErrNodeAhead if a RecordAhead proof is stored.
	Publish(ctx context.Context, p model.Publication) error
	// Replay returns the result stored under a user's key, or ErrNotFound if it is missing or has
	// reached ReplayAge at time now.
	Replay(ctx context.Context, userID, key string, now time.Time) (model.Replay, error)
	// PutReplay stores r. It returns ErrExists if the key has a result that has not expired by
	// r.At.
	PutReplay(ctx context.Context, r model.Replay) error
	Append(ctx context.Context, a model.AuditEntry) error
	// ProposeRollout proposes a candidate to the cohort without making it live. The same
	// transaction stores n.Insert or n.Reseal, n.Row, n.Observation, n.Stages and the results of
	// n.Complete.
	//
	// It returns ErrConflict if the generation, epoch or roster has changed since n was built. It
	// can also return ErrNodeAhead, *RolloutOpenError, barrier.ErrNoBaseline and
	// barrier.ErrInvalid.
	ProposeRollout(ctx context.Context, n rollout.NewRollout) (barrier.Rollout, error)
	RolloutRows(ctx context.Context, ids []barrier.RolloutID) ([]model.RolloutRow, error)
	Observation(ctx context.Context, id string) (rollout.Observation, error)
	SyncBase(ctx context.Context, id zone.ID) ([]model.ObjectRow, error)
	ZoneOwners(ctx context.Context, ids []zone.ID) (map[zone.ID]string, error)
	LastZoneVersion(ctx context.Context, ids []zone.ID, version uint64) (model.ZoneVersion, error)
	ZoneSource(ctx context.Context, id zone.ID, served string, version uint64) (string, error)
}

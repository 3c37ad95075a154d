package live

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/watch"
	"github.com/guardyn-edge/guardyn/protocol/archive"
	"github.com/guardyn-edge/guardyn/seal"
)

// View is an immutable view of the published state served to nodes. Version 0 means that nothing
// has been published.
type View struct {
	// Epoch and Generation identify the live activation. EpochNow is the platform's epoch, which is
	// greater than Epoch between a recovery and the next activation.
	Epoch      uint64
	EpochNow   uint64
	Generation uint64
	Version    uint64
	Newest     uint64 // highest version ever activated
	Hash       string
	Artefact   *seal.Artefact     // nil when version is 0
	Row        *model.SnapshotRow // nil when version is 0
	Codings    *Codings           // delta cache; nil when version is 0
}

// Newer reports whether (epoch, generation) sorts after (thanEpoch, thanGeneration).
func Newer(epoch, generation, thanEpoch, thanGeneration uint64) bool {
	return epoch > thanEpoch || epoch == thanEpoch && generation > thanGeneration
}

// State holds the live version and the newest rollout in memory. Nodes are served from it, even
// while the database is unavailable.
type State struct {
	store   Store
	lost    LostStore
	cohort  model.Cohort
	archive *archive.Keeper
	clock   *model.Clock
	log     *slog.Logger
	audit   *access.AuditLog
	auth    *access.Authenticator
	keys    *Keys

	onJoin func(nodeID string) // called when a node enters the cohort

	// Outcomes counts the rollouts that this process has ended.
	Outcomes Outcomes
	// Restore holds signing back after a restore.
	Restore RestoreGuard

	view       watch.Value[View] // only ever replaced by a newer one
	advancing  sync.Mutex        // serializes updates to view
	refreshing sync.Mutex        // held while reading view from the store
	trial      trialState
	issues     issues
	earlier    openedSnapshot // the last version other than the live one that was read or signed
	lostEpoch  atomic.Uint64  // the last epoch in which this process saw the database lose history

	lossRecorded  atomic.Bool // see AwaitsRecovery
	platformReads model.SharedCall[model.Platform]
}

// Loaded returns the view in memory, or nil before the first read of the store.
func (s *State) Loaded() *View { return s.view.Load() }

// Changed returns a channel that is closed once l has been replaced.
func (s *State) Changed(l *View) <-chan struct{} { return s.view.Changed(l) }

// advance installs l if it is newer than the current value and wakes waiting polls. It returns the
// resulting current value.
func (s *State) advance(l *View) *View {
	s.advancing.Lock()
	defer s.advancing.Unlock()
	old := s.Loaded()
	if old != nil && !Newer(l.EpochNow, l.Generation, old.EpochNow, old.Generation) {
		return old
	}
	if l.Artefact != nil {
		var before *Codings
		if old != nil {
			before = old.Codings
		}
		l.Codings = newCodings(s.keys.Signing, l.Artefact.Sealed, before)
	}
	// Most nodes now poll with the replaced activation, which must not take a query to recognise.
	if old != nil && old.EpochNow == l.EpochNow && !s.HistoryLost(old.EpochNow) {
		s.issues.put(Position{old.Epoch, old.Generation}, Content{old.Version, old.Hash})
	}
	s.view.Store(l)
	return l
}

// Current returns the cached live state, loading it from the store on first use.
func (s *State) Current(ctx context.Context) (*View, error) {
	if l := s.Loaded(); l != nil {
		return l, nil
	}
	return s.Refresh(ctx)
}

// Refresh reloads the live state from the store. Calls are serialized, and the result is at
// least as recent as the call.
func (s *State) Refresh(ctx context.Context) (*View, error) {
	s.refreshing.Lock()
	defer s.refreshing.Unlock()
	platform, row, err := s.ReadLive(ctx)
	if err != nil {
		return nil, err
	}
	if l := s.Loaded(); l != nil && !Newer(platform.Epoch, platform.Generation, l.EpochNow, l.Generation) {
		return l, nil
	}
	l := &View{Epoch: platform.Epoch, EpochNow: platform.Epoch, Generation: platform.Generation}
	if row != nil {
		sealed, err := s.sealedLive(ctx, row)
		if err != nil {
			return nil, fmt.Errorf("reading live version %d: %w", row.Version, err)
		}
		l.Epoch, l.Version, l.Hash, l.Row = row.Epoch, row.Version, row.ContentHash, row
		l.Artefact = &seal.Artefact{Sealed: sealed, Activation: row.Activation}
	}
	if l.Newest, err = s.newestVersion(ctx); err != nil {
		return nil, err
	}
	return s.advance(l), nil
}

// sealedLive returns the signed payload for row, reusing the cached candidate or live payload if
// one matches.
func (s *State) sealedLive(ctx context.Context, row *model.SnapshotRow) (seal.Sealed, error) {
	if t := s.Trial(); t != nil && t.Sealed != nil && model.Describes(row, t.Sealed) {
		return *t.Sealed, nil
	}
	if l := s.Loaded(); l != nil && l.Artefact != nil && model.Describes(row, &l.Artefact.Sealed) {
		return l.Artefact.Sealed, nil
	}
	if v, ok := s.earlier.get(*row); ok {
		return v.Sealed, nil
	}
	// This read blocks following the database, so it gets 8 s plus 1 s for each MiB.
	ctx, cancel := context.WithTimeout(ctx, time.Duration(8+row.Bytes>>20)*time.Second)
	defer cancel()
	sealed, err := s.store.Sealed(ctx, row.Version)
	if damage, ok := errors.AsType[*archive.DamageError](err); ok {
		return s.sealedCopy(ctx, row, damage)
	}
	return sealed, err
}

// sealedRecent is like sealedLive, but also reuses the payloads of the versions that were last live.
func (s *State) sealedRecent(ctx context.Context, row *model.SnapshotRow) (seal.Sealed, error) {
	if l := s.Loaded(); l != nil {
		if sealed, ok := l.Codings.retained(row); ok {
			return sealed, nil
		}
	}
	return s.sealedLive(ctx, row)
}

// liveAttempts limits how often ReadLive tries when a publication commits between its two reads.
const liveAttempts = 5

// ReadLive returns a consistent pair of the platform row and the live snapshot row. The latter is
// nil if nothing is published.
func (s *State) ReadLive(ctx context.Context) (model.Platform, *model.SnapshotRow, error) {
	for range liveAttempts {
		platform, err := s.CheckedPlatform(ctx)
		if err != nil {
			return model.Platform{}, nil, fmt.Errorf("reading the platform state: %w", err)
		}
		row, err := s.store.Live(ctx)
		switch {
		case errors.Is(err, model.ErrNotFound):
			if platform.Generation == 0 {
				return platform, nil, nil
			}
		case err != nil:
			return model.Platform{}, nil, fmt.Errorf("reading the live version from the database: %w", err)
		case len(row.Generations) > 0 && row.Generations[len(row.Generations)-1] == platform.Generation:
			return platform, &row, nil
		}
	}
	return model.Platform{}, nil, fmt.Errorf("reading the live snapshot: it %w on all %d attempts", model.ErrConflict, liveAttempts)
}

// newestVersion returns the highest version that was ever live, or 0.
func (s *State) newestVersion(ctx context.Context) (uint64, error) {
	for p := (model.Page{Limit: 10}); ; {
		rows, err := s.store.History(ctx, p)
		if err != nil {
			return 0, fmt.Errorf("reading the newest version: %w", err)
		}
		for _, r := range rows {
			if len(r.Generations) > 0 {
				return r.Version, nil
			}
		}
		if len(rows) < p.Limit {
			return 0, nil
		}
		p.After = model.VersionKey(rows[len(rows)-1])
	}
}

// viewOf returns the state to serve to nodes after pub commits, given the snapshot's row and signed
// payload.
func viewOf(pub model.Publication, row model.SnapshotRow, sealed seal.Sealed) *View {
	row.ActivatedAt, row.Generations = pub.At, append(slices.Clone(row.Generations), pub.Activation.Generation)
	row.Epoch, row.Activation, row.Kind = pub.Activation.Epoch, pub.Signed, pub.Activation.Kind
	return &View{
		Epoch: row.Epoch, EpochNow: row.Epoch, Generation: pub.Activation.Generation,
		Version: row.Version, Newest: row.Version, Hash: row.ContentHash, Row: &row,
		Artefact: &seal.Artefact{Sealed: sealed, Activation: pub.Signed},
	}
}

// RefreshBoth reloads the live state and the newest rollout.
func (s *State) RefreshBoth(ctx context.Context) (*View, *Trial, error) {
	// Read the rollout first. If it is confirmed between the two reads, it then appears as live.
	if err := s.RefreshTrial(ctx); err != nil {
		return nil, nil, err
	}
	l, err := s.Refresh(ctx)
	return l, s.Trial(), err
}

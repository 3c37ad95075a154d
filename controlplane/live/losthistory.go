package live

import (
	"context"
	"errors"
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// A failover to a lagging replica, or a restore, can remove activations that nodes already serve.
// Publishing from such a database would sign one generation twice. So the service checks that each
// activation in its memory is still stored. If one is not, it records that in the database, which
// stops every control plane from signing activations until Recover raises the epoch. Polls are
// served from memory until then, which keeps the fleet on one configuration.

// ErrHistoryLost is returned by Ready if the database lacks an activation that this process has
// seen.
var ErrHistoryLost = errors.New("the database has lost published changes")

// LossAdvice describes a recorded loss, and how to overcome it.
const LossAdvice = "the database has lost published changes; run gdn recover with --adopt or --bump-epoch"

// AwaitsRecovery reports whether the database had recorded a loss at the last CheckedPlatform.
func (s *State) AwaitsRecovery() bool { return s.lossRecorded.Load() }

// HistoryLost reports whether this process has detected a loss that epoch has not yet overcome.
func (s *State) HistoryLost(epoch uint64) bool { return s.lostEpoch.Load() >= epoch }

// checkLive verifies that the database, at the given epoch and generation, still contains l. The
// caller must load l before it reads those numbers, or a concurrent apply would look like a loss.
func (s *State) checkLive(ctx context.Context, l *View, epoch, generation uint64) (lost bool, err error) {
	if l == nil || epoch > l.EpochNow {
		return false, nil
	}
	lost = Newer(l.EpochNow, l.Generation, epoch, generation)
	if !lost && l.Version != 0 {
		if lost, err = s.lacksActivation(ctx, Position{l.Epoch, l.Generation}, Content{l.Version, l.Hash}); err != nil {
			return false, err
		}
	}
	if !lost {
		return false, nil
	}
	// The epoch can be lost before anything was published, and the stored numbers start at 1.
	n := model.AheadNode{Epoch: l.EpochNow, Generation: max(l.Generation, 1), Version: max(l.Version, 1)}
	if l.Artefact != nil {
		n.Activation = l.Artefact.Activation
		s.KeepLost(ctx, l.Artefact)
	}
	if err := s.RecordLoss(ctx, model.Principal{}, n); err != nil {
		return true, err
	}
	// The recovery then also applies to the nodes that report this version only afterwards.
	_, err = s.Examine(ctx, model.Principal{}, l, n.Activation)
	return true, err
}

// checkTrial verifies that the database still contains the provisional activation of t, if any.
func (s *State) checkTrial(ctx context.Context, t *Trial) (lost bool, err error) {
	if t == nil || t.Row.Provisional == "" {
		return false, nil
	}
	r := &t.Row
	if lost, err = s.lacksActivation(ctx, Position{r.Epoch, r.Generation}, Content{r.Version, r.ContentHash}); !lost {
		return false, err
	}
	return true, s.RecordLoss(ctx, model.Principal{}, model.AheadNode{Epoch: r.Epoch, Generation: r.Generation, Version: r.Version, Activation: r.Provisional})
}

func (s *State) lacksActivation(ctx context.Context, at Position, want Content) (bool, error) {
	version, hash, err := s.store.Activated(ctx, at.Epoch, at.Generation)
	if err != nil && !errors.Is(err, model.ErrNotFound) {
		return false, fmt.Errorf("reading generation %d: %w", at.Generation, err)
	}
	return Content{version, hash} != want, nil
}

// CheckedPlatform reads the platform row. Its Ahead field includes a loss that this call detects.
func (s *State) CheckedPlatform(ctx context.Context) (model.Platform, error) {
	l, t := s.Loaded(), s.Trial()
	platform, err := s.store.Platform(ctx)
	if err != nil {
		return model.Platform{}, err
	}
	liveLost, err := s.checkLive(ctx, l, platform.Epoch, platform.Generation)
	if err != nil {
		return model.Platform{}, err
	}
	trialLost, err := s.checkTrial(ctx, t)
	if err == nil && (liveLost || trialLost) {
		platform, err = s.store.Platform(ctx)
	}
	if err == nil {
		s.lossRecorded.Store(platform.Ahead != nil)
	}
	return platform, err
}

// RecordLoss stops signing because the database lacks the activation that n describes.
func (s *State) RecordLoss(ctx context.Context, by model.Principal, n model.AheadNode) error {
	if n.Node == "" && !s.HistoryLost(n.Epoch) {
		s.lostEpoch.Store(n.Epoch)
		s.DropCounterCaches()
	}
	// Read first: the write notifies every control plane, which would then run this check again.
	platform, err := s.store.Platform(ctx)
	if err != nil {
		return fmt.Errorf("reading the platform state: %w", err)
	}
	if a := platform.Ahead; platform.Epoch > n.Epoch || a != nil && !Newer(n.Epoch, n.Generation, a.Epoch, a.Generation) {
		return nil
	}
	n.Missing, n.SeenAt = true, s.clock.Now().UTC()
	recorded, err := s.store.RecordAhead(ctx, n, s.lossEntry(by, n, platform.Epoch, platform.Generation))
	if recorded {
		s.log.Error("the database has lost published changes; publishing is stopped until you run gdn recover with --adopt or --bump-epoch",
			"lost_epoch", n.Epoch, "lost_generation", n.Generation, "lost_version", n.Version,
			"epoch", platform.Epoch, "generation", platform.Generation)
	}
	return err
}

// DropCounterCaches drops the caches that are keyed by a database counter. After a failover, a
// counter can have its previous value again although the rows differ.
func (s *State) DropCounterCaches() {
	s.auth.Forget()
	s.trial.counter.Store(0)
	s.issues.mu.Lock()
	defer s.issues.mu.Unlock()
	clear(s.issues.of)
}

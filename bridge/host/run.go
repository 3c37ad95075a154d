package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/impact"
)

// Phase is the lifecycle state of the process.
type Phase string

// Lifecycle phases.
const (
	Idle     Phase = "idle"     // only the admin API is running
	Starting Phase = "starting" // joined the cohort, but runs no routes yet
	Active   Phase = "active"
	Stopping Phase = "stopping" // intake is stopped
)

// prepareTimeout limits building a document in modes without a rollout deadline. swapTimeout is the
// time allowed for a swap in addition to the drain timeout.
const (
	prepareTimeout = time.Minute
	swapTimeout    = 30 * time.Second
	// leastStop is the minimum time allowed for stopping, however long draining took. It exceeds
	// what an unresponsive broker (2s) and an unresponsive lease store (5s) can take together.
	leastStop = 8 * time.Second
)

// start runs d or the cohort's committed document. d is nil if the source has no valid document. A
// non-empty reason means that the start failed and will be retried.
func (h *Host) start(ctx context.Context, d *document.Document) (reason string, err error) {
	if RungOf(d).cohort() || h.remembers(ctx) {
		if err := h.join(ctx, d); err != nil {
			return err.Error(), nil
		}
		return "", nil
	}
	return h.install(ctx, d), nil
}

// reload applies a change to a standalone bridge, unless it harms the recent messages. Other problems
// only cause warnings.
func (h *Host) reload(ctx context.Context, d *document.Document) string {
	var accepted impact.Set
	if admitted := h.takeAdmission(d); admitted != nil {
		accepted = admitted.accepted
	} else if refused := h.replay(ctx, d, ""); refused != nil {
		return explainRefusedEdit(refused)
	}
	purpose := bridge.ForChange
	if undone := h.revisions.get().Undone; undone.Urgent && undone.recentlyRestored(d.Digest(), h.cfg.Now()) {
		purpose = bridge.ForUndo
	}
	for _, problem := range h.advise(ctx, d, purpose, accepted).Problems {
		h.cfg.Logger.Warn("applying a change that has a problem", "problem", problem)
	}
	return h.install(ctx, d)
}

// install builds and activates d. It returns the reason for a failure, or "".
func (h *Host) install(ctx context.Context, d *document.Document) string {
	h.work.Lock()
	defer h.work.Unlock()
	building, cancel := context.WithTimeout(ctx, prepareTimeout)
	defer cancel()
	p, err := h.cfg.Runner.Prepare(building, d)
	if err != nil {
		return fmt.Sprintf("the document cannot be built: %v", err)
	}
	if err := h.swap(ctx, p, d, false); err != nil {
		return fmt.Sprintf("the document cannot be applied: %v", err)
	}
	h.noteFinal(d.Canonical())
	return ""
}

// swapper is the part of bridge.Prepared that swap needs.
type swapper interface {
	Swap(ctx context.Context) error
}

// swap activates d, or only its settings if it is withheld. The caller must hold h.work.
func (h *Host) swap(ctx context.Context, p swapper, d *document.Document, withheld bool) error {
	h.mu.Lock()
	drain := d.Bridge.DrainTimeout
	if h.running != nil {
		drain = h.running.Bridge.DrainTimeout // the outgoing document's timeout applies
	}
	h.mu.Unlock()
	limited, cancel := context.WithTimeout(ctx, drain+swapTimeout)
	defer cancel()
	if err := p.Swap(limited); err != nil {
		return err
	}
	h.noteWarnings(d)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.running, h.phase, h.ran, h.problem, h.withheld = d, Active, true, "", withheld
	if withheld {
		h.phase, h.problem = Starting, withheldReason
	}
	if h.rung == NoRung || h.rung.cohort() {
		h.rung = RungOf(d)
	}
	if h.cfg.LogLevel != nil {
		var level slog.Level
		if level.UnmarshalText([]byte(d.Bridge.LogLevel)) == nil {
			h.cfg.LogLevel.Set(level)
		}
	}
	return nil
}

// quiesce drains and stops the runner, leaving the process idle. It returns ErrReplace if the
// runner may not have stopped.
func (h *Host) quiesce(ctx context.Context, why string) error {
	if err := h.stopRunning(ctx); err != nil {
		return fmt.Errorf("%w: %w", ErrReplace, err)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.phase, h.running, h.rung, h.problem = Idle, nil, NoRung, why
	return nil
}

// stopRunning drains and stops the runner within the document's timeouts. An error means that parts
// of it may still be running.
func (h *Host) stopRunning(ctx context.Context) error {
	h.mu.Lock()
	d := h.running
	if d != nil {
		h.phase = Stopping
	}
	h.mu.Unlock()
	h.work.Lock()
	defer h.work.Unlock()
	if d == nil {
		return h.stopRunner(ctx, leastStop)
	}
	end := time.Now().Add(d.Bridge.ShutdownTimeout)
	draining, cancel := context.WithTimeout(ctx, d.Bridge.DrainTimeout)
	defer cancel()
	if err := h.cfg.Runner.Drain(draining); err != nil {
		// Delivery is at least once: sources redeliver unacknowledged messages.
		h.cfg.Logger.Warn("drain incomplete; sources will redeliver the remaining messages", "error", err)
	}
	return h.stopRunner(ctx, time.Until(end))
}

func (h *Host) stopRunner(ctx context.Context, limit time.Duration) error {
	limited, cancel := context.WithTimeout(ctx, max(limit, leastStop))
	defer cancel()
	if err := h.cfg.Runner.Stop(limited); err != nil {
		return fmt.Errorf("some sessions or routes may still be running: %w", err)
	}
	return nil
}

// shutDown stops everything that Run started. It uses a new context, because Run's may be canceled.
func (h *Host) shutDown() error {
	ctx := context.Background()
	err := h.leaveCohort()
	err = errors.Join(err, h.stopRunning(ctx))
	h.mu.Lock()
	defer h.mu.Unlock()
	h.phase, h.problem = Stopping, "the process is shutting down"
	h.running = nil
	return err
}

// abandon leaves the cohort before any document has run.
func (h *Host) abandon(why string) {
	if err := h.leaveCohort(); err != nil {
		h.cfg.Logger.Warn("could not leave the cohort", "error", err)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.running == nil {
		h.phase, h.rung, h.problem = Idle, NoRung, why
	}
}

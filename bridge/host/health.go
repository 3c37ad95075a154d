package host

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

const (
	// healthCheck is how often logHealth looks at the sessions and routes.
	healthCheck = 2 * time.Second
	// healthReminder is how often it repeats a warning.
	healthReminder = time.Minute
)

// logHealth warns while sessions or routes are not converged, until ctx ends. A stalled route or a
// lease in the wrong hands causes no event that could be logged instead.
func (h *Host) logHealth(ctx context.Context) {
	var warned time.Time
	var notice barrier.Lease
	wasConverged := true
	for wait.Sleep(ctx, healthCheck) {
		status := h.cfg.Runner.Status()
		health := converged(status.Digest, status)
		switch {
		case health.Converged && !warned.IsZero():
			if lost := losses(status); len(lost) > 0 {
				h.cfg.Logger.Warn("sessions and routes work again, but messages may be lost", "problem", firstFew(lost))
			} else {
				h.cfg.Logger.Info("sessions and routes have recovered")
			}
			warned = time.Time{}
		case health.Converged, wasConverged: // a start or a reconnect is usually over by the next check
		case time.Since(warned) >= healthReminder:
			h.cfg.Logger.Warn("messages are delayed or lost", "problem", health.Detail)
			warned = time.Now()
		}
		notice = h.postNotice(ctx, notice, status, cmp.Or(health.Detail, firstFew(losses(status))))
		wasConverged = health.Converged
	}
}

// noteWarnings records the warnings of a document that has started, and logs those that are new.
func (h *Host) noteWarnings(d *document.Document) {
	warnings := d.WarningsFor(h.cfg.Process)
	h.mu.Lock()
	known := h.warnings
	h.warnings = warnings
	h.mu.Unlock()
	for _, w := range warnings {
		if !slices.Contains(known, w) {
			h.cfg.Logger.Warn("the document has a risky setting", "setting", w.Path, "risk", w.Message)
		}
	}
}

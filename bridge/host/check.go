package host

import (
	"context"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/impact"
)

// adviceTimeout limits a check outside a vote, because a plan or a change waits for it.
const adviceTimeout = 3 * time.Second

// checked holds what this member found before it applied or accepted a document.
type checked struct {
	digest document.Digest
	bridge.Findings
}

// check evaluates d, and keeps the findings of a change for its Outcome and for Status.
func (h *Host) check(ctx context.Context, d *document.Document, purpose bridge.Purpose, accepted impact.Set) bridge.Findings {
	if h.cfg.Checker == nil {
		return bridge.Findings{}
	}
	result := checked{d.Digest(), h.cfg.Checker.Check(ctx, d, purpose, accepted)}
	if purpose != bridge.ForPlan {
		h.checked.Store(&result)
	}
	return result.Findings
}

// advise is check where nothing depends on the result.
func (h *Host) advise(ctx context.Context, d *document.Document, purpose bridge.Purpose, accepted impact.Set) bridge.Findings {
	limited, cancel := context.WithTimeout(ctx, adviceTimeout)
	defer cancel()
	return h.check(limited, d, purpose, accepted)
}

// findingsOn returns what this member has found about the running document, before and after its swap.
func (h *Host) findingsOn(running document.Digest) bridge.Findings {
	before := h.checked.Load()
	if before == nil || before.digest != running {
		return bridge.Findings{}
	}
	after := h.cfg.Checker.Observed()
	return bridge.Findings{
		Problems: slices.Concat(before.Problems, after.Problems), Notes: slices.Concat(before.Notes, after.Notes), Pending: after.Pending,
	}
}

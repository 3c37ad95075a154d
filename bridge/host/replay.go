package host

import (
	"context"
	"strings"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/impact"
)

// A single bridge has no vote, so it refuses a change that harms its recent messages in two places. Put
// does so before it saves, and reload for a source that was edited directly. A document has no room for
// the operator's consent, so Put leaves reload an admission.

// admission is a document that Put has approved for a single bridge.
type admission struct {
	digest   document.Digest
	accepted impact.Set
}

// takeAdmission returns the admission of d, or nil. It serves only one reload.
func (h *Host) takeAdmission(d *document.Document) *admission {
	a := h.admitted.Load()
	if a == nil || a.digest != d.Digest() {
		return nil
	}
	h.admitted.CompareAndSwap(a, nil)
	return a
}

// replay returns the refusal of d, or nil if it harms none of the recent messages.
func (h *Host) replay(ctx context.Context, d *document.Document, accepted impact.Set) *RefusedError {
	if h.cfg.Checker == nil {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, adviceTimeout)
	defer cancel()
	problems := h.cfg.Checker.Replay(limited, d, accepted)
	if len(problems) == 0 {
		return nil
	}
	return &RefusedError{Reason: firstFew(problems), Acceptable: impact.Offered(strings.Join(problems, "\n"))}
}

// explainRefusedEdit returns why an edit of the source is not applied, and what to do.
func explainRefusedEdit(refused *RefusedError) string {
	reason := "the edit is not applied: " + refused.Reason
	if len(refused.Acceptable) > 0 {
		reason += "; if that is intended, run gdn bridge put FILE --accept=" + strings.Join(refused.Acceptable, ",")
	}
	return reason + "; to drop it, run gdn bridge undo"
}

package host

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/source"
	"github.com/guardyn-edge/guardyn/bridge/statefile"
)

// A deleted document is still the cohort's committed one, which the next rollout starts from and
// reverts to. A member that knows of the deletion therefore applies it without its sessions and
// routes.

const withheldReason = "the cohort's committed document was deleted from the source, so its routes do not run " +
	"until another document has rolled out"

// sourceHistory is what a member remembers about its source across restarts.
type sourceHistory struct {
	Lineage string          `json:"lineage,omitzero"`
	Seen    document.Digest `json:"seen,omitzero"` // the latest valid document

	// Deleted is the document that was committed at the deletion. Copy is what the member's source
	// held, which may have been behind.
	Deleted barrier.Pointer `json:"deleted,omitzero"`
	Copy    document.Digest `json:"copy,omitzero"`
}

// withholds reports whether p was deleted.
func (x sourceHistory) withholds(p barrier.Pointer) bool {
	return !x.Deleted.IsZero() && p.Generation <= x.Deleted.Generation
}

// after returns the history after an observation. committed is zero if it is unknown.
func (x sourceHistory) after(s sighting, committed barrier.Pointer, shared bool) sourceHistory {
	if !committed.IsZero() && !x.withholds(committed) {
		x.Deleted, x.Copy = barrier.Pointer{}, ""
	}
	recreated := x.Lineage != "" && s.Stored.Lineage != "" && s.Stored.Lineage != x.Lineage
	if (s.State == source.Missing || recreated) && x.Deleted.IsZero() {
		x.Deleted, x.Copy = committed, x.Seen
	}
	if s.State == source.Present {
		x.Lineage = s.Stored.Lineage
	}
	if s.doc != nil {
		x.Seen = s.doc.Digest()
		if barrier.Digest(x.Seen) == x.Deleted.Digest || !shared && x.Seen == x.Copy { // restored
			x.Deleted, x.Copy = barrier.Pointer{}, ""
		}
	}
	return x
}

// loadHistory reads the history that an earlier process saved.
func (h *Host) loadHistory() {
	if r := h.cfg.Rollouts; r != nil && r.StateDir != "" {
		h.historyFile = &statefile.File[sourceHistory]{Path: filepath.Join(r.StateDir, "source.json"), Log: h.cfg.Logger}
		h.history = h.historyFile.Load()
	}
}

// recordHistory updates the history. It restarts a withheld document that the source holds again.
func (h *Host) recordHistory(ctx context.Context, s sighting) error {
	if h.cfg.Rollouts == nil {
		return nil
	}
	committed := h.lastCommitted(ctx, s.State == source.Missing)
	h.mu.Lock()
	h.history = h.history.after(s, committed, h.cfg.Source.Shared())
	history, restored := h.history, h.withheld && h.cohort != nil && h.history.Deleted.IsZero()
	h.mu.Unlock()
	if h.historyFile != nil {
		h.historyFile.Save(history)
	}
	if !restored {
		return nil
	}
	if err := errors.Join(h.leaveCohort(), h.join(ctx, s.doc)); err != nil {
		return fmt.Errorf("%w: start the restored document: %w", ErrReplace, err)
	}
	return nil
}

// lastCommitted returns the committed document, or zero if it is unknown. A member without saved
// state consults the store if the shared document is missing.
func (h *Host) lastCommitted(ctx context.Context, missing bool) barrier.Pointer {
	r := h.cfg.Rollouts
	call, cancel := context.WithTimeout(ctx, r.callTimeout())
	defer cancel()
	if m, err := r.Slots.Load(call); err == nil && !m.Confirmed.IsZero() {
		return m.Confirmed
	}
	if missing && h.cfg.Source.Shared() {
		if row, err := r.Store.Current(call); err == nil {
			return row.Committed
		}
	}
	return barrier.Pointer{}
}

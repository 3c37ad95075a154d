package host

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"unicode/utf8"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/internal/statefile"
	"github.com/guardyn-edge/guardyn/bridge/source"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// revisions holds the last two documents that became final on this member.
type revisions struct {
	Current  revision `json:"current,omitzero"`
	Previous revision `json:"previous,omitzero"`
}

// revision is a document as its author wrote it, or else in normal form.
type revision struct {
	Digest document.Digest `json:"digest"`
	Text   string          `json:"text"`
}

// revisionLog keeps revisions across restarts.
type revisionLog struct {
	mu   sync.Mutex
	last revisions
	file *statefile.File[revisions] // nil without Config.StateDir
}

func (h *Host) loadRevisions() {
	if h.cfg.StateDir == "" {
		return
	}
	// Several bridges may share the directory. No cohort's own has a name with a plus sign.
	path := filepath.Join(h.cfg.StateDir, fmt.Sprintf("documents+%.12x.json", sha256.Sum256([]byte(h.cfg.Name+" "+h.cfg.Source.String()))))
	h.revisions.file = &statefile.File[revisions]{Path: path, Log: h.cfg.Logger}
	h.revisions.last = h.revisions.file.Load()
}

// noteFinal records a document, given in normal form, that no trial can revert any more.
func (h *Host) noteFinal(canonical []byte) {
	final := revision{document.DigestOf(canonical), string(canonical)}
	h.mu.Lock()
	seen := h.seen
	h.mu.Unlock()
	if seen.doc != nil && seen.doc.Digest() == final.Digest && utf8.Valid(seen.Stored.Body) {
		final.Text = string(seen.Stored.Body)
	}
	log := &h.revisions
	log.mu.Lock()
	defer log.mu.Unlock()
	if log.last.Current.Digest == final.Digest {
		return
	}
	log.last = revisions{Current: final, Previous: log.last.Current}
	if log.file != nil {
		log.file.Save(log.last)
	}
}

// notingSlots records each document that a member confirms.
type notingSlots struct {
	barrier.Slots
	h *Host
}

// Save implements barrier.Slots.
func (s notingSlots) Save(ctx context.Context, m barrier.Memory) error {
	if err := s.Slots.Save(ctx, m); err != nil {
		return err
	}
	s.note(ctx, m.Confirmed)
	return nil
}

func (s notingSlots) note(ctx context.Context, confirmed barrier.Pointer) {
	if artefact, err := s.Bytes(ctx, confirmed.Digest); err == nil { // a new member has none
		s.h.noteFinal(artefact)
	}
}

// Undo reverses the last change, and waits for the outcome as Put does.
//
// If the source holds a document that has not become final, Undo ends its rollout and restores the
// document that keeps running. Otherwise it saves the one that ran before, as a new change. Errors
// include those of Put.
func (h *Host) Undo(ctx context.Context) (Outcome, error) {
	_, err := h.Abort(ctx, "undone by an operator")
	ended := err == nil
	if !ended && !errors.Is(err, ErrNoRollout) {
		return Outcome{}, err
	}
	h.revisions.mu.Lock()
	last := h.revisions.last
	h.revisions.mu.Unlock()
	head, err := h.undoHead(ctx, last.Current)
	if err != nil {
		return Outcome{}, err
	}
	stored, err := h.cfg.Source.Read(ctx)
	if err != nil {
		return Outcome{}, err
	}
	_, advances := h.cfg.Source.(source.Advancer)
	ownCopy := advances && !h.cfg.Source.Shared() && !head.Committed.IsZero()
	saved, _, invalid := document.ParseStored(stored.Body, h.cfg.Process)
	lagging := ownCopy && stored.Version < head.Committed.Version
	pending := invalid != nil || (saved.Digest() != last.Current.Digest && !lagging)
	failedElsewhere := ownCopy && head.Rollout != nil && head.Rollout.Pointer() != head.Committed &&
		head.Rollout.Proposer != h.cfg.Process.MemberID
	switch {
	case pending && ownCopy:
		return h.resetCopy(ctx, last.Current, stored.Version, head.Committed.Version)
	case pending:
		return h.saveAgain(ctx, last.Current, stored.Version)
	case ended: // the change is in another member's source
		return Outcome{Version: head.Committed.Version, Digest: last.Current.Digest, Verb: string(inStep)}, nil
	case failedElsewhere:
		return Outcome{}, &RefusedError{Reason: fmt.Sprintf("the last change, version %d, was already %s; run gdn bridge undo "+
			"on member %s, through which it was saved", head.Rollout.Version, head.Rollout.State, head.Rollout.Proposer)}
	case lagging:
		return h.saveAgain(ctx, last.Previous, head.Committed.Version)
	}
	return h.saveAgain(ctx, last.Previous, stored.Version)
}

// undoHead returns the cohort's state, or the zero Head outside a cohort. It fails unless this member
// knows the committed document, because it could otherwise undo the wrong change.
func (h *Host) undoHead(ctx context.Context, current revision) (barrier.Head, error) {
	if !RungOf(h.Running()).cohort() {
		return barrier.Head{}, nil
	}
	call, cancel := context.WithTimeout(ctx, h.cfg.Rollouts.callTimeout())
	defer cancel()
	row, err := h.watched.Current(call)
	if err != nil {
		return barrier.Head{}, storeUnreadable(err)
	}
	if row.Committed.Digest != barrier.Digest(current.Digest) {
		return barrier.Head{}, &RefusedError{Reason: "this member is not running the committed document yet: try again, or use another member"}
	}
	return row.Head, nil
}

// saveAgain saves an earlier document in place of the given version.
func (h *Host) saveAgain(ctx context.Context, r revision, version uint64) (Outcome, error) {
	if r.Text == "" {
		return Outcome{}, &RefusedError{Reason: "this member has not run an earlier document: use another member, or save one with gdn bridge put"}
	}
	return h.Put(ctx, []byte(r.Text), PutOptions{IfVersion: &version})
}

// resetCopy returns a member's own source to the committed document and version. With a higher
// version, it would later pass for a change, and undo one that was saved through another member.
func (h *Host) resetCopy(ctx context.Context, committed revision, from, to uint64) (Outcome, error) {
	saved, err := h.cfg.Source.(source.Advancer).SaveAs(ctx, from, to, []byte(committed.Text))
	if err != nil {
		return Outcome{}, err
	}
	h.observer.Nudge()
	for !h.sighted().Equal(saved) && wait.Sleep(ctx, h.cfg.Poll/10) { // so that Status agrees with the result
	}
	return Outcome{Version: saved.Version, Digest: committed.Digest, Verb: string(inStep)}, nil
}

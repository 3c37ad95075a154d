package host

import (
	"context"
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/source"
	"github.com/guardyn-edge/guardyn/bridge/statefile"
)

// revisions holds the last two documents that became final on this member.
type revisions struct {
	Current  revision `json:"current,omitzero"`
	Previous revision `json:"previous,omitzero"`
	Undone   undone   `json:"undone,omitzero"`
}

// undone is an undo of which the rollout store has no record.
type undone struct {
	Digest document.Digest `json:"digest"` // of the document that it has restored
	At     time.Time       `json:"at"`
	Urgent bool            `json:"urgent,omitzero"`
}

func (u undone) recentlyRestored(d document.Digest, now time.Time) bool {
	return u.Digest == d && now.Sub(u.At) < repeatWindow
}

// revision is a document as its author wrote it, or else in normal form.
type revision struct {
	Digest document.Digest `json:"digest"`
	Text   string          `json:"text"`
	At     time.Time       `json:"at,omitzero"` // when it became final; earlier releases did not record that
	// MadeDurable means that the document first ran with clean sessions. See adoptsDefault.
	MadeDurable bool `json:"made_durable,omitzero"`
}

func (r revision) isNormalForm() bool { return r.Digest == document.DigestOf([]byte(r.Text)) }

// parseRevision parses a document that has run before. It may omit what only a new one must state.
func (h *Host) parseRevision(r revision) (*document.Document, error) {
	d, warnings, err := document.ParseStored([]byte(r.Text), h.cfg.Process)
	if len(warnings) > 0 { // the source would refuse it as a change
		return document.ParseFor([]byte(r.Text), h.cfg.Process)
	}
	return d, err
}

// revisionLog keeps revisions across restarts.
type revisionLog struct {
	mu   sync.Mutex
	last revisions
	file *statefile.File[revisions] // nil without Config.StateDir
}

func (l *revisionLog) get() revisions {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.last
}

func (l *revisionLog) update(change func(*revisions)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := l.last
	change(&l.last)
	if l.file != nil && l.last != before {
		l.file.Save(l.last)
	}
}

func (l *revisionLog) setUndone(u undone) { l.update(func(r *revisions) { r.Undone = u }) }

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
	final := revision{Digest: document.DigestOf(canonical), Text: string(canonical), At: h.cfg.Now()}
	h.revisions.update(func(r *revisions) {
		if r.Current.Digest == final.Digest {
			return
		}
		if h.adoptsDefault(r.Current, canonical) { // no undo can reverse that, so keep the document before it
			r.Current = revision{Digest: final.Digest, Text: final.Text, At: r.Current.At, MadeDurable: true}
			return
		}
		r.Current, r.Previous = final, r.Current
		if r.Undone.Digest != final.Digest {
			r.Undone = undone{}
		}
	})
	h.noteText()
}

// noteText replaces the normal form of the current document with the source's text of it. A member
// can confirm a document before or after it has read that text.
func (h *Host) noteText() {
	h.mu.Lock()
	seen := h.seen
	h.mu.Unlock()
	if seen.doc == nil || !utf8.Valid(seen.Stored.Body) {
		return
	}
	h.revisions.update(func(r *revisions) {
		if r.Current.isNormalForm() && seen.doc.HasDigest(r.Current.Digest) {
			r.Current.Text = string(seen.Stored.Body)
		}
	})
}

// adoptsDefault reports whether the only change from last to next is the new default of clean_start.
// Sessions that omit that field were clean in release 0.9.0, and are now durable. next is in normal form.
func (h *Host) adoptsDefault(last revision, next []byte) bool {
	from, err := h.parseRevision(last)
	if err != nil { // there is none yet
		return false
	}
	if !last.isNormalForm() {
		return from.Digest() == document.DigestOf(next)
	}
	// The normal form does not show whether the author stated clean_start.
	to, _, err := document.ParseStored(next, h.cfg.Process)
	if err != nil {
		return false
	}
	_, only := document.MakesDurable(from, to)
	return only
}

// noteDroppedElsewhere records an undo through another member, if a shared source has returned from a
// document that never became final to the committed one.
func (h *Host) noteDroppedElsewhere(d *document.Document, version uint64) {
	h.mu.Lock()
	seen, running := h.seen, h.running
	h.mu.Unlock()
	if !h.cfg.Source.Shared() || !RungOf(running).cohort() || seen.State != source.Present {
		return
	}
	// A failed attempt to make sessions durable has the same text as the committed document.
	heldAnother := seen.doc == nil || !document.Same(seen.doc, d) || seen.failed != ""
	committed := h.revisions.get().Current.Digest
	if heldAnother && version > max(running.Version, seen.Stored.Version) && d.HasDigest(committed) {
		h.revisions.setUndone(undone{Digest: committed, At: h.cfg.Now()})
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

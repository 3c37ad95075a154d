package host

import (
	"cmp"
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/source"
)

// undoState holds what an undo, or a change with consent, decides from.
type undoState struct {
	now     time.Time
	running *document.Document // nil if idle
	last    revisions

	stored     source.Stored
	unreadable error           // why stored is missing
	saved      document.Digest // of stored; empty if that is invalid
	former     document.Digest // the FormerDigest of stored, likewise
	ownCopy    source.Advancer // the source, if it can fall behind the cohort

	row     barrier.Row     // zero outside a cohort
	rollout barrier.Rollout // the row's latest; zero if there is none
}

// readUndoState reads the source before the row. An undo is proposed before it is saved, so the row
// explains any undo that the source shows.
func (h *Host) readUndoState(ctx context.Context) (undoState, error) {
	s := undoState{now: h.cfg.Now(), running: h.Running()}
	reading, stop := context.WithTimeout(ctx, adviceTimeout) // an undo can end a rollout without the source
	defer stop()
	s.stored, s.unreadable = h.cfg.Source.Read(reading)
	if d, _, invalid := document.ParseStored(s.stored.Body, h.cfg.Process); s.unreadable == nil && invalid == nil {
		s.saved = d.Digest()
		s.former = d.FormerDigest()
		h.noteDroppedElsewhere(d, s.stored.Version) // the observer may not have seen it yet
	}
	s.last = h.revisions.get()
	if !s.inCohort() {
		return s, nil
	}
	call, cancel := context.WithTimeout(ctx, h.cfg.Rollouts.callTimeout())
	defer cancel()
	var err error
	if s.row, err = h.watched.Current(call); err != nil {
		return s, storeUnreadable(err)
	}
	if s.row.Rollout != nil {
		s.rollout = *s.row.Rollout
	}
	// A text that omits clean_start stands for the cohort's clean sessions, unless durable ones were proposed.
	if s.proposedAs(s.former) || (s.former == s.final() && !s.proposedAs(s.saved)) {
		s.saved = s.former
	}
	if !h.cfg.Source.Shared() {
		s.ownCopy, _ = h.cfg.Source.(source.Advancer)
	}
	return s, nil
}

func (s undoState) inCohort() bool { return RungOf(s.running).cohort() }

// proposedAs reports whether the latest rollout has proposed the source's version with this digest.
func (s undoState) proposedAs(digest document.Digest) bool {
	return s.stored.Version == s.rollout.Version && barrier.Digest(digest) == s.rollout.Digest
}

// nextVersion returns the version that the next save gets.
func (s undoState) nextVersion() uint64 {
	if s.ownCopy != nil {
		return max(s.stored.Version, usedVersion(s.row.Head)) + 1
	}
	return s.stored.Version + 1
}

// isUndo, succeeded and failed describe the latest rollout.
func (s undoState) isUndo() bool { return markOf(s.rollout.Proposer) != "" }

func (s undoState) succeeded() bool {
	return s.row.Rollout != nil && s.rollout.Pointer() == s.row.Committed
}

func (s undoState) failed() bool {
	return s.rollout.State == barrier.Aborted || s.rollout.State == barrier.Reverted
}

// final returns the digest of the latest document that has become final.
func (s undoState) final() document.Digest {
	return cmp.Or(document.Digest(s.row.Committed.Digest), s.last.Current.Digest)
}

// pending reports whether the source holds a document that has not become final.
func (s undoState) pending() bool {
	lagging := s.ownCopy != nil && s.stored.Version < s.row.Committed.Version
	return s.saved == "" || (s.saved != s.final() && !lagging)
}

// undoFailed reports whether the source holds the document of an undo whose rollout has failed. To drop
// that document would keep the mistake.
func (s undoState) undoFailed() bool {
	previous := s.last.Previous.Digest
	holdsPrevious := previous != "" && (s.saved == previous || s.former == previous)
	return s.isUndo() && s.failed() && holdsPrevious
}

// recentUndo returns the outcome of an undo within repeatWindow, unless a change has followed it.
func (s undoState) recentUndo() (Outcome, bool) {
	out := Outcome{Version: max(s.stored.Version, s.row.Committed.Version), Digest: s.final(), Verb: string(inStep), Repeated: true}
	recordedHere := s.last.Undone.recentlyRestored(s.saved, s.now)
	switch {
	case s.rollout.Open(), s.isUndo() && s.failed():
		return out, false
	case s.pending() && !s.inCohort(): // a standalone bridge may still be draining for it
		out.Digest, out.Verb, out.Reason = s.saved, string(waiting), "this member has not applied the document yet"
		return out, recordedHere
	case s.isUndo() && s.stored.Version < s.rollout.Version: // the source was read just before its save
	case s.pending():
		return out, false
	}
	recordedInRow := s.isUndo() || markOf(s.rollout.DecidedBy) != ""
	return out, recordedHere || (recordedInRow && s.row.Now.Sub(s.rollout.DecidedAt) < repeatWindow)
}

// urgent reports whether the change to undo is recent. To undo an undo is to repeat a mistake, so that
// is never urgent.
func (s undoState) urgent() bool {
	current := s.last.Current
	recentHere := s.now.Sub(current.At) < urgentAge
	if s.succeeded() { // the row also knows the age of a change that this member applied late
		return !s.isUndo() && s.row.Now.Sub(s.rollout.DecidedAt) < urgentAge && (recentHere || current.At.IsZero())
	}
	if s.isUndo() { // a second attempt is checked like the first
		return markOf(s.rollout.Proposer) != lateUndo && s.row.Now.Sub(s.rollout.DecidedAt) < urgentAge
	}
	restoredByUndo := s.last.Undone.Urgent && s.last.Undone.Digest == current.Digest
	return recentHere && !restoredByUndo
}

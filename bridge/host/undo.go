package host

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/source"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

const (
	// urgentAge is the age up to which the undo of a change is judged only by whether it connects.
	urgentAge = 24 * time.Hour
	// repeatWindow is how long a further undo is taken for a second responder's.
	repeatWindow = 2 * time.Minute
	// undoAttempts limits how often an undo starts over because another operator was faster.
	undoAttempts = 4
)

const notCommittedYet = "this member is not running the committed document yet: try again, or use another member"

// UndoOptions holds an operator's choices for UndoWith.
type UndoOptions struct {
	AcceptDisruption bool // restore addresses and credentials even if they fail
	Again            bool // act even within two minutes of another undo, or after an upgrade's put
}

// UndoWith reverses the last change, and waits for the outcome as Put does.
//
// If the source holds a document that has not become final, it ends that one's rollout and restores the
// document that keeps running. Otherwise it saves the one that ran before, as a new version. It repeats an
// undo that has failed. During an undo and for two minutes after it, it changes nothing. Errors include
// those of Put.
func (h *Host) UndoWith(ctx context.Context, o UndoOptions) (out Outcome, err error) {
	select {
	case h.undoing <- struct{}{}:
		defer func() { <-h.undoing }()
	case <-ctx.Done():
		return Outcome{}, fmt.Errorf("another undo is in progress: %w", ctx.Err())
	}
	overtaken := []error{source.ErrVersion, barrier.ErrOpen, barrier.ErrStale, barrier.ErrDecided}
	for range undoAttempts {
		out, err = h.tryUndo(ctx, o)
		if !slices.ContainsFunc(overtaken, func(cause error) bool { return errors.Is(err, cause) }) {
			break
		}
	}
	return out, err
}

func (h *Host) tryUndo(ctx context.Context, o UndoOptions) (Outcome, error) {
	s, err := h.readUndoState(ctx)
	if err != nil {
		return Outcome{}, err
	}
	ro, self := s.rollout, h.cfg.Process.MemberID
	if ro.Open() && s.isUndo() {
		return Outcome{
			Version: ro.Version, Digest: document.Digest(ro.Digest), Verb: string(underway),
			Reason: fmt.Sprintf("%v is %s", ro.Ref, ro.State), Rollout: &ro.Ref, Repeated: true,
		}, nil
	}
	if ro.Open() {
		if _, err := h.end(ctx, ro, lateUndo.on(self), "undone by an operator"); err != nil {
			return Outcome{}, err
		}
	}
	if s.unreadable != nil {
		return Outcome{}, s.unreadable
	}
	if first, repeated := s.recentUndo(); repeated && !o.Again {
		return first, nil
	}
	proposer, _ := splitProposer(ro.Proposer)
	savedElsewhere := s.ownCopy != nil && proposer != self
	switch {
	case s.inCohort() && s.row.Committed.Digest != barrier.Digest(s.last.Current.Digest): // it could undo the wrong change
		return Outcome{}, &RefusedError{Reason: notCommittedYet}
	case s.undoFailed():
		return h.rollOutUndo(ctx, s, o)
	case s.pending():
		return h.dropPending(ctx, s)
	case ro.Open(): // the change is in another member's source
		return Outcome{Version: s.row.Committed.Version, Digest: s.last.Current.Digest, Verb: string(inStep), Dropped: true}, nil
	case savedElsewhere && s.failed() && !s.isUndo():
		return Outcome{}, &RefusedError{Reason: fmt.Sprintf("the last change, version %d, was already %s; run gdn bridge undo "+
			"on member %s, through which it was saved", ro.Version, ro.State, proposer)}
	case s.inCohort() && s.last.Current.MadeDurable && !o.Again: // the operator may not mean the change before it
		return Outcome{}, &RefusedError{Reason: "the last change only made the sessions durable, which an undo does not reverse: " +
			"set clean_start: true for that; to undo the change before it, run gdn bridge undo --again"}
	case s.inCohort() && s.last.Previous.Text != "":
		return h.rollOutUndo(ctx, s, o)
	}
	return h.saveAgain(ctx, s, s.last.Previous)
}

// dropPending replaces a document that has not become final with the one that keeps running.
func (h *Host) dropPending(ctx context.Context, s undoState) (out Outcome, err error) {
	if s.ownCopy != nil {
		out, err = h.resetCopy(ctx, s)
	} else {
		out, err = h.saveAgain(ctx, s, s.last.Current)
	}
	out.Dropped = err == nil
	return out, err
}

// saveAgain saves an earlier document in place of the source's.
func (h *Host) saveAgain(ctx context.Context, s undoState, r revision) (Outcome, error) {
	if r.Text == "" {
		return Outcome{}, &RefusedError{Reason: "this member has not run an earlier document: use another member, or save one with gdn bridge put"}
	}
	d, err := h.parseRevision(r)
	if err != nil {
		return Outcome{}, err
	}
	if s.inCohort() { // it keeps its clean sessions even if the text omits clean_start
		d = d.RanAs(r.Digest)
	}
	// This comes first, because the reload reads it. It has no effect until the source holds the document.
	h.revisions.setUndone(undone{Digest: d.Digest(), At: s.now, Urgent: !s.pending() && s.urgent()})
	return h.put(ctx, []byte(r.Text), d, PutOptions{IfVersion: &s.stored.Version}, true)
}

// resetCopy returns a member's own source to the committed document and version. With a higher
// version, it would later pass for a change, and undo one that was saved through another member.
func (h *Host) resetCopy(ctx context.Context, s undoState) (Outcome, error) {
	committed := s.last.Current
	saved, err := s.ownCopy.SaveAs(ctx, s.stored.Version, s.row.Committed.Version, []byte(committed.Text))
	if err != nil {
		return Outcome{}, err
	}
	h.revisions.setUndone(undone{Digest: committed.Digest, At: s.now})
	h.observer.Nudge()
	for !h.sighted().Equal(saved) && wait.Sleep(ctx, h.cfg.Poll/10) { // so that Status agrees with the result
	}
	return Outcome{Version: saved.Version, Digest: committed.Digest, Verb: string(inStep)}, nil
}

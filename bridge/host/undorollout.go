package host

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/source"
)

// Every member must know that a rollout is an undo, so its Proposer has a mark: node-a+urgent-undo.
// No member ID has a plus sign.
//
// A member that sees a new document in a shared source proposes it without a mark. An undo is therefore
// proposed first, and saved second. Of two responders, only one can open that rollout. Its member votes
// only after the save, so the cohort never commits an undo while the source keeps the mistake.

// undoMark is the kind of an undo's rollout. It is empty for any other change.
type undoMark string

const (
	lateUndo     undoMark = "undo"          // checked and tried like any change
	urgentUndo   undoMark = "urgent-undo"   // only its addresses and credentials are checked
	acceptedUndo undoMark = "accepted-undo" // urgent, with consent to their failure
)

func (m undoMark) on(member string) string { return member + "+" + string(m) }

// markOf returns the mark in a rollout's Proposer or DecidedBy.
func markOf(name string) undoMark {
	_, mark, _ := strings.Cut(name, "+")
	return undoMark(mark)
}

// pendingSave is the save that this member's vote waits for, if it has proposed a document first.
type pendingSave struct {
	pointer barrier.Pointer
	done    chan struct{}
	err     error // valid once done is closed
}

// awaitPendingSave fails if p is such a document, and could not be saved.
func (h *Host) awaitPendingSave(ctx context.Context, p barrier.Pointer) error {
	save := h.pendingSave.Load()
	if save == nil || save.pointer != p {
		return nil
	}
	select {
	case <-save.done:
		return save.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// rollOutUndo proposes the previous document, and saves it.
func (h *Host) rollOutUndo(ctx context.Context, s undoState, o UndoOptions) (Outcome, error) {
	body := []byte(s.last.Previous.Text)
	d, err := h.parseRevision(s.last.Previous)
	if err != nil {
		return Outcome{}, err
	}
	// An undo must not also make sessions durable: members of release 0.9.0 refuse that, and a
	// durable source cannot change its address.
	d = d.Restored(s.last.Previous.Digest, s.running)
	d.Version = s.nextVersion()
	change := document.Compare(s.running, d)
	if class := classify(s.running, d); class.Refused {
		return Outcome{}, &RefusedError{Reason: class.Name + ": " + class.Reason, Change: change}
	}
	p, mark := h.proposalOf(s.running, d), lateUndo
	if s.urgent() {
		// A trial would hold what the restored filter excludes, and keep the routes that the mistake added.
		p, mark = barrier.Proposal{Version: p.Version, Deadline: p.Deadline}, urgentUndo
	}
	if s.urgent() && o.AcceptDisruption {
		mark = acceptedUndo
	}
	p.Proposer = mark.on(h.cfg.Process.MemberID)
	if err := h.proposeAndSave(ctx, s, body, d, p); err != nil {
		return Outcome{}, err
	}
	return h.outcomeOf(ctx, d.Version, d, &change), nil
}

func (h *Host) proposeAndSave(ctx context.Context, s undoState, body []byte, d *document.Document, p barrier.Proposal) error {
	r := h.cfg.Rollouts
	call, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*r.callTimeout()) // a client that leaves must not split the two
	defer cancel()
	save := &pendingSave{
		pointer: barrier.Pointer{Generation: s.row.Generation + 1, Digest: barrier.Digest(d.Digest()), Version: d.Version},
		done:    make(chan struct{}),
	}
	h.pendingSave.Store(save)
	defer close(save.done)
	_, err := barrier.Proposer{Store: r.Store, Artefacts: r.Artefacts, Host: &cohort{h: h}}.ProposeOn(call, s.row, d.Canonical(), p)
	if barrier.Code(err) != "" {
		return err // the store has refused it, so a rollout with this pointer is another responder's
	}
	switch {
	case err != nil:
	case s.ownCopy != nil:
		_, err = s.ownCopy.SaveAs(call, s.stored.Version, d.Version, body)
	default:
		_, err = h.cfg.Source.SaveIfVersion(call, s.stored.Version, body)
	}
	if errors.Is(err, source.ErrVersion) {
		err = errors.New("another document was saved concurrently; check it, and try again")
	}
	if err != nil {
		save.err = fmt.Errorf("the document was not saved: %w", err)
	}
	return save.err
}

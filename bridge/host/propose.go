package host

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/impact"
	"github.com/guardyn-edge/guardyn/bridge/source"
)

// judgement is a coordinated member's decision about its source's document.
type judgement string

// Possible decisions.
const (
	inStep   judgement = "in step"  // the document is already running
	waiting  judgement = "waits"    // blocked by a temporary condition
	underway judgement = "underway" // the document is being voted on or is on trial
	behind   judgement = "behind"   // the source is older than the cohort's document
	rejected judgement = "refused"  // the document will not be proposed
	due      judgement = "to be proposed"
)

// nothingCommitted is the reason reported when the store has no baseline for this cohort.
const nothingCommitted = "the rollout store has no committed configuration for this cohort"

// considered holds the inputs to consider.
type considered struct {
	want     *document.Document // the source's document
	shared   bool               // all members share the source, so it is never behind
	running  *document.Document // nil if idle
	pointer  barrier.Pointer    // identifies the running document
	head     barrier.Head
	retry    bool // the last rollout was aborted only because members were still starting
	progress progress
	atStart  bool // want is the document that this process found when it started
}

// consider decides whether to propose the source's document, and returns a human-readable reason.
func consider(c considered) (judgement, string) {
	want, ro, committed := c.want, c.head.Rollout, c.head.Committed
	switch {
	case c.running != nil && document.Same(c.running, want):
		return inStep, ""
	case ro != nil && ro.Open() && proposes(ro, want):
		return underway, fmt.Sprintf("%v is %s", ro.Ref, ro.State)
	case !c.shared && ro != nil && ro.Open() && want.Version < ro.Version:
		return behind, fmt.Sprintf("the source has version %d, but the cohort is rolling out version %d", want.Version, ro.Version)
	case ro != nil && ro.Open():
		return waiting, fmt.Sprintf("another rollout is in progress: %v (version %d) is %s", ro.Ref, ro.Version, ro.State)
	case committed.IsZero():
		return waiting, nothingCommitted
	case c.running == nil || c.pointer != committed:
		return waiting, "this member is not running the committed document yet"
	}
	if ended := ending(c.head, want); ended != nil && !c.retry {
		return rejected, fmt.Sprintf("the cohort has %s version %d (generation %d): %s", ended.State, ended.Version, ended.Generation, c.explain(ended))
	}
	// The store remembers only two outcomes, so a member's own file must exceed every version that was tried.
	used := usedVersion(c.head)
	// After an upgrade, a document that omits clean_start keeps its clean sessions until an operator saves it
	// again. In a shared source, an undo looks like such a save, so there only Put proposes the change.
	staysClean := c.shared || c.atStart || want.Version == committed.Version
	switch {
	case !c.shared && want.Version < used && used == committed.Version:
		return behind, fmt.Sprintf("the source has version %d, but version %d is committed", want.Version, used)
	case !c.shared && want.Version < used:
		return behind, fmt.Sprintf("the source has version %d, but the cohort has since tried version %d: "+
			"to propose the document, give it a version above %[2]d", want.Version, used)
	case staysClean && want.FormerDigest() == document.Digest(committed.Digest):
		return rejected, "the document omits clean_start, which now makes sessions durable, but the cohort has committed " +
			"clean ones: once all members are upgraded, save it again with gdn bridge put"
	case !c.shared && want.Version == used && !c.retry:
		return rejected, fmt.Sprintf("version %d was used for other content: give the document a higher version", used)
	}
	if class := classify(c.running, want); class.Refused {
		return rejected, class.Name + ": " + class.Reason
	}
	return due, ""
}

// proposes reports whether ro is a rollout of d. An undo restores the clean sessions of a text that
// omits clean_start, so its rollout has the former digest.
func proposes(ro *barrier.Rollout, d *document.Document) bool {
	digest := document.Digest(ro.Digest)
	return digest == d.Digest() || (ro.Version == d.Version && digest == d.FormerDigest())
}

// explain returns why the rollout of the source's document has failed, and what to do.
func (c considered) explain(ended *barrier.Outcome) string {
	var p progress
	if c.progress.generation == ended.Generation {
		p = c.progress
	}
	if ended.State == barrier.Reverted {
		return explainRevert(c.want, ended.Reason, p.undo)
	}
	if p.undo {
		return ended.Reason + ": to retry, run gdn bridge undo again"
	}
	if len(impact.Offered(ended.Reason)) > 0 { // the reason has the advice
		return ended.Reason + "; to drop it, run gdn bridge undo"
	}
	return ended.Reason + ": to retry, save it again as a new version; to drop it, run gdn bridge undo"
}

// ending returns the outcome of the current or previous rollout if it aborted or reverted the given
// document. Otherwise it returns nil.
func ending(h barrier.Head, d *document.Document) *barrier.Outcome {
	var known []barrier.Outcome
	if ro := h.Rollout; ro != nil {
		known = append(known, barrier.Outcome{Ref: ro.Ref, Digest: ro.Digest, Version: ro.Version, State: ro.State, Reason: ro.Reason})
	}
	if h.Previous != nil {
		known = append(known, *h.Previous)
	}
	for _, o := range known {
		failed := o.State == barrier.Aborted || o.State == barrier.Reverted
		if failed && o.Version == d.Version && d.HasDigest(document.Digest(o.Digest)) {
			return &o
		}
	}
	return nil
}

// reconsider evaluates the source's document and proposes it if a rollout is needed.
func (h *Host) reconsider(ctx context.Context) {
	h.mu.Lock()
	want, c, running, before := h.want, h.cohort, h.running, h.seen
	h.mu.Unlock()
	if c == nil || want == nil {
		return
	}
	if c.startup.doc == nil { // the member started without its source
		c.startup = startup{doc: want, found: time.Now()}
	}
	j, reason := inStep, ""
	var rollout *barrier.Ref
	if running == nil || !document.Same(running, want) {
		j, reason, rollout = h.deliberate(ctx, c, want)
	} else {
		h.setVersion(running, max(running.Version, want.Version))
	}
	h.mu.Lock()
	h.seen.verb, h.seen.reason = verb(j), reason
	h.mu.Unlock()
	if before.verb != verb(j) || before.reason != reason {
		h.cfg.Logger.Info("bridge configuration source checked",
			"source", h.cfg.Source.String(), "version", want.Version, "verb", j, "reason", reason)
	}
	h.outcomes.tell(Outcome{Version: want.Version, Verb: string(j), Reason: reason, Rollout: rollout})
}

func (h *Host) deliberate(ctx context.Context, c *cohort, want *document.Document) (judgement, string, *barrier.Ref) {
	r := h.cfg.Rollouts
	call, cancel := context.WithTimeout(ctx, r.callTimeout())
	defer cancel()
	view, err := r.Store.Look(call, barrier.MemberID(h.cfg.Process.MemberID))
	if err != nil {
		return waiting, fmt.Sprintf("cannot read the rollout store: %v", err), nil
	}
	if ro, known := view.Rollout, h.watched.progress(); ro != nil && !ro.Open() && (known.generation != ro.Generation || known.state != ro.State) {
		_, _ = h.watched.Current(call) // it records the votes, which only improve the advice
	}
	j, reason, ref := h.judge(c, want, view.Head)
	if j != due {
		return j, reason, ref
	}
	if c.startup.early(want, h.cfg.Poll) {
		return waiting, "giving the other members time to join", nil
	}
	return h.propose(ctx, c, want)
}

// judge calls consider and also returns the open rollout of want, if any.
//
// The order of reads matters: first head, then the running pointer, then the running document. If
// the pointer matches head's commit, the document is either that commit or a newer one. A newer one
// makes the proposal stale.
func (h *Host) judge(c *cohort, want *document.Document, head barrier.Head) (judgement, string, *barrier.Ref) {
	pointer := c.member.Status().Running
	j, reason := consider(considered{
		want: want, shared: h.cfg.Source.Shared(), running: h.Running(), pointer: pointer, head: head,
		retry: c.startup.retries(head.Rollout), progress: h.watched.progress(), atStart: c.startup.concerns(want),
	})
	h.noteFailure(j, ending(head, want))
	if j != underway {
		return j, reason, nil
	}
	return j, reason, &head.Rollout.Ref
}

// noteFailure records how the rollout of the source's document has failed. The member's own view of the
// rollout cannot tell, because it may lag or have moved on.
func (h *Host) noteFailure(j judgement, ended *barrier.Outcome) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.seen.failed = ""
	if ended != nil && (j == rejected || j == behind) {
		h.seen.failed = ended.State
	}
}

// sighted returns the document last observed in the source.
func (h *Host) sighted() source.Stored {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.seen.Stored
}

// propose starts a rollout of d with the running document's rollout settings. It first repeats the
// decision against the row that the proposal is based on. Members that share a source see a change
// together, so another member's proposal may already have been decided.
func (h *Host) propose(ctx context.Context, c *cohort, d *document.Document) (judgement, string, *barrier.Ref) {
	r := h.cfg.Rollouts
	call, cancel := context.WithTimeout(ctx, 5*r.callTimeout())
	defer cancel()
	row, err := r.Store.Current(call)
	if err != nil {
		return waiting, fmt.Sprintf("cannot read the rollout store: %v", err), nil
	}
	if j, reason, ref := h.judge(c, d, row.Head); j != due {
		return j, reason, ref
	}
	// The last observation can be one poll interval old, and other members may have committed a
	// newer document since. Read the source again after the row to avoid proposing stale content.
	if now, err := h.cfg.Source.Read(call); err != nil || !now.Equal(h.sighted()) {
		h.observer.Nudge()
		return waiting, "waiting to read the source again", nil
	}
	p := h.proposalOf(h.Running(), d) // not nil, because the proposal is due
	ro, err := barrier.Proposer{Store: r.Store, Artefacts: r.Artefacts, Host: c}.ProposeOn(call, row, d.Canonical(), p)
	open, isOpen := errors.AsType[*barrier.OpenError](err)
	refused, isRefused := errors.AsType[*barrier.RefusedError](err)
	switch {
	case err == nil:
		c.startup.proposed(d, ro.Ref)
		return underway, fmt.Sprintf("%v is %s", ro.Ref, ro.State), &ro.Ref
	case isOpen && open.Rollout.Digest == barrier.Digest(d.Digest()):
		return underway, fmt.Sprintf("%v is %s, proposed by %s", open.Rollout.Ref, open.Rollout.State, open.Rollout.Proposer), &open.Rollout.Ref
	case isRefused:
		return rejected, refused.Class.Name + ": " + refused.Class.Reason, nil
	case errors.Is(err, barrier.ErrInvalid):
		return rejected, err.Error(), nil
	}
	return waiting, fmt.Sprintf("the document could not be proposed: %v", err), nil
}

// proposalOf returns the proposal of d, with the rollout settings of running.
func (h *Host) proposalOf(running, d *document.Document) barrier.Proposal {
	r, terms := h.cfg.Rollouts, running.Bridge.Cluster
	p := barrier.Proposal{Proposer: h.cfg.Process.MemberID, Version: d.Version, Deadline: terms.Deadline}
	if terms.ConfirmWindow > 0 {
		p.Window, p.Soak, p.Grace, p.EvidenceTTL = terms.ConfirmWindow, terms.Soak, r.Grace, r.EvidenceTTL
	}
	return p
}

package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// cohort adapts the agent to barrier.Host, barrier.Slots and barrier.Fetcher. The member's
// goroutine calls its methods.
type cohort struct {
	a   *Agent
	cfg RolloutConfig

	view   atomic.Pointer[barrier.View] // last view read; also updated during builds
	missed atomic.Bool                  // the last Look failed
	opened *candidate                   // most recently verified candidate
	asked  barrier.Pointer              // last pointer for which a poll was triggered
}

var (
	_ barrier.Host    = (*cohort)(nil)
	_ barrier.Slots   = (*cohort)(nil)
	_ barrier.Fetcher = (*cohort)(nil)
)

// candidate is a parsed and verified candidate file.
type candidate struct {
	raw    []byte
	sealed seal.Sealed
	c      *seal.Candidate
	margin int
}

// held is a rollout candidate that is compiled but not yet served.
type held struct {
	candidate
	pointer  barrier.Pointer
	epoch    uint64
	prepared Prepared
	kept     bool // written to disk
}

// onHand, followed by a digest, is a placeholder for the bytes of a snapshot that this process has
// already verified. It cannot be confused with a real file, which starts with "{".
var onHand = []byte("on hand\n")

// look wraps a Voter to record each view, which the Host methods also need.
type look struct {
	barrier.Voter
	c *cohort
}

func (l look) Look(ctx context.Context, m barrier.MemberID) (barrier.View, error) {
	v, err := l.Voter.Look(ctx, m)
	if err != nil {
		l.c.missed.Store(true)
		return v, err
	}
	l.c.view.Store(&v)
	if l.c.missed.Swap(false) {
		signal(l.c.a.wake) // reconnected: report local changes immediately
	}
	return v, nil
}

// voting returns the rollout that is collecting votes, or nil.
func (c *cohort) voting() *barrier.Rollout {
	if v := c.view.Load(); v != nil && v.Rollout != nil && v.Rollout.Voting() {
		return v.Rollout
	}
	return nil
}

// Get implements barrier.Fetcher. It fetches only the candidate under vote. A committed snapshot
// arrives through the agent's ordinary poll, so Get triggers a poll and returns an error.
func (c *cohort) Get(ctx context.Context, d barrier.Digest) ([]byte, error) {
	if ro := c.voting(); ro != nil && ro.Digest == d {
		return c.fetch(ctx, d)
	}
	c.a.work.Lock()
	defer c.a.work.Unlock()
	p := barrier.Pointer{Digest: d}
	if v := c.view.Load(); v != nil && v.Committed.Digest == d {
		p = v.Committed
	}
	if c.asked != p {
		c.asked = p
		c.a.nudge()
	}
	if last := c.a.Status().LastError; last != nil && p.Version != 0 && last.Version == p.Version {
		return nil, fmt.Errorf("%w: this node refused the snapshot: %s", barrier.ErrNoArtefact, last.Message)
	}
	return nil, errors.New("this node has not installed the snapshot yet")
}

// fetch downloads the open rollout's candidate without verifying it. It treats a malformed response
// as a permanent failure.
func (c *cohort) fetch(ctx context.Context, d barrier.Digest) ([]byte, error) {
	c.a.work.Lock()
	unproven, provisional := c.a.unproven(), c.a.served.provisional()
	c.a.work.Unlock()
	switch {
	case unproven:
		return nil, errors.New("this node cannot vote yet: it has not verified with the control plane that it " +
			"serves the live configuration")
	case provisional:
		return nil, errors.New("this node cannot vote yet: it has no snapshot to revert to until it receives " +
			"confirmation of the previous rollout")
	}
	got, err := c.a.downloadCandidate(ctx, c.cfg.Source, string(d))
	var r *seal.Refusal
	switch {
	case errors.As(err, &r):
		return nil, fmt.Errorf("%w: %w", barrier.ErrNoArtefact, err)
	case err != nil:
		return nil, err
	}
	return envelopeOf(seal.Artefact{Sealed: got.Sealed}, got.Margin).encode(got.Payload)
}

// open parses and verifies a candidate file, caching the most recent result.
func (c *cohort) open(raw []byte) (*candidate, error) {
	if o := c.opened; o != nil && len(raw) > 0 && len(o.raw) == len(raw) && &o.raw[0] == &raw[0] {
		return o, nil
	}
	e, payload, err := decodeSlot(raw)
	if err != nil {
		return nil, err
	}
	art := e.artefact(payload)
	c.a.work.Lock()
	defer c.a.work.Unlock()
	if err := c.a.checkPayloadFits(payload); err != nil {
		return nil, err
	}
	opened, err := c.a.served.opener().OpenCandidate(art.Sealed, c.a.cfg.Keys, c.a.served.snapshot())
	if err != nil {
		return nil, err
	}
	c.opened = &candidate{raw, art.Sealed, opened, e.Margin}
	return c.opened, nil
}

// Digest implements barrier.Host.
func (c *cohort) Digest(raw []byte) (barrier.Digest, error) {
	if d, ok := bytes.CutPrefix(raw, onHand); ok {
		return barrier.Digest(d), nil
	}
	o, err := c.open(raw)
	if err != nil {
		return "", err
	}
	return barrier.Digest(nodeproto.CandidateDigest(o.c.Snapshot().ContentHash())), nil
}

// Classify implements barrier.Host. Any snapshot that compiles can be applied without a restart.
func (c *cohort) Classify(context.Context, barrier.Pointer, []byte) (barrier.Class, error) {
	return barrier.Class{Name: "live-safe"}, nil
}

// Prepare implements barrier.Host. It does nothing if p is already served, recompiles the previous
// snapshot if p reverts a trial, and otherwise compiles the candidate.
func (c *cohort) Prepare(ctx context.Context, p barrier.Pointer, raw []byte) (barrier.Prepared, error) {
	a := c.a
	a.work.Lock()
	defer a.work.Unlock()
	if a.serves(p) {
		return &standing{c, p}, nil
	}
	if h := a.home; h != nil && h.stands(p) {
		// Do not record a load attempt. This snapshot has been served before, and a full disk must
		// not prevent a revert.
		act := h.Activation()
		back, err := a.compile(ctx, h.Candidate(), act.Epoch, act.Generation)
		if err != nil {
			return nil, err
		}
		return &wayBack{c, p, h, back}, nil
	}
	if a.hold != nil {
		return nil, fmt.Errorf("%w; run gdn rollback --emergency, or gdn node release on the node", errHeld)
	}
	o, err := c.candidate(ctx, p, raw)
	if err != nil {
		return nil, err
	}
	if v := o.c.Snapshot().Meta().Version; v != p.Version {
		return nil, fmt.Errorf("the downloaded snapshot is version %d, but the rollout is for version %d", v, p.Version)
	}
	if err := a.checkSnapshotFits(o.c.Snapshot()); err != nil {
		return nil, err
	}
	epoch := a.epoch()
	prepared, err := a.prepare(ctx, o.c, epoch, p.Generation)
	if err != nil {
		return nil, err
	}
	if _, introduced := failedHosts(prepared); introduced != nil {
		// Saving the state records that this load did not crash the node.
		return nil, errors.Join(&seal.Refusal{Code: "compile_failed", Message: hostsError(introduced).Message}, a.save(a.state))
	}
	h := &held{candidate: *o, pointer: p, epoch: epoch, prepared: prepared}
	if err := c.inspect(ctx, h); err != nil {
		return nil, errors.Join(err, a.save(a.state))
	}
	a.held, c.opened = h, nil
	c.lookBefore(ctx, h)
	return &built{c, h}, nil
}

// inspect lets the prober examine a candidate before the vote. The caller must hold Agent.work,
// which is released during the call.
func (c *cohort) inspect(ctx context.Context, h *held) error {
	inspector, ok := c.cfg.Prober.(Inspector)
	ro := c.voting()
	if !ok || ro == nil || ro.Pointer() != h.pointer {
		return nil
	}
	c.a.work.Unlock()
	defer c.a.work.Lock()
	return inspector.Inspect(ctx, *ro, h.margin, h.prepared)
}

// lookBefore lets the prober measure a baseline before a trial. The caller must hold Agent.work,
// which is released during the probe.
func (c *cohort) lookBefore(ctx context.Context, h *held) {
	p, ok := c.cfg.Prober.(Preparer)
	if ro := c.voting(); !ok || ro == nil || ro.Window == 0 {
		return
	}
	before, after := c.a.served.snapshot(), h.c.Snapshot()
	c.a.work.Unlock()
	defer c.a.work.Lock()
	ctx, cancel := context.WithTimeout(ctx, maxLookBefore)
	defer cancel()
	p.Prepare(ctx, before, after)
}

// maxLookBefore limits how long the baseline probe can delay a vote.
const maxLookBefore = 10 * time.Second

// candidate verifies raw. If raw is an onHand placeholder, the rollout proposes known content under
// a new generation and possibly a new signature, so the candidate is fetched. The caller must hold
// Agent.work, which is released during the call.
func (c *cohort) candidate(ctx context.Context, p barrier.Pointer, raw []byte) (*candidate, error) {
	c.a.work.Unlock()
	defer c.a.work.Lock()
	if !bytes.HasPrefix(raw, onHand) {
		return c.open(raw)
	}
	if ro := c.voting(); ro == nil || ro.Pointer() != p {
		return nil, errors.New("the served configuration has changed")
	}
	raw, err := c.fetch(ctx, p.Digest)
	if err != nil {
		return nil, err
	}
	o, err := c.open(raw)
	if err != nil {
		return nil, err
	}
	if got := nodeproto.CandidateDigest(o.c.Snapshot().ContentHash()); got != string(p.Digest) {
		return nil, fmt.Errorf("the downloaded snapshot has digest %s, expected %s", got, p.Digest)
	}
	return o, nil
}

// stands reports whether i is the activation p, or a later non-provisional activation of the same
// snapshot.
func (i *installed) stands(p barrier.Pointer) bool {
	act := i.Activation()
	return names(p, act.Version, act.ContentHash) &&
		(act.Generation == p.Generation || act.Generation > p.Generation && !i.provisional())
}

// serves reports whether the node is serving p. a.work must be held.
func (a *Agent) serves(p barrier.Pointer) bool { return a.served != nil && a.served.stands(p) }

// epoch returns the highest platform epoch that the node has accepted, or 1.
func (a *Agent) epoch() uint64 {
	if mark, ok := a.state.Marks.Highest(a.cfg.Keys); ok {
		return mark.Epoch
	}
	return 1
}

// running returns the served snapshot as a barrier pointer.
func (a *Agent) running() barrier.Pointer {
	if a.served == nil {
		return barrier.Pointer{}
	}
	m := a.state.Rollout
	if a.serves(m.Confirmed) {
		return m.Confirmed
	}
	act := a.served.Activation()
	return barrier.Pointer{
		Generation: act.Generation, Version: act.Version, Digest: barrier.Digest(nodeproto.CandidateDigest(act.ContentHash)),
	}
}

// Converged implements barrier.Host.
func (c *cohort) Converged(ctx context.Context) (barrier.Health, error) {
	c.a.work.Lock()
	onTrial := c.a.served.provisional()
	c.a.work.Unlock()
	if c.a.Status().Held {
		return barrier.Health{Detail: errHeld.Error()}, nil
	}
	if !onTrial {
		return barrier.Health{Detail: "this node is no longer serving the trial: a newer configuration went live"}, nil
	}
	if c.cfg.Prober == nil {
		return barrier.Health{Converged: true, Detail: "no prober is configured, so health checks are skipped"}, nil
	}
	// Exceeding CallTimeout fails the trial for the whole cohort. A shorter deadline lets a slow
	// prober return partial results in time.
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timing.CallTimeout*3/4)
	defer cancel()
	return c.cfg.Prober.Check(ctx), nil
}

// begin returns a callback that notifies the prober when a trial starts.
func (c *cohort) begin(margin int) func(before, after *snapshot.Snapshot) {
	return func(before, after *snapshot.Snapshot) {
		if c.cfg.Prober != nil {
			c.cfg.Prober.Begin(before, after, margin)
		}
	}
}

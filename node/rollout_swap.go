package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

var errChanged = errors.New("the served configuration has changed since the rollout was prepared")

// standing is the barrier.Prepared for a snapshot that is already being served.
type standing struct {
	c *cohort
	p barrier.Pointer
}

func (s *standing) BuildDigest() string { return string(s.p.Digest) }
func (s *standing) Discard()            {}

func (s *standing) Swap(context.Context) error {
	s.c.a.work.Lock()
	defer s.c.a.work.Unlock()
	if !s.c.a.serves(s.p) {
		return errChanged
	}
	return nil
}

// wayBack is the barrier.Prepared that reverts a trial. It reuses the stored boot activation, so it
// works without the control plane.
type wayBack struct {
	c        *cohort
	p        barrier.Pointer
	home     *installed
	prepared Prepared
}

func (w *wayBack) BuildDigest() string { return string(w.p.Digest) }
func (w *wayBack) Discard()            {}

func (w *wayBack) Swap(ctx context.Context) error {
	a := w.c.a
	a.work.Lock()
	defer a.work.Unlock()
	switch {
	case a.serves(w.p): // the agent's poll has already installed it
		return nil
	case a.home != w.home:
		return errChanged
	}
	a.swap(ctx, w.home, w.prepared)
	a.returned = true
	a.report(nil)
	a.nudge()
	return nil
}

// built is the barrier.Prepared for a compiled candidate.
type built struct {
	c *cohort
	h *held
}

func (b *built) BuildDigest() string { return string(b.h.pointer.Digest) }

// Discard drops the candidate. It also deletes the file unless the member's memory refers to it.
func (b *built) Discard() {
	a := b.c.a
	a.work.Lock()
	defer a.work.Unlock()
	if a.held != b.h {
		return
	}
	a.held = nil
	next := a.state.loaded(b.h.c.PayloadBLAKE3())
	if !remembers(next.Rollout, next.Candidate) {
		next.Candidate = ""
	}
	if err := a.save(next); err != nil {
		a.log.Warn("could not remove a discarded rollout snapshot from the node state", "error", err)
		return
	}
	a.sweep()
}

// Swap fetches and installs the activation that was signed when the rollout committed. It retries
// for a limited time, so that one lost response or lagging control plane process does not fail the
// whole cohort.
func (b *built) Swap(ctx context.Context) error {
	a := b.c.a
	ctx, cancel := context.WithTimeout(ctx, 3*b.c.cfg.Timing.CallTimeout)
	defer cancel()
	var err error
	for pause := 20 * time.Millisecond; ; pause = min(2*pause, b.c.cfg.Timing.CallTimeout/2) {
		var final bool
		if final, err = b.install(ctx); err == nil || final {
			break
		}
		timer := time.NewTimer(pause)
		select {
		case <-ctx.Done():
			timer.Stop()
			return fmt.Errorf("activate generation %d: %w", b.h.pointer.Generation, err)
		case <-timer.C:
		}
	}
	if err != nil {
		return fmt.Errorf("activate generation %d: %w", b.h.pointer.Generation, err)
	}
	a.work.Lock()
	defer a.work.Unlock()
	if a.held == b.h {
		a.held = nil
	}
	return nil
}

// install makes one attempt to fetch and install the activation. final is true if a retry would not
// help.
func (b *built) install(ctx context.Context) (final bool, err error) {
	a := b.c.a
	a.work.Lock()
	defer a.work.Unlock()
	if a.serves(b.h.pointer) {
		return true, nil
	}
	if a.held != b.h || a.unproven() {
		return true, errChanged
	}
	o := order{pointer: b.h.pointer, begin: b.c.begin(b.h.margin)}
	if t := a.state.Rollout.Trial; t != nil && t.Pointer == b.h.pointer {
		o.trial = t.Ref.ID
	}
	ask := nodeproto.Poll{TrustedKeys: a.cfg.Keys.IDs(), Held: b.h.c.PayloadBLAKE3(), Trial: string(o.trial)}
	if a.served != nil {
		act := a.served.Activation()
		ask.Have, ask.Generation, ask.Epoch = act.Version, act.Generation, act.Epoch
	}
	answer, err := b.ask(ctx, ask)
	switch {
	case err != nil:
		return false, err
	case a.serves(b.h.pointer):
		return true, nil
	case a.held != b.h:
		return true, errChanged
	case answer.Artefact == nil:
		return false, errors.New("the control plane did not return the signed activation that this node needs to " +
			"serve the rollout's snapshot")
	}
	if err := a.install(ctx, offer{art: answer.Artefact, held: answer.Held, order: &o}); err != nil {
		var disk *diskError
		return errors.As(err, &disk), err
	}
	a.rejected = ""
	a.report(nil)
	a.nudge()
	return true, nil
}

// ask polls the control plane, releasing Agent.work during the request.
func (b *built) ask(ctx context.Context, ask nodeproto.Poll) (nodeproto.Answer, error) {
	b.c.a.work.Unlock()
	defer b.c.a.work.Lock()
	ctx, cancel := context.WithTimeout(ctx, b.c.cfg.Timing.CallTimeout)
	defer cancel()
	return b.c.a.cfg.Source.Poll(ctx, ask)
}

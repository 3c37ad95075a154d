package node

import (
	"bytes"
	"context"
	"fmt"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
)

// The barrier member's memory is stored in the node state file, so that it changes atomically with
// the high-water marks. Its confirmed pointer comes from the barrier store. The boot slot changes
// only when the signed, non-provisional activation arrives.

// Load implements barrier.Slots.
func (c *cohort) Load(context.Context) (barrier.Memory, error) {
	c.a.work.Lock()
	defer c.a.work.Unlock()
	if c.a.unsaved {
		// The failed write may have reached the disk anyway.
		s, err := readState(c.a.cfg.Dir)
		if err != nil {
			return barrier.Memory{}, err
		}
		c.a.state = s
		if c.a.unstored != nil {
			c.a.raiseMark(c.a.home)
		}
	}
	return c.a.state.Rollout, nil
}

// Save implements barrier.Slots.
func (c *cohort) Save(_ context.Context, m barrier.Memory) error {
	a := c.a
	a.work.Lock()
	defer a.work.Unlock()
	next := a.state
	next.Rollout = m
	if next.Trial != "" && !remembers(m, next.Trial) && !a.served.provisional() {
		next.Trial = ""
	}
	if next.Candidate != "" && !remembers(m, next.Candidate) && (a.held == nil || candidateName(a.held.pointer.Generation) != next.Candidate) {
		next.Candidate = ""
	}
	if err := a.save(next); err != nil {
		return err
	}
	if a.served.provisional() && m.Trial == nil && m.Confirmed.Generation == a.served.Activation().Generation {
		a.nudge() // fetch the confirmed activation
	}
	a.sweep()
	return nil
}

// remembers reports whether m refers to the generation in the file's name.
func remembers(m barrier.Memory, file string) bool {
	g := generationOf(file)
	return g == fmt.Sprint(m.Confirmed.Generation) || m.Trial != nil && g == fmt.Sprint(m.Trial.Pointer.Generation)
}

// Keep implements barrier.Slots by writing the prepared candidate to disk. The served snapshot is
// already stored.
func (c *cohort) Keep(_ context.Context, d barrier.Digest, _ []byte) error {
	a := c.a
	a.work.Lock()
	defer a.work.Unlock()
	h := a.held
	if h == nil || h.pointer.Digest != d || h.kept {
		return nil
	}
	name := candidateName(h.pointer.Generation)
	if err := a.files.write(name, envelopeOf(seal.Artefact{Sealed: h.sealed}, h.margin), h.sealed.Payload); err != nil {
		return &diskError{err}
	}
	next := a.state.loaded(h.c.PayloadBLAKE3())
	next.Candidate = name
	if err := a.save(next); err != nil {
		return err
	}
	h.kept = true
	return nil
}

// Bytes implements barrier.Slots. It does not look up the candidate under vote, which may repeat
// earlier content but has its own version and margin.
func (c *cohort) Bytes(_ context.Context, d barrier.Digest) ([]byte, error) {
	a := c.a
	a.work.Lock()
	defer a.work.Unlock()
	m := a.state.Rollout
	pointers := []barrier.Pointer{m.Confirmed}
	if m.Trial != nil {
		pointers = append(pointers, m.Trial.Pointer)
	}
	if v := c.view.Load(); v != nil {
		pointers = append(pointers, v.Committed)
	}
	for _, p := range pointers {
		if p.Digest != d || d == "" {
			continue
		}
		if a.serves(p) && c.awaitsRepublication(p) {
			continue
		}
		if a.serves(p) || a.home != nil && a.home.stands(p) {
			return append(bytes.Clone(onHand), d...), nil
		}
		for _, name := range []string{a.state.Candidate, a.state.Trial} {
			if name == "" || generationOf(name) != fmt.Sprint(p.Generation) {
				continue
			}
			if raw, ok := c.stored(name, p); ok {
				return raw, nil
			}
		}
	}
	return nil, fmt.Errorf("%w: %s", barrier.ErrNoArtefact, d)
}

// awaitsRepublication reports whether the content of p has been committed again as a version that the
// node lacks, as by gdn recover --adopt. The served snapshot has the right digest, but cannot be prepared
// as that version. The member must call Get instead, which triggers a poll and counts as no failure.
func (c *cohort) awaitsRepublication(p barrier.Pointer) bool {
	v := c.view.Load()
	if v == nil || v.Committed.Digest != p.Digest {
		return false
	}
	return v.Committed.Generation > p.Generation && !c.a.serves(v.Committed)
}

// stored reads the named file and reports whether it holds an intact copy of the snapshot p.
func (c *cohort) stored(name string, p barrier.Pointer) ([]byte, bool) {
	e, payload, err := c.a.files.read(name)
	if err != nil {
		c.a.log.Warn("could not read a stored rollout snapshot", "file", name, "error", err)
		return nil, false
	}
	raw, err := e.encode(payload)
	ok := err == nil && e.Version == p.Version && nodeproto.CandidateDigest(e.ContentHash) == string(p.Digest) &&
		hashOf(payload) == e.Payload
	return raw, ok
}

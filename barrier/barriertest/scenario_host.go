package barriertest

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/guardyn-edge/guardyn/barrier"
)

// scheme is the digest prefix in scripts. An artefact's digest is its own text, which keeps the
// output readable.
const scheme = "text:"

func digestOf(name string) barrier.Digest { return barrier.Digest(scheme + name) }

func nameOf(d barrier.Digest) string {
	if d == "" {
		return "nothing"
	}
	return strings.TrimPrefix(string(d), scheme)
}

// scriptHost is a barrier.Host controlled by the script.
type scriptHost struct {
	w     *stage
	actor string
	gone  bool // its process has crashed

	fails    map[string]string // error text, keyed by step or by step and artefact
	class    barrier.Class
	builds   string // build digest; defaults to the artefact's name
	health   barrier.Health
	prepared []*scriptPrepared // every artefact prepared so far
}

func (w *stage) newHost(actor string) *scriptHost {
	h := &scriptHost{w: w, actor: actor, fails: map[string]string{}, health: barrier.Health{Converged: true, Detail: "works"}}
	w.hosts = append(w.hosts, h)
	return h
}

func (h *scriptHost) fail(step, artefact string) error {
	for _, key := range []string{step, step + " " + artefact} {
		if why, ok := h.fails[key]; ok {
			return errors.New(why)
		}
	}
	return nil
}

func (h *scriptHost) Digest(artefact []byte) (barrier.Digest, error) {
	return digestOf(string(artefact)), h.fail("digest", string(artefact))
}

func (h *scriptHost) Classify(_ context.Context, _ barrier.Pointer, artefact []byte) (barrier.Class, error) {
	return h.class, h.fail("classify", string(artefact))
}

func (h *scriptHost) Prepare(_ context.Context, p barrier.Pointer, artefact []byte) (barrier.Prepared, error) {
	if err := h.fail("prepare", string(artefact)); err != nil {
		h.w.say(h.actor, "cannot prepare %s: %v", artefact, err)
		return nil, err
	}
	h.w.say(h.actor, "prepares %s", artefact)
	made := &scriptPrepared{h: h, name: string(artefact)}
	h.prepared = append(h.prepared, made)
	return made, nil
}

func (h *scriptHost) Converged(context.Context) (barrier.Health, error) {
	return h.health, h.fail("converged", "")
}

type scriptPrepared struct {
	h    *scriptHost
	name string
	used int
}

func (p *scriptPrepared) BuildDigest() string {
	if p.h.builds != "" {
		return p.h.builds
	}
	return p.name
}

func (p *scriptPrepared) Swap(context.Context) error {
	p.used++
	if err := p.h.fail("swap", p.name); err != nil {
		p.h.w.say(p.h.actor, "cannot swap to %s: %v", p.name, err)
		return err
	}
	p.h.w.say(p.h.actor, "swaps to %s", p.name)
	return nil
}

func (p *scriptPrepared) Discard() {
	p.used++
	p.h.w.say(p.h.actor, "discards %s", p.name)
}

// scriptSlots simulates a member's disk, which survives restarts.
type scriptSlots struct {
	memory barrier.Memory
	bytes  map[barrier.Digest][]byte
	full   bool
}

// mounted is one process's access to a disk.
type mounted struct {
	*scriptSlots
	w *stage
	l *link // for the actor's name
}

func (s *scriptSlots) mount(w *stage, l *link) *mounted { return &mounted{s, w, l} }

var errFull = errors.New("no space left on device")

func (s *mounted) Load(context.Context) (barrier.Memory, error) { return s.memory, nil }

func (s *mounted) Save(_ context.Context, m barrier.Memory) error {
	text := "confirmed " + nameOf(m.Confirmed.Digest)
	if t := m.Trial; t != nil {
		text += ", on trial " + nameOf(t.Pointer.Digest)
		if t.TakenBack != "" {
			text += fmt.Sprintf(", reverted locally (%s)", t.TakenBack)
		}
	}
	if m.Flaps != s.memory.Flaps {
		text += fmt.Sprintf(", flaps %d", m.Flaps)
	}
	if s.full {
		s.w.say(s.l.actor, "cannot save: %s: %v", text, errFull)
		return errFull
	}
	s.w.say(s.l.actor, "remembers: %s", text)
	s.memory = m
	for d := range s.bytes {
		if !m.Names(d) {
			delete(s.bytes, d)
		}
	}
	return nil
}

func (s *mounted) Keep(_ context.Context, d barrier.Digest, artefact []byte) error {
	if _, ok := s.bytes[d]; ok {
		return nil
	}
	if s.full {
		s.w.say(s.l.actor, "cannot store %s: %v", nameOf(d), errFull)
		return errFull
	}
	for old := range s.bytes {
		if !s.memory.Names(old) {
			delete(s.bytes, old)
		}
	}
	s.bytes[d] = artefact
	return nil
}

func (s *mounted) Bytes(_ context.Context, d barrier.Digest) ([]byte, error) {
	if b, ok := s.bytes[d]; ok {
		return b, nil
	}
	return nil, fmt.Errorf("%w: %s", barrier.ErrNoArtefact, d)
}

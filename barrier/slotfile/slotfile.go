// Package slotfile stores a barrier member's state in a local directory.
//
// The directory holds memory.json, a checksummed barrier.Memory, and one file per artefact. Files
// are written atomically and fsynced. A crash or power failure leaves either the old or the new
// state, together with the artefacts it refers to.
package slotfile

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/sys/durable"
)

// Slots implements barrier.Slots on a directory. It is safe for concurrent use. Only one process
// can open the directory at a time.
type Slots struct {
	dir *durable.Dir

	mu     sync.Mutex // guards the files and the fields below
	loaded bool
	// named holds the digests referenced by the saved Memory, or by one that a failed Save may have
	// written.
	named map[barrier.Digest]bool
	// unsure holds digests whose last write failed. Their files may exist without being durable.
	unsure map[barrier.Digest]bool
}

var _ barrier.Slots = (*Slots)(nil)

// Open locks the directory until Close, creating it with mode 0700 if necessary. It fails
// if another process holds the lock. Open does not read the state; see Load.
func Open(path string) (*Slots, error) {
	dir, err := durable.Open(path)
	if err != nil {
		return nil, fmt.Errorf("open member state directory: %w", err)
	}
	// A killed process may have left unsynced files. Make them durable before relying on them.
	if err := dir.Sync(); err != nil {
		_ = dir.Close()
		return nil, fmt.Errorf("sync member state directory %s: %w", path, err)
	}
	return &Slots{dir: dir, named: map[barrier.Digest]bool{}, unsure: map[barrier.Digest]bool{}}, nil
}

// Close unlocks the directory. Later calls either fail or do not affect the directory's next owner.
func (s *Slots) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.dir.Close()
}

// Load implements barrier.Slots. It returns the zero Memory if memory.json does not exist, and a
// *DamagedError if the file is corrupt.
func (s *Slots) Load(ctx context.Context) (barrier.Memory, error) {
	if err := ctx.Err(); err != nil {
		return barrier.Memory{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.load()
}

func (s *Slots) load() (barrier.Memory, error) {
	m, err := readMemory(s.dir)
	if err != nil {
		return m, err
	}
	if !s.loaded {
		s.loaded = true
		s.name(m)
	}
	return m, nil
}

// name marks m's artefacts as referenced.
func (s *Slots) name(m barrier.Memory) {
	if !m.Confirmed.IsZero() {
		s.named[m.Confirmed.Digest] = true
	}
	if m.Trial != nil {
		s.named[m.Trial.Pointer.Digest] = true
	}
}

// Save implements barrier.Slots. After an error the old Memory remains, or either one if only the
// final fsync failed. The artefacts of both are retained until a Save succeeds. Failed deletions
// are retried by the next Save.
func (s *Slots) Save(ctx context.Context, m barrier.Memory) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.loaded {
		// Do not overwrite a corrupt state file.
		if _, err := s.load(); err != nil {
			return err
		}
	}
	content, err := encodeMemory(m)
	if err != nil {
		return err
	}
	s.name(m)
	if err := s.dir.Write(memoryFile, content); err != nil {
		return fmt.Errorf("save member state: %w", err)
	}
	clear(s.named)
	s.name(m)
	s.forget("")
	return nil
}

// Keep implements barrier.Slots. It returns barrier.ErrInvalid for a malformed digest or an
// oversized artefact. It retains at most one artefact that the saved Memory does not refer to.
func (s *Slots) Keep(ctx context.Context, d barrier.Digest, artefact []byte) error {
	if err := barrier.CheckArtefact(d, artefact); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.loaded {
		if _, err := s.load(); err != nil {
			return err
		}
	}
	s.forget(d)
	// Skip the write if the artefact is already stored, so that a full disk cannot block a revert.
	if kept, err := readArtefact(s.dir, d); err == nil && !s.unsure[d] && bytes.Equal(kept, artefact) {
		return nil
	}
	s.unsure[d] = true
	if err := s.dir.Write(artefactFile(d), artefactHeader(d, artefact), artefact); err != nil {
		return fmt.Errorf("write artefact %s: %w", d, err)
	}
	delete(s.unsure, d)
	return nil
}

// forget removes all unreferenced artefacts except d.
func (s *Slots) forget(d barrier.Digest) {
	keep := map[string]bool{artefactFile(d): d != ""}
	for d := range s.named {
		keep[artefactFile(d)] = true
	}
	names, err := s.dir.Names()
	if err != nil {
		return
	}
	for _, name := range names {
		if strings.HasPrefix(name, artefactPrefix) && !keep[name] {
			_ = s.dir.Remove(name)
		}
	}
}

// Bytes implements barrier.Slots. It returns a *DamagedError for a corrupt file. To repair it,
// fetch the artefact again and call Keep.
func (s *Slots) Bytes(ctx context.Context, d barrier.Digest) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return readArtefact(s.dir, d)
}

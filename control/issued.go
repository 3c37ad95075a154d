package control

import (
	"context"
	"errors"
	"fmt"
	"sync"
)

// maxIssued is the capacity of the cache used to validate acknowledgements of past activations.
// While a fleet moves to a new version, most nodes acknowledge the same one.
const maxIssued = 1024

// issue identifies an activation.
type issue struct{ epoch, generation uint64 }

// issued identifies the snapshot of an activation. Version 0 means that the activation does not
// exist.
type issued struct {
	version uint64
	hash    string
}

// issues caches lookups of past activations. History is immutable, so misses are cached too. The
// zero value is ready to use.
type issues struct {
	mu sync.Mutex
	of map[issue]issued
}

// issuedAs returns the snapshot activated at epoch and generation, which must not be newer than the
// live activation.
func (s *Service) issuedAs(ctx context.Context, epoch, generation uint64) (issued, error) {
	at := issue{epoch, generation}
	s.issues.mu.Lock()
	was, known := s.issues.of[at]
	s.issues.mu.Unlock()
	if known {
		return was, nil
	}
	version, hash, err := s.store.Activated(ctx, epoch, generation)
	if err != nil && !errors.Is(err, ErrNotFound) {
		return issued{}, fmt.Errorf("reading generation %d: %w", generation, err)
	}
	was = issued{version, hash}
	s.issues.mu.Lock()
	defer s.issues.mu.Unlock()
	if s.issues.of == nil || len(s.issues.of) >= maxIssued {
		s.issues.of = make(map[issue]issued)
	}
	s.issues.of[at] = was
	return was, nil
}

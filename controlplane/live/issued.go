package live

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/seal"
)

// maxIssued is the capacity of the cache used to validate acknowledgements of past activations.
// While a fleet moves to a new version, most nodes acknowledge the same one.
const maxIssued = 1024

// Position identifies an activation.
type Position struct{ Epoch, Generation uint64 }

// Content identifies the snapshot of an activation. Version 0 means that the activation does not
// exist.
type Content struct {
	Version uint64
	Hash    string
}

// issues caches lookups of past activations. History is immutable, so misses are cached too. The
// zero value is ready to use.
type issues struct {
	mu sync.Mutex
	of map[Position]Content
}

// IssuedAs returns the snapshot activated at epoch and generation, which must not be newer than the
// live activation.
func (s *State) IssuedAs(ctx context.Context, epoch, generation uint64) (Content, error) {
	at := Position{epoch, generation}
	s.issues.mu.Lock()
	was, known := s.issues.of[at]
	s.issues.mu.Unlock()
	if known {
		return was, nil
	}
	version, hash, err := s.store.Activated(ctx, epoch, generation)
	if err != nil && !errors.Is(err, model.ErrNotFound) {
		return Content{}, fmt.Errorf("reading generation %d: %w", generation, err)
	}
	was = Content{version, hash}
	s.issues.put(at, was)
	return was, nil
}

func (i *issues) put(at Position, was Content) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.of == nil || len(i.of) >= maxIssued {
		i.of = make(map[Position]Content)
	}
	i.of[at] = was
}

// MinRetention is the shortest time for which the history lists every activation.
const MinRetention = 24 * time.Hour

// ExpiredAs returns the snapshot of an activation that retention may have deleted, if proof shows that
// this platform issued it. Otherwise it returns the zero value.
func (s *State) ExpiredAs(proof seal.SignedActivation, epoch, generation uint64) Content {
	act, _, err := seal.VerifyActivation(proof, s.keys.configured)
	if err != nil || act.Epoch != epoch || act.Generation != generation || s.clock.Now().Sub(act.IssuedAt) < MinRetention {
		return Content{}
	}
	return Content{act.Version, act.ContentHash}
}

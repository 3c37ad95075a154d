package live

import (
	"context"
	"errors"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/archive"
	"github.com/guardyn-edge/guardyn/seal"
)

// The live version can be damaged in the database while the saved zones are intact. An apply of all
// zones needs nothing from it, and rewrites the damaged chunks. Other operations use a copy: the
// payload in memory, one that a node sends back, or one that is built again from the saved zones.

// sealedCopy returns the stored copy of row's payload, or else damage.
func (s *State) sealedCopy(ctx context.Context, row *model.SnapshotRow, damage *archive.DamageError) (seal.Sealed, error) {
	c, err := s.archive.Copy(ctx)
	if err != nil {
		return seal.Sealed{}, err
	}
	if c == nil || !model.Describes(row, &c.Artefact.Sealed) {
		return seal.Sealed{}, damage
	}
	s.log.Error("using a copy of a damaged version", "error", damage)
	s.archive.Note(damage)
	return c.Artefact.Sealed, nil
}

// KeepLost stores the artefact that this process has in memory and the database has lost.
func (s *State) KeepLost(ctx context.Context, a *seal.Artefact) {
	if a == nil {
		return
	}
	err := s.archive.Offer(ctx, *a, func(int64) ([]byte, error) { return a.Payload, nil })
	if err != nil && !errors.Is(err, archive.ErrBusy) && ctx.Err() == nil {
		s.log.Warn("could not store a copy of the served version", "version", a.Version, "error", err)
	}
}

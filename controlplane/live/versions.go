package live

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/archive"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// Version is a parsed version from the store. It is immutable.
type Version struct {
	Row    model.SnapshotRow
	Sealed seal.Sealed
	Snap   *snapshot.Snapshot
	// Unverified is non-nil if the signature could not be checked. Such content may be compared, but
	// must never be signed or restored.
	Unverified error
	Unreadable bool // Snap is an empty stand-in for damaged content
}

// openedSnapshot caches one parsed version.
type openedSnapshot struct {
	mu sync.Mutex // held while parsing
	v  atomic.Pointer[Version]
}

// get returns the cached content of row, if there is any.
func (o *openedSnapshot) get(row model.SnapshotRow) (Version, bool) {
	v := o.v.Load()
	if v == nil || v.Unverified != nil || !model.Describes(&row, &v.Sealed) {
		return Version{}, false
	}
	return Version{Row: row, Sealed: v.Sealed, Snap: v.Snap}, true
}

// Versions opens stored versions and signs new ones. It caches the live version and one other.
type Versions struct {
	store Store
	state *State
	keys  *Keys

	opened   openedSnapshot                 // the live version
	verified atomic.Pointer[seal.Candidate] // the base for opening the next payload
	sealer   seal.Sealer
}

// Seal signs snap with the signing key.
func (s *Versions) Seal(snap *snapshot.Snapshot) (seal.Sealed, error) {
	return s.sealer.Seal(s.keys.Signing, snap)
}

// Remember caches a version that this process has signed, so that it is not read back.
func (s *Versions) Remember(sealed seal.Sealed, snap *snapshot.Snapshot) {
	s.state.earlier.v.Store(&Version{Sealed: sealed, Snap: snap})
}

// Published starts serving v, which this process has made live in place of the version replaces.
func (s *Versions) Published(pub model.Publication, v Version, replaces uint64) {
	l := viewOf(pub, v.Row, v.Sealed)
	if have := s.state.Loaded(); have != nil {
		l.Newest = max(l.Newest, have.Newest)
	}
	l.Newest = max(l.Newest, replaces)
	s.state.advance(l)
	// This comes last. Until now readers have asked for the replaced version, and would have had to read
	// and verify it again. Remember has cached the new one.
	s.opened.v.Store(&v)
}

// OpenLive returns the content of the live row, or the zero value if row is nil. The content may be
// unverified, so that an apply from the saved rows still works after a key is lost or the
// version is damaged.
func (s *Versions) OpenLive(ctx context.Context, row *model.SnapshotRow) (Version, error) {
	if row == nil {
		return Version{}, nil
	}
	return s.openInto(ctx, &s.opened, *row, s.state.sealedLive)
}

// OpenVersion returns an authenticated version, or a *TargetError if it is unknown, pruned or
// unverified. The caller must hold a build slot.
func (s *Versions) OpenVersion(ctx context.Context, version uint64) (Version, error) {
	return s.openVersion(ctx, version, s.state.sealedLive)
}

// OpenRecent is like OpenVersion for a version that has just been replaced. That publication has
// checked its stored chunks, so a payload that is still in memory is not read again.
func (s *Versions) OpenRecent(ctx context.Context, version uint64) (Version, error) {
	return s.openVersion(ctx, version, s.state.sealedRecent)
}

// payloadSource returns the signed payload of a version.
type payloadSource func(context.Context, *model.SnapshotRow) (seal.Sealed, error)

func (s *Versions) openVersion(ctx context.Context, version uint64, source payloadSource) (Version, error) {
	row, err := s.store.SnapshotByVersion(ctx, version)
	switch {
	case errors.Is(err, model.ErrNotFound):
		return Version{}, &model.TargetError{Code: model.CodeVersionUnknown, Version: version}
	case err != nil:
		return Version{}, fmt.Errorf("reading version %d: %w", version, err)
	case !row.PrunedAt.IsZero():
		return Version{}, &model.TargetError{Code: model.CodeVersionPruned, Version: version}
	}
	v, err := s.openInto(ctx, &s.state.earlier, row, source)
	if err == nil && v.Unverified != nil {
		return Version{}, v.Unverified
	}
	return v, err
}

func (s *Versions) openInto(ctx context.Context, cache *openedSnapshot, row model.SnapshotRow, source payloadSource) (v Version, err error) {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	v, ok := s.opened.get(row)
	if !ok {
		v, ok = s.state.earlier.get(row)
	}
	if !ok {
		if v, err = s.readVersion(ctx, row, source); err != nil {
			return Version{}, fmt.Errorf("opening stored version %d: %w", row.Version, err)
		}
	}
	cache.v.Store(&v)
	return v, nil
}

func (s *Versions) readVersion(ctx context.Context, row model.SnapshotRow, source payloadSource) (v Version, err error) {
	v.Row = row
	v.Sealed, err = source(ctx, &row)
	if errors.Is(err, model.ErrNotFound) {
		return v, &model.TargetError{Code: model.CodeVersionPruned, Version: row.Version}
	}
	if damage, ok := errors.AsType[*archive.DamageError](err); ok {
		return unreadable(row, damage)
	}
	if err != nil {
		return v, err
	}
	var prev *snapshot.Snapshot
	if live := s.opened.v.Load(); live != nil {
		prev = live.Snap
	}
	keys, err := s.keys.keysFor(ctx, v.Sealed)
	if errors.Is(err, errKeyUnknown) {
		v.Unverified = &model.TargetError{Code: model.CodeVersionUnverified, Version: row.Version, Key: v.Sealed.KeyID}
		v.Snap, err = seal.ReadUnverified(v.Sealed, prev)
		return v, err
	}
	if err != nil {
		return v, err
	}
	c, err := s.opener().OpenCandidate(v.Sealed, keys, prev)
	if err != nil {
		v.Unverified = &archive.DamageError{Version: row.Version, Live: !row.ActivatedAt.IsZero(), Cause: err.Error()}
		if v.Snap, err = seal.ReadUnverified(v.Sealed, prev); err != nil {
			return unreadable(row, v.Unverified)
		}
		return v, nil
	}
	if v.Snap = c.Snapshot(); !row.ActivatedAt.IsZero() {
		s.verified.Store(c)
	}
	return v, nil
}

// Verify verifies an artefact with the keys that nodes trust, so that an artefact they would reject
// is never stored.
func (s *Versions) Verify(a seal.Artefact, built *snapshot.Snapshot) (*snapshot.Snapshot, error) {
	v, err := s.opener().Open(a, s.keys.Trusted, built)
	if err := s.keys.Refused(err); err != nil {
		return nil, err
	}
	if got := v.Snapshot().ContentHash(); got != built.ContentHash() {
		return nil, fmt.Errorf("signed snapshot has content hash %s, expected %s", got, built.ContentHash())
	}
	s.verified.Store(v.Candidate())
	return v.Snapshot(), nil
}

// unreadable returns a stand-in without zones for a version whose content cannot be read.
func unreadable(row model.SnapshotRow, damage error) (Version, error) {
	empty, _, err := snapshot.Build(snapshot.Input{}, MetaOf(&row))
	return Version{Row: row, Snap: empty, Unverified: damage, Unreadable: true}, err
}

// MetaOf returns the metadata of the snapshot that row describes.
func MetaOf(row *model.SnapshotRow) snapshot.Meta {
	return snapshot.Meta{
		Version: row.Version, ParentVersion: row.ParentVersion, CreatedAt: row.CreatedAt, CreatedBy: row.CreatedBy, Message: row.Message,
	}
}

// VerifyCandidate verifies a candidate with the keys that nodes trust, so that a candidate they
// would reject is never proposed.
func (s *Versions) VerifyCandidate(sealed seal.Sealed, built *snapshot.Snapshot) error {
	c, err := s.opener().OpenCandidate(sealed, s.keys.Trusted, built)
	if err := s.keys.Refused(err); err != nil {
		return err
	}
	if got := c.Snapshot().ContentHash(); got != built.ContentHash() {
		return fmt.Errorf("signed snapshot has content hash %s, expected %s", got, built.ContentHash())
	}
	s.verified.Store(c)
	return nil
}

// VerifyStored verifies what the store holds for the live row with the keys that nodes trust, and
// returns the reason for a failure, or "". It decodes only the zones that differ from those in memory.
func (s *Versions) VerifyStored(ctx context.Context, row model.SnapshotRow) (refused string, err error) {
	sealed, err := s.store.Sealed(ctx, row.Version)
	if err != nil {
		return "", err
	}
	known, _ := s.OpenLive(ctx, &row) // without it, every zone is decoded
	if _, err := s.opener().OpenCandidate(sealed, s.keys.Trusted, known.Snap); err != nil {
		return err.Error(), nil
	}
	return "", nil
}

func (s *Versions) opener() seal.Opener {
	return seal.Opener{Base: s.verified.Load()}
}

package build

import (
	"context"
	"errors"
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/protocol/archive"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// rebuildLive replaces an unreadable live version with the saved zones, if they have its content.
func (s *Builder) rebuildLive(ctx context.Context, r *Saved, v live.Version) (live.Version, error) {
	snap, _, err := snapshot.Build(snapshot.Input{Zones: r.Zones, Now: s.clock.Now(), AllowedOrigins: s.allowedOrigins}, live.MetaOf(r.Live))
	if err != nil || snap.ContentHash() != r.Live.ContentHash {
		return v, nil
	}
	v.Snap, v.Unreadable = snap, false
	sealed, err := s.versions.Seal(snap)
	if err != nil {
		return v, err
	}
	// The signed activation proves whether these are the published bytes.
	a := seal.Artefact{Sealed: sealed, Activation: r.Live.Activation}
	if _, err := seal.Open(a, s.keys.Own, snap); err == nil {
		s.state.KeepLost(ctx, &a)
		if damage, ok := errors.AsType[*archive.DamageError](v.Unverified); ok {
			s.archive.Note(damage)
		}
		v.Sealed, v.Unverified = sealed, nil
	}
	return v, nil
}

// SetLive records the content of the live version in r.
func (r *Saved) SetLive(live live.Version) {
	r.Old, r.Sealed, r.Unverified, r.unreadable = live.Snap, live.Sealed, live.Unverified, live.Unreadable
	r.damage, _ = errors.AsType[*archive.DamageError](live.Unverified)
	if live.Unreadable {
		r.Unknown = "the live version is damaged, and no node has sent it back"
	}
}

// checkStored makes a damaged live version count as a change, so that an apply without edits
// repairs it. An apply with edits checks the chunks as it stores them.
func (s *Builder) checkStored(ctx context.Context, pre *Preview) error {
	damage := pre.damage
	if damage == nil && pre.Live != nil && pre.Plan.Changes == 0 {
		stored, err := s.store.Sealed(ctx, pre.Live.Version)
		if damage, _ = errors.AsType[*archive.DamageError](err); damage == nil && err != nil {
			return fmt.Errorf("checking live version %d: %w", pre.Live.Version, err)
		}
		if err == nil && pre.Sealed.Signature != "" && stored.Signature != pre.Sealed.Signature {
			damage = &archive.DamageError{Version: pre.Live.Version, Live: true, Cause: "its signature has changed"}
		}
	}
	if pre.Repairs = damage != nil; pre.Repairs {
		pre.Plan.Changes++
		pre.Plan.Warnings = append(pre.Plan.Warnings, snapshot.Problem{Code: archive.CodeDamaged, Message: fmt.Sprintf(
			"Live version %d is damaged in the database: %s. This apply publishes an intact version.", damage.Version, damage.Cause)})
	}
	return nil
}

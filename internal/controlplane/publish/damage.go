package publish

import (
	"context"
	"errors"
	"fmt"

	"github.com/guardyn-edge/guardyn/internal/controlplane/live"
	"github.com/guardyn-edge/guardyn/internal/protocol/archive"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// rebuildLive replaces an unreadable live version with the saved zones, if they have its content.
func (s *Builder) rebuildLive(ctx context.Context, r *savedRows, v live.Version) (live.Version, error) {
	snap, _, err := snapshot.Build(snapshot.Input{Zones: r.zones, Now: s.clock.Now(), AllowedOrigins: s.allowedOrigins}, live.MetaOf(r.live))
	if err != nil || snap.ContentHash() != r.live.ContentHash {
		return v, nil
	}
	v.Snap, v.Unreadable = snap, false
	sealed, err := s.versions.Seal(snap)
	if err != nil {
		return v, err
	}
	// The signed activation proves whether these are the published bytes.
	a := seal.Artefact{Sealed: sealed, Activation: r.live.Activation}
	if _, err := seal.Open(a, s.keys.Own, snap); err == nil {
		s.state.KeepLost(ctx, &a)
		if damage, ok := errors.AsType[*archive.DamageError](v.Unverified); ok && s.archive != nil {
			s.archive.Note(damage)
		}
		v.Sealed, v.Unverified = sealed, nil
	}
	return v, nil
}

// setLive records the content of the live version in r.
func (r *savedRows) setLive(live live.Version) {
	r.old, r.sealed, r.unverified, r.unreadable = live.Snap, live.Sealed, live.Unverified, live.Unreadable
	r.damage, _ = errors.AsType[*archive.DamageError](live.Unverified)
	if live.Unreadable {
		r.unknown = "the live version is damaged, and no node has sent it back"
	}
}

// checkStored makes a damaged live version count as a change, so that an apply without edits
// repairs it. An apply with edits checks the chunks as it stores them.
func (s *Builder) checkStored(ctx context.Context, pre *preview) error {
	damage := pre.damage
	if damage == nil && pre.live != nil && pre.plan.Changes == 0 {
		stored, err := s.store.Sealed(ctx, pre.live.Version)
		if damage, _ = errors.AsType[*archive.DamageError](err); damage == nil && err != nil {
			return fmt.Errorf("checking live version %d: %w", pre.live.Version, err)
		}
		if err == nil && pre.sealed.Signature != "" && stored.Signature != pre.sealed.Signature {
			damage = &archive.DamageError{Version: pre.live.Version, Live: true, Cause: "its signature has changed"}
		}
	}
	if pre.repairs = damage != nil; pre.repairs {
		pre.plan.Changes++
		pre.plan.Warnings = append(pre.plan.Warnings, snapshot.Problem{Code: archive.CodeDamaged, Message: fmt.Sprintf(
			"Live version %d is damaged in the database: %s. This apply publishes an intact version.", damage.Version, damage.Cause)})
	}
	return nil
}

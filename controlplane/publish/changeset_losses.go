package publish

import (
	"context"
	"encoding/json/v2"
	"errors"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// This file handles the effects that follow from the request of a change, and not from its content. An undo
// may restore an older certificate, for example, but a hook must not upload one. They are checked on
// submission, so that such a hook fails at once even in a freeze.

// UploadLosses returns the effects of the certificates that operations upload to a zone.
func (s *Changes) UploadLosses(ctx context.Context, z model.ZoneRow, ops []change.Op) (losses []evidence.ImpactEffect, _ error) {
	uploads, err := change.UploadsIn(ops)
	if err != nil || len(uploads) == 0 {
		return nil, err
	}
	live, err := s.liveZone(ctx, z.ID)
	if err != nil || live == nil {
		return nil, err
	}
	issuedUntil, err := s.certificates.IssuedUntil(ctx, z.Workspace, z.ID)
	if err != nil {
		return nil, err
	}

	for _, u := range uploads {
		old := live.TLSHosts.At(u.Host)
		if u.KeepManaged && !old.Managed { // the upload would also replace a draft that makes the host managed
			old.Managed, err = s.isSavedAsManaged(ctx, z, u.Host)
		}
		if err != nil {
			return nil, err
		}
		isIssued := !issuedUntil[u.Host.String()].IsZero()
		if loss, found := change.UploadLoss(live.Name, old, u, isIssued); found {
			losses = append(losses, loss)
		}
	}
	return losses, nil
}

func (s *Changes) isSavedAsManaged(ctx context.Context, z model.ZoneRow, host zone.Name) (bool, error) {
	value, _, err := s.zones.SavedValue(ctx, z, kinds.TLSHost.Kind, host.String())
	if errors.Is(err, model.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	var saved zone.TLSHost
	err = json.Unmarshal([]byte(value.Body), &saved)
	return saved.Managed, err
}

// liveZone returns nil for a zone that is not published.
func (s *Changes) liveZone(ctx context.Context, id zone.ID) (*zone.Zone, error) {
	_, row, err := s.state.ReadLive(ctx)
	if err != nil {
		return nil, err
	}
	current, err := s.queue.merger.versions.OpenLive(ctx, row)
	return model.ZoneIn(current.Snap, id), err
}

// addLosses adds effects to the result of a dry run.
func (res *ChangeResult) addLosses(losses []evidence.ImpactEffect) {
	if len(losses) == 0 || res.Impact == nil {
		return
	}
	res.Impact.Effects = slices.Concat(losses, res.Impact.Effects)
	res.Impact.Harmful = true
	rollout.MarkHarm(res.Plan, res.Impact.Effects)
}

// checkLosses refuses c unless it has consent to the losses. The refusal also lists the effects of its
// replay, so that the author need not consent twice.
func (s *Changes) checkLosses(ctx context.Context, p model.Principal, c *change.Change, losses []evidence.ImpactEffect) error {
	hasBlanketConsent := !c.Safe
	if hasBlanketConsent || len(rollout.Unaccepted(losses, c.Accept)) == 0 {
		return nil
	}
	res, err := s.dryRun(ctx, p, c, false)
	if err != nil {
		return err
	}
	if res.Impact != nil {
		losses = slices.Concat(losses, res.Impact.Effects)
	}
	return harmReason(change.CodeConsent, rollout.Unaccepted(losses, c.Accept))
}

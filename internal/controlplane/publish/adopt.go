package publish

import (
	"cmp"
	"context"
	"fmt"

	"github.com/guardyn-edge/guardyn/internal/controlplane/build"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// adopt publishes the lost version that nodes serve as a new version. The same transaction loads
// the zones in which it differs from the database's live version into the saved rows.
func (s *Recovery) adopt(ctx context.Context, p model.Principal, r RecoverRequest) (res RecoverResult, err error) {
	done, err := s.builder.BuildSlot(ctx)
	if err != nil {
		return res, err
	}
	defer done()
	saved, err := s.builder.ReadSaved(ctx)
	switch {
	case err != nil:
		return res, err
	case saved.Unknown != "":
		return res, model.Malformed("", "", "served_unknown", "cannot adopt yet: %s", saved.Unknown)
	case saved.Lost == nil:
		return res, model.Malformed("", "", "nothing_to_adopt", "no node is known to serve other content than the database's live version; "+
			"if publishing is blocked, run gdn recover --bump-epoch")
	}
	edits, err := s.restorer.Adopt(ctx, p, saved)
	if err != nil {
		return res, err
	}
	res = RecoverResult{EpochBefore: saved.Platform.Epoch, Epoch: saved.Platform.Epoch}
	if saved.Platform.Ahead != nil {
		res, err = s.recoverEpoch(ctx, p, r)
		if err != nil {
			return res, err
		}
		saved.Platform.Epoch = res.Epoch
		saved.Platform.Ahead = nil
	}
	// Nodes already serve this content, so there is nothing to vote on or to try.
	method, err := s.settings.Resolve(ctx, &rollout.RolloutRequest{Mode: rollout.RolloutDirect})
	if err != nil {
		return res, err
	}
	method.Unmet = nil
	lost := saved.Lost.Snapshot
	d := &draft{
		Preview: build.Preview{Saved: saved, Snap: lost, Plan: snapshot.Diff(lost, lost)}, method: method, adoption: true,
		author: p, message: cmp.Or(r.Message, fmt.Sprintf("adopt the lost version %d", edits.Version)),
		record: model.ZoneRecord{Edits: edits.Changes}, detail: map[string]any{"adopted_version": edits.Version},
	}
	// Like a rollback, an adoption is not replayed.
	if err := s.pipeline.check(ctx, d, terms{rules: adoptionRules, kind: change.KindRollback}); err != nil {
		return res, err
	}
	_, err = s.pipeline.publish(ctx, d, func(pub publication) (*model.Replay, error) {
		res.Version = pub.version
		return nil, nil
	})
	if err != nil {
		return res, err
	}
	edits.Saved = len(edits.Changes) > 0
	res.Adopted = &edits.Restored
	return res, nil
}

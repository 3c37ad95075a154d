package publish

import (
	"cmp"
	"context"
	"fmt"

	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// adopt publishes the lost version that nodes serve as a new version. The same transaction loads
// the zones in which it differs from the database's live version into the saved rows.
func (s *Recovery) adopt(ctx context.Context, p model.Principal, r RecoverRequest) (res RecoverResult, err error) {
	done, err := s.builder.buildSlot(ctx)
	if err != nil {
		return res, err
	}
	defer done()
	saved, err := s.builder.readSaved(ctx)
	switch {
	case err != nil:
		return res, err
	case saved.unknown != "":
		return res, model.Malformed("", "", "served_unknown", "cannot adopt yet: %s", saved.unknown)
	case saved.lost == nil:
		return res, model.Malformed("", "", "nothing_to_adopt", "no node is known to serve other content than the database's live version; "+
			"if publishing is blocked, run gdn recover --bump-epoch")
	}
	edits, err := s.restorer.adopt(ctx, p, saved)
	if err != nil {
		return res, err
	}
	res = RecoverResult{EpochBefore: saved.platform.Epoch, Epoch: saved.platform.Epoch}
	if saved.platform.Ahead != nil {
		res, err = s.recoverEpoch(ctx, p, r)
		if err != nil {
			return res, err
		}
		saved.platform.Epoch = res.Epoch
		saved.platform.Ahead = nil
	}
	// Nodes already serve this content, so there is nothing to vote on or to try.
	method, err := s.settings.resolve(ctx, &RolloutRequest{Mode: RolloutDirect})
	if err != nil {
		return res, err
	}
	method.unmet = nil
	lost := saved.lost.Snapshot
	d := &draft{
		preview: preview{savedRows: saved, snap: lost, plan: snapshot.Diff(lost, lost)}, method: method, adoption: true,
		author: p, message: cmp.Or(r.Message, fmt.Sprintf("adopt the lost version %d", edits.Version)),
		record: model.ZoneRecord{Edits: edits.changes}, detail: map[string]any{"adopted_version": edits.Version},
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
	edits.Saved = len(edits.changes) > 0
	res.Adopted = &edits.Restored
	return res, nil
}

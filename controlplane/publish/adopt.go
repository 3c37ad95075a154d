package publish

import (
	"cmp"
	"context"
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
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
			"try again once gdn node list shows the version of every node. A version that was signed after a key rotation needs a backup "+
			"with that key. If publishing is blocked and you give up what the nodes serve, run gdn recover --bump-epoch")
	}
	edits, err := s.restorer.Adopt(ctx, p, saved)
	if err != nil {
		return res, err
	}
	if overtaken(saved) && !r.AcceptDisruption {
		return res, errOvertaken(saved)
	}
	if saved.Live != nil && saved.Live.CreatedAt.After(saved.Lost.Activation.IssuedAt) {
		edits.Notes = append(edits.Notes, fmt.Sprintf("this replaces version %d, which was published after the lost one; "+
			"repeat the changes that you made since the restore", saved.Live.Version))
	}
	res = RecoverResult{EpochBefore: saved.Platform.Epoch, Epoch: saved.Platform.Epoch}
	if r.DryRun {
		res.Ahead = saved.Platform.Ahead
		res.Adopted = &edits.Restored
		return res, nil
	}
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
	if err := s.pipeline.check(ctx, d, terms{rules: adoptionRules, kind: change.KindRollback, source: stated}); err != nil {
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

// overtaken reports whether the database has published past the lost version, which may then be very old.
func overtaken(saved *build.Saved) bool {
	lost := saved.Lost.Activation
	if saved.Live == nil {
		return false
	}
	return live.Newer(saved.Live.Epoch, saved.Platform.Generation, lost.Epoch, lost.Generation)
}

func errOvertaken(saved *build.Saved) error {
	differing := snapshot.Diff(saved.Old, saved.Lost.Snapshot).Zones
	zones := plural.Count(len(differing), "zone")
	if len(differing) == 1 {
		zones = differing[0].Name.String()
	}
	return model.Malformed("", "", "version_overtaken", "the live version %d was published after the lost version %d, so adopting that "+
		"can undo later changes of %s; gdn plan shows how they differ. Add --accept-disruption and then repeat the later changes, "+
		"or run gdn recover --bump-epoch and repeat the lost ones", saved.Live.Version, saved.Lost.Activation.Version, zones)
}

package publish

import (
	"context"
	"fmt"

	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// actionAdopt is the audit log action for loading a lost version into the saved rows.
const actionAdopt = "zone.adopt"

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
	snap := saved.lost.Snapshot
	t := &target{
		preview: preview{savedRows: saved, snap: snap, plan: snapshot.Diff(snap, snap)},
		row:     model.SnapshotRow{Version: saved.lost.Activation.Version},
	}
	edits := &restoration{Restorer: s.restorer, action: actionAdopt, Restored: Restored{Version: t.row.Version}}
	if err := edits.loadAll(ctx, p, t, func(z *zone.Zone) string { return edits.adoptiveOwner(p, t, z) }); err != nil {
		return res, err
	}
	edits.noteRemovedChildren(t)
	res = RecoverResult{EpochBefore: saved.platform.Epoch, Epoch: saved.platform.Epoch}
	if saved.platform.Ahead != nil {
		if res, err = s.recoverEpoch(ctx, p, r); err != nil {
			return res, err
		}
		saved.platform.Epoch, saved.platform.Ahead = res.Epoch, nil
	}
	// Nodes already serve this content, so there is nothing to vote on or to try.
	h, err := s.settings.resolve(ctx, &RolloutRequest{Mode: RolloutDirect})
	if err == nil {
		err = s.keys.CheckTrusted()
	}
	if err != nil {
		return res, err
	}
	h.unmet = nil
	message := r.Message
	if message == "" {
		message = fmt.Sprintf("adopt the lost version %d", t.row.Version)
	}
	c, err := s.publisher.sign(ctx, p, t.preview, ApplyRequest{Message: message})
	if err != nil {
		return res, err
	}
	c.zones.Edits, c.detail["adopted_version"] = edits.changes, t.row.Version
	pub, err := s.publisher.activate(p, h, c, saved.live)
	if err == nil {
		err = model.ClashToProblem(s.publisher.commit(ctx, c, pub))
	}
	if err != nil {
		return res, err
	}
	edits.Saved = len(edits.changes) > 0
	res.Adopted, res.Version = &edits.Restored, c.sealed.Version
	return res, nil
}

// adoptiveOwner chooses the workspace for a zone whose creation was lost. Snapshots do not record
// workspaces, but only its parent's workspace can create a zone that is not delegated.
func (r *restoration) adoptiveOwner(p model.Principal, t *target, z *zone.Zone) string {
	if parent := t.parentOf(z.Name); parent.Zone != nil {
		if served := t.snap.Zone(parent.Zone.ID); served != nil && !delegates(served, z.Name) {
			return parent.Workspace
		}
	}
	r.Notes = append(r.Notes, fmt.Sprintf("the database has lost which workspace created %s, so it is now in %s", z.Name, p.WorkspaceName))
	return p.Workspace
}

// noteRemovedChildren warns of removals that may have been withdrawals of consent, which snapshots
// do not record.
func (r *restoration) noteRemovedChildren(t *target) {
	for _, z := range t.snap.Delta(t.old).Removed {
		if parent := t.parentOf(z.Name); parent.Zone != nil && parent.Workspace != t.find(z.ID).Workspace {
			r.Notes = append(r.Notes, fmt.Sprintf("%s is deleted, but may have consent again; if it was withdrawn, run gdn zone consent rm %s", z.Name, z.Name))
		}
	}
}

func delegates(parent *zone.Zone, child zone.Name) bool {
	for _, r := range parent.Records {
		if r.Type == zone.TypeNS && r.Name != parent.Name && child.Under(r.Name) {
			return true
		}
	}
	return false
}

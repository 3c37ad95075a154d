package publish

import (
	"context"
	"fmt"

	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// actionAdopt is the audit log action for loading a lost version into the saved rows.
const actionAdopt = "zone.adopt"

// adopt returns the changes that load a lost version into the saved rows of the zones in which it
// differs from the database's live version.
func (s *Restorer) adopt(ctx context.Context, p model.Principal, saved *savedRows) (*restoration, error) {
	version := saved.lost.Activation.Version
	r := &restoration{Restorer: s, action: actionAdopt, Restored: Restored{Version: version}}
	versionOf := func(zone.ID) uint64 { return version }
	newOwner := func(z *zone.Zone) string { return r.adoptiveOwner(p, saved, z) }
	if err := r.loadAll(ctx, p, saved.old, saved.lost.Snapshot, versionOf, newOwner); err != nil {
		return nil, err
	}
	r.noteRemovedChildren(saved)
	return r, nil
}

// adoptiveOwner chooses the workspace for a zone whose creation was lost. Snapshots do not record
// workspaces, but only its parent's workspace can create a zone that is not delegated.
func (r *restoration) adoptiveOwner(p model.Principal, saved *savedRows, z *zone.Zone) string {
	if parent := saved.parentOf(z.Name); parent.Zone != nil {
		if served := saved.lost.Snapshot.Zone(parent.Zone.ID); served != nil && !delegates(served, z.Name) {
			return parent.Workspace
		}
	}
	r.Notes = append(r.Notes, fmt.Sprintf("the database has lost which workspace created %s, so it is now in %s", z.Name, p.WorkspaceName))
	return p.Workspace
}

// noteRemovedChildren warns of removals that may have been withdrawals of consent, which snapshots
// do not record.
func (r *restoration) noteRemovedChildren(saved *savedRows) {
	for _, z := range saved.lost.Snapshot.Delta(saved.old).Removed {
		if parent := saved.parentOf(z.Name); parent.Zone != nil && parent.Workspace != saved.find(z.ID).Workspace {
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

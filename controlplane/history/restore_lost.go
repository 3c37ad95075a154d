package history

import (
	"context"
	"fmt"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/zone"
)

// actionAdopt is the audit log action for loading a lost version into the saved rows.
const actionAdopt = "zone.adopt"

// Adopt returns the changes that load a lost version into the saved rows of the zones in which it
// differs from the database's live version.
func (s *Restorer) Adopt(ctx context.Context, p model.Principal, saved *build.Saved) (*Restoration, error) {
	version := saved.Lost.Activation.Version
	r := &Restoration{Restorer: s, action: actionAdopt, Restored: Restored{Version: version}, adopting: saved}
	versionOf := func(zone.ID) uint64 { return version }
	newOwner := func(z *zone.Zone) string { return r.adoptiveOwner(p, saved, z) }
	if err := r.loadAll(ctx, p, saved.Old, saved.Lost.Snapshot, versionOf, newOwner); err != nil {
		return nil, err
	}
	r.noteRemovedChildren(saved)
	return r, nil
}

// noteReplacedDrafts names the saved items of a zone that neither the live nor the lost version has in
// that form. rows is nil if the zone is not saved.
func (r *Restoration) noteReplacedDrafts(name string, id zone.ID, rows *gitops.Zone) error {
	live := model.ZoneIn(r.adopting.Old, id)
	if rows == nil {
		if live != nil {
			r.Notes = append(r.Notes, "this replaces the unpublished deletion of "+name)
		}
		return nil
	}
	saved, err := rows.Config()
	if err != nil {
		return err
	}
	drafts, err := change.Between(live, saved.Served())
	if err != nil {
		return err
	}
	edits, err := change.Between(saved.Served(), r.adopting.Lost.Snapshot.Zone(id))
	if err != nil {
		return err
	}
	isEdited := map[change.Item]bool{}
	for _, e := range edits {
		isEdited[e.Item] = true
	}
	var replaced []string
	for _, draft := range drafts {
		if isEdited[draft.Item] {
			replaced = append(replaced, draft.Item.String())
		}
	}
	if replaced != nil {
		r.Notes = append(r.Notes, fmt.Sprintf("this replaces the drafts of %s: %s", name, strings.Join(replaced, ", ")))
	}
	return nil
}

// adoptiveOwner chooses the workspace for a zone whose creation was lost. Snapshots do not record
// workspaces, but only its parent's workspace can create a zone that is not delegated.
func (r *Restoration) adoptiveOwner(p model.Principal, saved *build.Saved, z *zone.Zone) string {
	if parent := saved.ParentOf(z.Name); parent.Zone != nil {
		if served := saved.Lost.Snapshot.Zone(parent.Zone.ID); served != nil && !delegates(served, z.Name) {
			return parent.Workspace
		}
	}
	r.Notes = append(r.Notes, fmt.Sprintf("the database has lost which workspace created %s, so it is now in %s", z.Name, p.WorkspaceName))
	return p.Workspace
}

// noteRemovedChildren warns of removals that may have been withdrawals of consent, which snapshots
// do not record.
func (r *Restoration) noteRemovedChildren(saved *build.Saved) {
	for _, z := range saved.Lost.Snapshot.Delta(saved.Old).Removed {
		if parent := saved.ParentOf(z.Name); parent.Zone != nil && parent.Workspace != saved.Find(z.ID).Workspace {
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

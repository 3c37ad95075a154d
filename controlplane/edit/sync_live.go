package edit

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// maxSyncEdits limits a sync that is published as one change. Nothing else can be published while its
// edits are saved.
const maxSyncEdits = 10_000

// Published describes the live zones of one workspace.
type Published struct {
	Version uint64 // 0 if nothing is published
	// Zone returns a live zone with its descriptions and disabled entries, or nil.
	Zone func(zone.ID) *zone.Zone
	// Deleted holds the live zones whose deletion is saved.
	Deleted []model.ZoneRow
}

// LiveSync holds what makes the live zones match a set of files.
type LiveSync struct {
	gitops.Plan
	// Targets holds the zones that have a file or are removed, even if they need no edit.
	Targets []SyncTarget
	// RefusedOrigins holds a problem for each new origin of a site that nodes must not contact.
	RefusedOrigins []model.Problem
	// Synced holds the new values of the zones' sync bases.
	Synced map[zone.ID][]model.ObjectRow

	creations []model.ZoneChange
}

// SyncTarget is one zone of a LiveSync.
type SyncTarget struct {
	Ref     change.ZoneRef
	Live    *zone.Zone          // nil if it is not published
	File    *gitops.Zone        // nil if it is removed
	Content *change.ZoneContent // nil if it matches its file
}

// CompareLive is like the dry run of Sync, but compares the files with the live zones. It ignores drafts.
func (y *Syncer) CompareLive(ctx context.Context, p model.Principal, wanted []*gitops.Zone, o gitops.Options, published Published) (*LiveSync, error) {
	run, err := y.begin(ctx, p, o)
	if err != nil {
		return nil, err
	}
	for _, row := range published.Deleted {
		hasFile := slices.ContainsFunc(wanted, func(file *gitops.Zone) bool { return file.Name == row.Name })
		if hasFile {
			return nil, errSavedDeletion(row.Name)
		}
		run.rows[row.Name.String()] = row
	}
	live := &liveRun{syncRun: run, published: published}
	if err := run.compareAll(ctx, wanted, live.compare); err != nil {
		return nil, err
	}
	live.result.Plan = run.plan
	live.result.Synced = run.synced
	live.result.RefusedOrigins = run.refusedOrigins()
	return &live.result, nil
}

func errSavedDeletion(name zone.Name) error {
	why := change.Because(change.CodeDraft, "zone %s has a saved deletion that is unpublished", name)
	return change.WithWays(why, remedy.Discarding(name.String()))
}

// liveRun accumulates the result of CompareLive.
type liveRun struct {
	*syncRun
	published    Published
	result       LiveSync
	edits, bytes int
}

// compare adds one zone to the result. row is zero for a new zone, and want is nil for a removed one.
func (r *liveRun) compare(ctx context.Context, row model.ZoneRow, want *gitops.Zone) (err error) {
	live := r.published.Zone(row.ID)
	var have *gitops.Zone
	switch {
	case live != nil:
		have, err = gitops.FromConfig(live)
		if err != nil {
			return err
		}
		have.ID = row.ID
	case want == nil:
		return nil // the whole zone is a draft
	}
	base, err := r.baseOf(ctx, row, have, want)
	if err != nil {
		return err
	}
	if err := r.completeFile(ctx, base, row, have, want); err != nil {
		return err
	}
	target := SyncTarget{Ref: change.ZoneRef{ID: row.ID, Name: row.Name, Workspace: r.p.Workspace}, Live: live, File: want}
	diff := gitops.Compare(have, want)
	if err := r.compareBase(base, row, live, have, want, diff); err != nil {
		return err
	}
	if diff != nil {
		if err := r.count(diff); err != nil {
			return err
		}
		rows, err := r.add(ctx, row, nil, have, want, diff)
		if err != nil {
			return err
		}
		if row.ID == "" {
			target.Ref.ID, target.Ref.Name = rows.Zone.ID, want.Name
			r.result.creations = append(r.result.creations, rows)
		}
		target.Content, err = contentOf(live, have, want)
		if err != nil {
			return err
		}
	}
	r.result.Targets = append(r.result.Targets, target)
	return nil
}

// count enforces the limits on the size of the change.
func (r *liveRun) count(diff *gitops.Diff) error {
	r.edits += len(diff.Edits)
	if diff.Sign == gitops.Remove {
		r.edits += diff.Records
	}
	for _, put := range diff.Puts {
		r.bytes += len(put.After)
	}
	if r.edits <= maxSyncEdits && r.bytes <= change.MaxBatchBytes {
		return nil
	}
	return model.Malformed("", "", "sync_too_large", "one change can have %d edits and %d MiB of objects; "+
		"sync fewer zones at a time, or run gdn sync without --now or --publish, and then gdn apply --safe", maxSyncEdits, change.MaxBatchBytes>>20)
}

// contentOf returns what turns a live zone into its file. have is the part that the file manages.
func contentOf(live *zone.Zone, have, want *gitops.Zone) (*change.ZoneContent, error) {
	if want == nil {
		content, err := change.ContentBetween(live, nil)
		return &content, err
	}
	var sides [2]*zone.Zone
	for i, side := range []*gitops.Zone{have, want} {
		if side == nil {
			continue
		}
		z, err := side.ConfigBeside(live)
		if err != nil {
			return nil, err
		}
		z.Records = slices.SortedFunc(slices.Values(z.Records), zone.Record.Compare)
		sides[i] = z
	}
	edits, err := change.Between(sides[0], sides[1])
	ops := change.OpsFor(edits)
	// The zone can change while the sync waits, so the queue takes the kept parts at the sync's turn.
	for i, op := range ops {
		if kept, keeps := KeepingOp(want, op.Item); keeps {
			ops[i] = kept
		}
	}
	return &change.ZoneContent{Ops: ops}, err
}

// KeepingOp returns the operation that writes an object of a file, if the sync keeps a part of it.
func KeepingOp(file *gitops.Zone, item change.Item) (_ change.Op, keeps bool) {
	k, err := kinds.Lookup(item.Kind)
	if err != nil { // it is a record set
		return change.Op{}, false
	}
	body, keeps := file.Written(gitops.ObjectKey{Kind: k, Name: item.Name})
	return change.Op{Action: change.Set, Item: item, Value: change.ObjectValue(k, body), Keep: true}, keeps
}

// CreateZones saves the new zones of a sync without content, because a change can only edit saved zones.
func (y *Syncer) CreateZones(ctx context.Context, p model.Principal, s *LiveSync) (created []model.ZoneRow, _ error) {
	if len(s.creations) == 0 {
		return nil, nil
	}
	var empty []model.ZoneChange
	for _, rows := range s.creations {
		empty = append(empty, model.ZoneChange{Zone: rows.Zone, Create: true, Audit: rows.Audit[:1]})
	}
	if err := y.save(ctx, p, empty, nil); err != nil {
		return nil, err
	}
	for _, rows := range empty {
		row, err := y.store.ZoneByID(ctx, p.Workspace, rows.Zone.ID)
		if err != nil {
			return created, err
		}
		created = append(created, row)
	}
	return created, nil
}

// DropZones undoes CreateZones. It keeps a zone that has been edited since.
func (y *Syncer) DropZones(ctx context.Context, p model.Principal, created []model.ZoneRow) error {
	for _, row := range slices.Backward(created) {
		deletion := model.ZoneChange{Zone: row, Delete: true, Audit: []model.AuditEntry{y.zones.audit.ZoneDeleteEntry(p, row)}}
		err := y.store.ChangeZones(ctx, p.Workspace, []model.ZoneChange{deletion})
		if _, edited := errors.AsType[*model.ZoneChangedError](err); err != nil && !edited {
			return fmt.Errorf("deleting the empty zone %s: %w", row.Name, err)
		}
	}
	return nil
}

package edit

import (
	"context"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// SavedZone converts the stored rows of a zone to the form in which zones are compared.
func SavedZone(row model.ZoneRow, content model.ZoneContent) (*gitops.Zone, error) {
	z := gitops.NewZone(row.Name)
	z.ID, z.Revision = row.ID, row.Revision
	z.Records = slices.Grow(z.Records, len(content.Records))
	for _, r := range content.Records {
		z.Records = append(z.Records, r.Record)
	}
	gitops.SortRecords(z.Records, z.Name)
	for _, o := range content.Objects {
		z.ObjectRevision = max(z.ObjectRevision, o.Revision)
		k, err := kinds.Lookup(string(o.Kind))
		if err == nil {
			z.Objects[gitops.ObjectKey{Kind: k, Name: o.Name}], err = k.JSON.Reencode(o.Body)
		}
		if err != nil {
			// Not wrapped: the API would report a JSON error as a fault in the request.
			return nil, fmt.Errorf("decoding stored %s %s of %s: %v", o.Kind, o.Name, z.Name, err)
		}
	}
	return z, nil
}

// Change converts a diff to rows. Its checks and audit entries are those of the individual edits.
func (s *Zones) Change(p model.Principal, row model.ZoneRow, records []model.RecordRow, want *gitops.Zone, diff *gitops.Diff) (model.ZoneChange, error) {
	return s.change(p, row, records, want, diff, false)
}

// change is like Change, but omits the record rows in a dry run. Building them validates nothing.
func (s *Zones) change(p model.Principal, row model.ZoneRow, records []model.RecordRow, want *gitops.Zone, diff *gitops.Diff, dryRun bool) (model.ZoneChange, error) {
	ch := model.ZoneChange{Zone: row}
	switch diff.Sign {
	case gitops.Remove:
		ch.Delete, ch.Audit = true, []model.AuditEntry{s.audit.ZoneDeleteEntry(p, row)}
		return ch, nil
	case gitops.Add:
		created, a, err := s.newZone(p, diff.Zone)
		if err != nil {
			return ch, err
		}
		ch = model.ZoneChange{Zone: created, Create: true, Audit: []model.AuditEntry{a}}
	}
	var n ImportResult
	if !dryRun {
		ch.Records, n = compareRecords(records, want.Records, true)
	}
	if n.Added+n.Updated+n.Removed > 0 {
		ch.Audit = append(ch.Audit, s.importEntry(p, want.Name, n, n.Removed > 0, recordChanges(records, ch.Records)))
	}
	for _, o := range diff.Puts {
		if err := o.Kind.JSON.CheckWrite(o.Before, o.After); err != nil {
			return ch, model.MalformedBy(want.Name, o.Kind.Title(o.Name), err)
		}
		ch.PutObjects = append(ch.PutObjects, model.ObjectRow{Kind: model.ObjectKind(o.Kind.ID), Name: o.Name, Body: o.After})
		ch.Audit = append(ch.Audit, s.objectEntry(p, want.Name, o.Kind, o.Name, o.Before, o.After))
	}
	for _, o := range diff.Deletes {
		ch.DeleteObjects = append(ch.DeleteObjects, model.ObjectRow{Kind: model.ObjectKind(o.Kind.ID), Name: o.Name})
		ch.Audit = append(ch.Audit, s.objectEntry(p, want.Name, o.Kind, o.Name, o.Before, nil))
	}
	return ch, nil
}

// ReuseRecordIDs gives the records that ch inserts the IDs that they had before they were changed
// or deleted, unless another record keeps that ID. saved holds the zone's records before ch.
func (s *Zones) ReuseRecordIDs(ctx context.Context, ch *model.ZoneChange, saved []model.RecordRow) error {
	if ch.Create || len(ch.Records.Insert) == 0 {
		return nil
	}
	former, err := s.index.FormerIDs(ctx, ch.Zone.ID, ch.Records.Insert)
	if err != nil {
		return err
	}
	taken := make(map[string]bool, len(saved))
	for _, r := range saved {
		taken[r.ID] = true
	}
	for _, id := range ch.Records.Delete {
		delete(taken, id)
	}
	for i, id := range former {
		if id != "" && !taken[id] {
			ch.Records.Insert[i].ID, taken[id] = id, true
		}
	}
	return nil
}

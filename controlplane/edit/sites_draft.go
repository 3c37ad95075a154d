package edit

import (
	"context"
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/site"
)

// siteDraft is a zone in which a site is being edited.
type siteDraft struct {
	row     model.ZoneRow // has only a name if the zone is new
	records []model.RecordRow
	saved   *gitops.Zone // nil if the zone is new
	zone    *zone.Zone
	next    *gitops.Zone // set by save
}

// open reads a zone and checks the precondition on one of its sites.
func (s *Sites) open(ctx context.Context, p model.Principal, row model.ZoneRow, host zone.Name, ifRevision int64) (*siteDraft, error) {
	d := &siteDraft{row: row, zone: &zone.Zone{Name: row.Name}}
	if row.ID == "" {
		names, err := s.zones.nameServers.Get(ctx)
		if err != nil {
			return nil, err
		}
		d.zone.Records = nsRecords(row.Name, names)
	} else {
		content, err := s.store.ReadZone(ctx, p.Workspace, row.ID)
		if err != nil {
			return nil, err
		}
		d.row.Revision, d.records = content.Revision, content.Records
		if d.saved, err = SavedZone(d.row, content); err != nil {
			return nil, err
		}
		if d.zone, err = d.saved.Config(); err != nil {
			return nil, err
		}
	}
	switch current, exists := site.Describe(d.zone, host); {
	case ifRevision == model.Any, ifRevision == model.Absent && !exists, exists && ifRevision == current.Revision:
		return d, nil
	case ifRevision == model.Absent:
		return nil, fmt.Errorf("site %s %w", host, model.ErrExists)
	}
	return nil, fmt.Errorf("site %s %w", host, model.ErrConflict)
}

// save stores the differences in a draft, unless the zone has changed since it was read. It also
// returns the problems that would prevent the zone from being published.
func (s *Sites) save(ctx context.Context, p model.Principal, d *siteDraft, dryRun bool) (changed bool, problems []model.Problem, _ error) {
	next, err := gitops.FromConfig(d.zone)
	if err != nil {
		return false, nil, err
	}
	d.next = next
	diff := gitops.Compare(d.saved, next)
	if diff == nil {
		return false, nil, nil
	}
	for _, o := range diff.Puts {
		if len(o.After) > o.Kind.MaxBytes {
			return false, nil, model.Malformed(d.row.Name.String(), o.Kind.Title(o.Name), "malformed",
				"%d bytes exceeds the limit of %d", len(o.After), o.Kind.MaxBytes)
		}
	}
	if err := s.zones.guard.diff(ctx, p, d.row, d.saved, next, diff); err != nil {
		return false, nil, err
	}
	change, err := s.zones.Change(p, d.row, d.records, next, diff)
	if err != nil {
		return false, nil, err
	}
	if !dryRun {
		if err := s.store.ChangeZones(ctx, p.Workspace, []model.ZoneChange{change}); err != nil {
			return false, nil, err
		}
	}
	state, err := s.Validator.StateAfter(ctx, p, change.Zone, func(z *zone.Zone) {
		id, ceilings := z.ID, z.Ceilings
		*z = *d.zone
		z.ID, z.Ceilings = id, ceilings
	})
	// A saved edit has succeeded even if, for example, the live snapshot is unreadable.
	if err != nil && dryRun {
		return false, nil, err
	}
	if state.State == model.ZoneHeld {
		problems = state.Problems
	}
	return true, problems, nil
}

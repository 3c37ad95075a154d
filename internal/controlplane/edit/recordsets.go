package edit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// Get returns the record with the given ID. It requires the viewer role.
func (s *Records) Get(ctx context.Context, p model.Principal, ref, id string) (model.RecordRow, error) {
	z, err := s.resolver.ZoneFor(ctx, p, model.RoleViewer, ref)
	if err != nil {
		return model.RecordRow{}, err
	}
	saved, _, err := s.store.ReadRecords(ctx, p.Workspace, z.ID)
	if err != nil {
		return model.RecordRow{}, err
	}
	return recordByID(saved, id)
}

func recordByID(rows []model.RecordRow, id string) (model.RecordRow, error) {
	for _, r := range rows {
		if strings.EqualFold(r.ID, id) {
			return r, nil
		}
	}
	return model.RecordRow{}, fmt.Errorf("record %q: %w", id, model.ErrNotFound)
}

// withSaved calls write with the zone's records and revision. It repeats the call for as long as
// write returns ErrConflict and the zone has a newer revision.
func (s *Records) withSaved(ctx context.Context, p model.Principal, z model.ZoneRow, write func([]model.RecordRow, int64) error) (err error) {
	for previous := model.Absent; ; {
		saved, revision, readErr := s.store.ReadRecords(ctx, p.Workspace, z.ID)
		if readErr != nil || revision == previous {
			return cmp.Or(readErr, err)
		}
		if err = write(saved, revision); !errors.Is(err, model.ErrConflict) {
			return err
		}
		previous = revision
	}
}

// RecordSet holds all the records of one name and type. A nil TTL or Proxied keeps the saved value.
type RecordSet struct {
	Name     string
	Type     string
	Contents []string
	TTL      *uint32
	Proxied  *bool
	ZeroTTL  bool // serve a TTL of 0
}

// Set atomically creates or replaces the records of one name and type, and returns them. It
// requires the editor role.
func (s *Records) Set(ctx context.Context, p model.Principal, ref string, set RecordSet) (rows []model.RecordRow, err error) {
	z, err := s.resolver.ZoneFor(ctx, p, model.RoleEditor, ref)
	if err != nil {
		return nil, err
	}
	if len(set.Contents) == 0 {
		return nil, model.Malformed(z.Name.String(), "contents", "malformed", "give at least one value; to delete records, use gdn record rm")
	}
	first, err := RecordInput{Name: set.Name, Type: set.Type, Content: set.Contents[0]}.parse(z.Name)
	if err != nil {
		return nil, err
	}
	if err := model.MayChangeRecord(p, first.Name, first.Type); err != nil {
		return nil, err
	}
	err = s.withSaved(ctx, p, z, func(saved []model.RecordRow, revision int64) error {
		saved = slices.DeleteFunc(saved, func(r model.RecordRow) bool { return r.Name != first.Name || r.Type != first.Type })
		want, err := set.records(z.Name, saved)
		if err != nil {
			return err
		}
		ch, n := compareRecords(saved, want, true)
		if rows = applyChange(ch, saved); n.Added+n.Updated+n.Removed == 0 {
			return nil
		}
		changes := model.AuditDetail(recordChanges(saved, ch))
		ch.Tell = func(a *model.AuditEntry, _ []model.RecordRow) { a.Detail = changes }
		return s.changeRecord(ctx, p, z, ch, revision, recordTitle(first), "record.set")
	})
	return rows, err
}

// records parses the set, taking omitted values from the first saved record.
func (set RecordSet) records(apex zone.Name, saved []model.RecordRow) (out []zone.Record, err error) {
	var current model.RecordRow
	if len(saved) > 0 {
		current = saved[0]
	}
	in := RecordInput{Name: set.Name, Type: set.Type, TTL: *cmp.Or(set.TTL, &current.TTL), Proxied: *cmp.Or(set.Proxied, &current.Proxied)}
	if set.ZeroTTL && set.TTL == nil {
		in.TTL = 0
	}
	in.ZeroTTL = set.ZeroTTL || set.TTL == nil && current.ZeroTTL
	for _, content := range set.Contents {
		in.Content = content
		r, err := in.parse(apex)
		if err != nil {
			return nil, err
		}
		out = append(out, r)
	}
	return out, nil
}

// applyChange returns the sorted rows that result from the change.
func applyChange(ch model.RecordChange, saved []model.RecordRow) []model.RecordRow {
	byID := map[string]model.RecordRow{}
	for _, r := range slices.Concat(saved, ch.Update, ch.Insert) {
		byID[r.ID] = r
	}
	for _, id := range ch.Delete {
		delete(byID, id)
	}
	return slices.SortedFunc(maps.Values(byID), func(a, b model.RecordRow) int { return a.Compare(b.Record) })
}

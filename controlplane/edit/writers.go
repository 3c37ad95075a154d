package edit

import (
	"context"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
	"github.com/guardyn-edge/guardyn/zone"
)

// Writers holds the saved record sets that dynamic updates wrote last, with the names of their keys.
type Writers map[change.Item]string

// Of returns the key that wrote the set of r, or "".
func (w Writers) Of(r zone.Record) string { return w[change.SetOf(r)] }

// Has reports whether a key wrote the set of r.
func (w Writers) Has(r zone.Record) bool { return w.Of(r) != "" }

// Writers returns the writers of some records of a zone. It requires the viewer role.
func (s *Records) Writers(ctx context.Context, p model.Principal, ref string, rows []model.RecordRow) (Writers, error) {
	z, err := s.resolver.ZoneFor(ctx, p, model.RoleViewer, ref)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	byName := func(a, b model.RecordRow) int { return a.Name.Compare(b.Name) }
	return s.index.Writers(ctx, z.ID, slices.MinFunc(rows, byName).Name, slices.MaxFunc(rows, byName).Name)
}

// updatedSets divides the sets that dynamic updates wrote into those that a file names and the others,
// which it leaves alone.
func (s *Zones) updatedSets(ctx context.Context, id zone.ID, file []zone.Record) (spared, named Writers, _ error) {
	spared, err := s.index.Writers(ctx, id, zone.Name{}, zone.Name{})
	named = Writers{}
	for i := 0; i < len(file) && len(spared) > 0; i++ {
		if set := change.SetOf(file[i]); spared[set] != "" {
			named[set] = spared[set]
			delete(spared, set)
		}
	}
	return spared, named, err
}

const (
	codeOverwritten = "dynamic_overwritten"
	// maxOverwritten limits the record sets of a zone that warnings name.
	maxOverwritten = 100

	fixFile   = "to keep an update, remove its records from the file"
	fixResend = "if an update is still needed, have its client send it again after publishing"
)

// Overwritten warns of each record set that a dynamic update wrote, and that would change if next became
// the zone's records. The update's client would not notice that.
func (s *Zones) Overwritten(ctx context.Context, ws string, z model.ZoneRow, next []zone.Record) ([]plan.Problem, error) {
	all, _, err := s.updatedSets(ctx, z.ID, nil)
	if err != nil {
		return nil, err
	}
	return s.overwritten(ctx, ws, z, all, next, fixResend)
}

// overwritten is like Overwritten for some of the sets.
func (s *Zones) overwritten(ctx context.Context, ws string, z model.ZoneRow, sets Writers, next []zone.Record, fix string) (warnings []plan.Problem, _ error) {
	if len(sets) == 0 {
		return nil, nil
	}
	rows, err := s.updated.UpdatedRecords(ctx, ws, z.ID, Selector{})
	if err != nil {
		return nil, err
	}
	edits, err := change.Between(sets.zoneOf(recordsOf(rows)), sets.zoneOf(next))
	warn := func(object, cause string) {
		warnings = append(warnings, plan.Problem{Zone: z.Name, Object: object, Code: codeOverwritten, Cause: cause, Message: cause + "; " + fix})
	}
	for _, e := range edits[:min(len(edits), maxOverwritten)] {
		verb := "delete"
		if e.After.Exists() {
			verb = "change"
		}
		warn(e.Item.String(), fmt.Sprintf("this would %s what a dynamic update by key %s wrote", verb, sets[e.Item]))
	}
	if more := len(edits) - maxOverwritten; more > 0 {
		warn("", "this would overwrite dynamic updates in "+plural.Count(more, "more record set"))
	}
	return warnings, err
}

// zoneOf returns a zone with those of the records that are in one of the sets.
func (w Writers) zoneOf(records []zone.Record) *zone.Zone {
	z := new(zone.Zone)
	for _, r := range records {
		if w.Has(r) {
			r.TTL = r.EffectiveTTL() // an update always states its TTL, and a file can omit the default
			z.Records = append(z.Records, r)
		}
	}
	slices.SortFunc(z.Records, zone.Record.Compare)
	return z
}

// without returns the rows that are in none of the sets. It does not modify rows.
func (w Writers) without(rows []model.RecordRow) []model.RecordRow {
	if len(w) == 0 {
		return rows
	}
	return slices.DeleteFunc(slices.Clone(rows), func(r model.RecordRow) bool { return w.Has(r.Record) })
}

// only returns the writers of the sets that the rows are in.
func (w Writers) only(rows []model.RecordRow) Writers {
	some := Writers{}
	for _, r := range rows {
		if w.Has(r.Record) {
			some[change.SetOf(r.Record)] = w.Of(r.Record)
		}
	}
	return some
}

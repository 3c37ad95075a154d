package timeline

import (
	"context"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
)

// InEffect returns up to limit entries of a zone that are live or on trial, and whose position is
// selected. It leaves out the bystanders of harm to a host and, unless withDNS is set, the changes that
// cannot affect HTTP. The entries are among the zone's last model.MaxPage, newest first, and as an operator
// sees them. Changes have their content.
func (t *Timeline) InEffect(ctx context.Context, id zone.ID, host string, limit int, withDNS bool, selects func(Position) bool) ([]*Entry, error) {
	entries, err := t.Served(ctx, id, withDNS, selects)
	// These include the undone changes, so that the blame does not pass to a bystander after the right undo.
	var served []*change.Change
	for _, e := range entries {
		served = append(served, model.Given(e.Change, publish.ChangeView{}).Change) // nil for a bare version
	}
	entries = slices.DeleteFunc(entries, func(e *Entry) bool {
		return e.Undone || (e.Change != nil && change.IsBystander(e.Change.Change, served, host))
	})
	return entries[:min(len(entries), limit)], err
}

// Served is like InEffect, but includes the entries that have been undone since.
func (t *Timeline) Served(ctx context.Context, id zone.ID, withDNS bool, selects func(Position) bool) ([]*Entry, error) {
	r := t.systemReader(id)
	name, err := t.liveName(ctx, id)
	if err != nil || name.IsZero() {
		return nil, err
	}
	l, err := merge(ctx, []readFunc{r.readChanges, r.readVersions, r.readRollbacks}, model.Page{Limit: model.MaxPage})
	if err != nil {
		return nil, err
	}
	entries := slices.DeleteFunc(l.Items, func(e *Entry) bool { return e.Version == 0 || !selects(e.Position) })
	// Of the changes that share a version, some may not affect HTTP at all.
	if err := r.store.LoadContent(ctx, changesOf(entries)); err != nil {
		return nil, err
	}
	if !withDNS {
		entries = slices.DeleteFunc(entries, editsOnlyDNS)
	}
	if err := r.finish(ctx, entries); err != nil {
		return nil, err
	}
	entries = slices.DeleteFunc(entries, func(e *Entry) bool {
		isServed := e.State == change.Published || e.State == change.OnTrial
		return !isServed
	})
	for _, e := range entries {
		e.Zone = name
	}
	return entries, nil
}

// EditsOf returns the edits that an entry of Served has made in its zone, or nil if they are unknown.
func (e *Entry) EditsOf(id zone.ID) []change.Edit {
	if e.Change == nil || e.Change.Content == nil {
		return e.traces
	}
	for i, content := range e.Change.Content.Zones {
		if e.Change.Zones[i].ID == id {
			return content.Edits
		}
	}
	return nil
}

// RefusedEffects returns the effects for which any of a zone's last model.MaxPage changes was stopped.
func (t *Timeline) RefusedEffects(ctx context.Context, id zone.ID) (effects []evidence.ImpactEffect, _ error) {
	l, err := merge(ctx, []readFunc{t.systemReader(id).readChanges}, model.Page{Limit: model.MaxPage})
	if err != nil {
		return nil, err
	}
	for _, c := range changesOf(l.Items) {
		if c.Reason != nil {
			effects = append(effects, c.Reason.Effects...)
		}
	}
	return effects, nil
}

// systemReader reads the entries of a zone as an operator sees them.
func (t *Timeline) systemReader(id zone.ID) *reader {
	return &reader{
		Timeline: t, p: model.Principal{UserID: "system", Operator: true}, query: Query{Zone: string(id), Runs: true},
		ids: []zone.ID{id}, zones: map[uint64]*zone.Zone{},
	}
}

// liveName returns the name of a live zone, or the zero value.
func (t *Timeline) liveName(ctx context.Context, id zone.ID) (none zone.Name, _ error) {
	z, err := t.LiveZone(ctx, id)
	if z == nil {
		return none, err
	}
	return z.Name, err
}

// LiveZone returns a zone of the live version, or nil.
func (t *Timeline) LiveZone(ctx context.Context, id zone.ID) (*zone.Zone, error) {
	_, row, err := t.state.ReadLive(ctx)
	if err != nil || row == nil {
		return nil, err
	}
	current, err := t.versions.OpenLive(ctx, row)
	return model.ZoneIn(current.Snap, id), err
}

// editsOnlyDNS reports whether e is a change whose edits cannot affect HTTP.
func editsOnlyDNS(e *Entry) bool {
	if e.Change == nil || e.Change.Content == nil {
		return false
	}
	return !slices.ContainsFunc(e.Change.Content.Zones, func(z change.ZoneContent) bool {
		// Without edits, the change takes the whole zone from elsewhere.
		return len(z.Edits) == 0 || slices.ContainsFunc(z.Edits, change.Edit.AffectsHTTP)
	})
}

package snapshot

import (
	"cmp"
	"iter"
	"slices"

	"github.com/guardyn-edge/guardyn/zone"
)

// Sources says where each zone of a new snapshot comes from: its saved rows, the live snapshot or
// an earlier version. The zero value takes every zone from its saved rows.
type Sources struct {
	// Saved selects the zones that come from their saved rows. A selected zone that has no rows is
	// removed. Other zones stay as they are in Input.Live. Nil selects every zone.
	Saved func(z *zone.Zone, workspace string) bool
	// Earlier overrides Saved. Each zone comes from the given snapshot, or is removed if that
	// snapshot lacks it. Only Input.Check and the checks between zones apply to it.
	Earlier map[zone.ID]*Snapshot
	// Owners holds the workspaces of the zones that have no saved rows.
	Owners map[zone.ID]string
	// HoldBroken takes invalid zones from Input.Live, as BuildHolding does.
	HoldBroken bool
}

// Composition is a validated combination of zones. It is immutable.
type Composition struct {
	zones   []builtZone // sorted by ID
	held    []HeldZone
	content content // without its hash
	live    *Snapshot
	builder *Builder
}

// builtZone is one zone of a Composition.
type builtZone struct {
	validation
	id        zone.ID
	workspace string
	saved     *zone.Zone
	live      *entry
	nesting   []Problem   // warnings about child zones
	result    *cachedZone // the validation of saved, if available
	deleted   bool        // the zone has no saved rows
	selected  bool        // by Sources.Saved
	held      bool        // entry comes from the live snapshot
}

func (b *builtZone) takeLive() { b.validation, b.held = validation{entry: b.live}, true }

// Compose takes each zone from its source and validates the combined result. It shares memory with
// in as Build does.
func (bl *Builder) Compose(in Input, src Sources) *Composition {
	c := &Composition{zones: listZones(&in, src), live: in.Live, builder: bl}
	for i := range c.zones {
		b := &c.zones[i]
		if src.Earlier[b.id] != nil {
			continue
		}
		z := b.saved
		if b.deleted {
			z = b.live.zone
		}
		if b.selected = src.Saved == nil || z == nil || src.Saved(z, b.workspace); !b.selected {
			b.takeLive()
		}
	}
	bl.validate(c.zones, &in)
	for i := range c.zones {
		b := &c.zones[i]
		if earlier := src.Earlier[b.id]; earlier != nil {
			if at, ok := earlier.content.find(b.id); ok {
				b.entry = earlier.content.zones[at]
			}
		} else if b.selected && !b.deleted {
			b.validation = b.result.validation
		}
		if in.Check != nil && b.entry != nil && !b.held {
			for _, p := range in.Check(b.entry.zone) {
				b.problem(p.Object, p.Code, "%s", p.Message)
			}
		}
	}
	if src.HoldBroken {
		c.holdBroken()
	}
	c.combine()
	// Holding a zone can cause new conflicts. Each repeat holds at least one more zone.
	for src.HoldBroken && c.holdBroken() {
		c.combine()
	}
	return c
}

func idOf(z *zone.Zone) zone.ID {
	if z == nil {
		return ""
	}
	return z.ID
}

// listZones returns every zone that is saved, live or in src.Earlier, sorted by ID.
func listZones(in *Input, src Sources) []builtZone {
	saved := in.Zones
	byID := func(a, b ZoneInput) int { return cmp.Compare(idOf(a.Zone), idOf(b.Zone)) }
	if !slices.IsSortedFunc(saved, byID) {
		saved = slices.SortedStableFunc(slices.Values(saved), byID)
	}
	var live []*entry
	if in.Live != nil {
		live = in.Live.content.zones
	}
	zones := make([]builtZone, 0, max(len(saved), len(live)))
	for len(saved) > 0 || len(live) > 0 {
		if len(saved) == 0 || len(live) > 0 && live[0].zone.ID < idOf(saved[0].Zone) {
			id := live[0].zone.ID
			zones = append(zones, builtZone{id: id, workspace: src.Owners[id], live: live[0], deleted: true})
			live = live[1:]
			continue
		}
		b := builtZone{id: idOf(saved[0].Zone), workspace: saved[0].Workspace, saved: saved[0].Zone}
		if len(live) > 0 && live[0].zone.ID == b.id {
			b.live, live = live[0], live[1:]
		}
		zones, saved = append(zones, b), saved[1:]
	}
	for id, earlier := range src.Earlier {
		at, found := slices.BinarySearchFunc(zones, id, func(b builtZone, id zone.ID) int { return cmp.Compare(b.id, id) })
		if !found && earlier != nil {
			zones = slices.Insert(zones, at, builtZone{id: id, workspace: src.Owners[id], deleted: true})
		}
	}
	return zones
}

// combine collects the zones that have content and checks them against each other.
func (c *Composition) combine() {
	present, entries := make([]*builtZone, 0, len(c.zones)), make([]*entry, 0, len(c.zones))
	for i := range c.zones {
		if b := &c.zones[i]; b.entry != nil {
			present, entries = append(present, b), append(entries, b.entry)
		}
	}
	c.content = content{zones: entries, nested: nestedZones(entries, c.live)}
	checkTogether(present, c.content.nested)
	checkAliasLoops(present)
}

// Snapshot hashes the zones and returns them as a snapshot. Any error is of type Problems.
func (c *Composition) Snapshot(meta Meta) (*Snapshot, error) {
	var problems Problems
	for i := range c.zones {
		problems = append(problems, c.zones[i].problems...)
	}
	if len(problems) > 0 {
		sortProblems(problems)
		return nil, problems
	}
	content := c.content
	content.setHash(c.builder.hashed.Load(), contentOf(c.live))
	c.builder.hashed.Store(&content)
	return &Snapshot{meta: meta.clean(), content: &content}, nil
}

// Warnings returns the warnings of the zones that come from their saved rows, sorted by zone.
func (c *Composition) Warnings() []Problem {
	warnings, check := c.aliasesAcrossWorkspaces(), c.newWorkspaceCheck()
	for i := range c.zones {
		warnings = append(warnings, check.warnings(&c.zones[i].validation, c.zones[i].workspace)...)
		warnings = append(warnings, c.zones[i].nesting...)
	}
	sortProblems(warnings)
	return warnings
}

// UsesLive reports whether any content comes from the live snapshot.
func (c *Composition) UsesLive() bool {
	return slices.ContainsFunc(c.zones, func(b builtZone) bool { return b.held && b.entry != nil })
}

// SelectedZone describes a zone that Sources.Saved selected. It must not be modified.
type SelectedZone struct {
	ID        zone.ID
	Workspace string
	Saved     *zone.Zone // nil if the zone was deleted
	Served    *zone.Zone // the served form of Saved; nil if it was deleted or is malformed
	Live      *zone.Zone // nil if the zone is not published
	Pending   bool       // the saved rows differ from the live snapshot
	Held      bool
	Warnings  []Problem
}

// Name returns the zone's name.
func (z SelectedZone) Name() zone.Name { return cmp.Or(z.Saved, z.Live).Name }

// Selected returns an iterator over the selected zones in ID order.
func (c *Composition) Selected() iter.Seq[SelectedZone] {
	return func(yield func(SelectedZone) bool) {
		check := c.newWorkspaceCheck()
		for i := range c.zones {
			b := &c.zones[i]
			if !b.selected || b.saved == nil && b.live == nil {
				continue
			}
			z := SelectedZone{ID: b.id, Workspace: b.workspace, Saved: b.saved, Pending: true, Held: b.held}
			if b.live != nil {
				z.Live = b.live.zone
			}
			if r := b.result; r != nil && r.entry != nil {
				z.Served, z.Pending = r.entry.zone, b.live == nil || !b.live.same(r.entry)
				z.Warnings = check.warnings(&r.validation, b.workspace)
			}
			if b.nesting != nil {
				z.Warnings = slices.Concat(z.Warnings, b.nesting)
			}
			if !yield(z) {
				return
			}
		}
	}
}

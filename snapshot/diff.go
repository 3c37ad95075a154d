package snapshot

import (
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// Diff returns the plan for moving from old, which may be nil, to new. The plan is empty only if
// the contents are identical. It lists added, changed and removed zones in that order, each group
// sorted by name.
//
// Zones are matched by name, so a deleted and recreated zone appears as a change, if only to its
// ID.
func Diff(old, new *Snapshot) *Plan {
	p := &Plan{ContentHash: new.content.hash}
	if old != nil {
		p.LiveVersion = old.meta.Version
	}
	before, after := map[zone.Name]*zone.Zone{}, map[zone.Name]*zone.Zone{}
	new.merge(old, func(o, n *entry) {
		if o != nil && n != nil && o.same(n) {
			return
		}
		if o != nil {
			before[o.zone.Name] = o.zone
		}
		if n != nil {
			after[n.zone.Name] = n.zone
		}
	})
	for name, n := range after {
		if o, ok := before[name]; ok {
			if c := diffZone(o, n); len(c.Lines) > 0 {
				p.Zones = append(p.Zones, c)
			}
			continue
		}
		p.Zones = append(p.Zones, ZoneChange{
			ID: n.ID, Name: name, Action: ActionAdd, Records: len(n.Records),
			Disruptive: disruptive(kindZone, "", added),
		})
	}
	for name, o := range before {
		if _, ok := after[name]; !ok {
			p.Zones = append(p.Zones, ZoneChange{
				ID: o.ID, Name: name, Action: ActionRemove, Records: len(o.Records),
				Disruptive: disruptive(kindZone, "", removed),
			})
		}
	}
	markHidden(p.Zones, old)
	markAliasTargets(p.Zones, old)
	rank := map[string]int{ActionAdd: 0, ActionChange: 1, ActionRemove: 2}
	slices.SortFunc(p.Zones, func(a, b ZoneChange) int {
		if c := rank[a.Action] - rank[b.Action]; c != 0 {
			return c
		}
		return a.Name.Compare(b.Name)
	})
	for i := range p.Zones {
		if p.Zones[i].Action == ActionChange {
			p.Changes += len(p.Zones[i].Lines)
			p.Warnings = append(p.Warnings, mailWarnings(before[p.Zones[i].Name], after[p.Zones[i].Name])...)
		} else {
			p.Changes++
		}
		p.Disruptive = p.Disruptive || p.Zones[i].Disruptive
	}
	return p
}

// DiffZones is like Diff, but considers only the zones with the given IDs, which must be sorted.
// Neither snapshot may be nil.
func DiffZones(old, new *Snapshot, ids []zone.ID) *Plan {
	return Diff(old.subset(ids), new.subset(ids))
}

// zoneDiff collects the plan lines for one zone. Package zonediff finds and words the edits. This
// package groups them into lines, and marks those that can interrupt traffic.
type zoneDiff struct {
	ZoneChange
	old, new *zone.Zone
	sites    *zonediff.Sites
	site     string // the one that the current object belongs to, if any
	current  zonediff.Object
	names    *servedNames
	lost     int // records
}

func diffZone(old, new *zone.Zone) ZoneChange {
	d := zoneDiff{ZoneChange: ZoneChange{ID: new.ID, Name: new.Name, Action: ActionChange}, old: old, new: new}
	if old.ID != new.ID {
		d.line(kindZone, disruptive(kindZone, "id", changed), "deleted and recreated: its ID is %s, was %s", new.ID, old.ID)
	}
	objects := zonediff.OfEachObject(old, new)
	sortRulesets(objects)
	count := 0
	for _, edits := range objects {
		count += len(edits)
	}
	d.Lines = slices.Grow(d.Lines, count)
	d.sites = zonediff.SitesOf(new.Name, objects, func() zonediff.Prefixes { return zonediff.PrefixesIn(old, new) })
	for _, edits := range objects {
		d.site, d.current = d.sites.HostOf(edits), edits[0].Object
		d.object(edits)
	}
	d.warnOfMassLoss()
	return d.ZoneChange
}

func (d *zoneDiff) line(kind string, disruptive bool, format string, args ...any) {
	d.add(kind, disruptive, fmt.Sprintf(format, args...))
}

func (d *zoneDiff) add(kind string, disruptive bool, text string) {
	line := Line{Kind: kind, Text: text, Disruptive: disruptive, Site: d.site}
	if disruptive && d.site == "" && d.current.Name != "" {
		line.Subject = d.current.Title()
	}
	d.Lines = append(d.Lines, line)
	d.Disruptive = d.Disruptive || disruptive
}

// summarize gives the last line the words that other commands have for its phrases, if they differ.
func (d *zoneDiff) summarize(phrases []zonediff.Phrase) {
	line := &d.Lines[len(d.Lines)-1]
	if d.site != "" {
		line.Summary = d.sites.Preview(phrases...)
		return
	}
	var texts []string
	for _, p := range phrases {
		texts = append(texts, p.String())
	}
	if len(texts) == 0 || len(phrases[0].Path) == 0 {
		return
	}
	if summary := changedText(phrases[0].Object, texts); summary != line.Text {
		line.Summary = summary
	}
}

func changedText(o zonediff.Object, texts []string) string {
	return "~ " + o.Name + "  " + strings.Join(texts, "; ")
}

package change

import (
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/affected"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// Changes that wait together share a version, and nodes see only the version. So each change stores the
// hosts that it can affect.
//
// Say that v5 moves api.example.com, pauses shop.example.com and adds a rule. If api fails, the pause is
// a bystander: it is not blamed, advised against or rolled back. The rule can affect every host, so it
// remains a suspect. If a host fails that no change can affect, the sets are wrong, and nobody is spared.

// maxToldApart limits the changes of one zone and version that get their own hosts. Each costs two
// comparisons of the zone.
const maxToldApart = 100

// NoteHosts sets Checks.Hosts of the changes that together turn one zone from live into next. Either may
// be nil.
func NoteHosts(changes []*Change, live, next *zone.Zone) {
	version := affected.Between(live, next)
	isShared := len(changes) > 1 && len(changes) <= maxToldApart
	isEdited := live != nil && next != nil
	canDivide := isShared && isEdited && version.Any()
	var edits zonediff.Edits
	if canDivide {
		edits = FieldsBetween(live, next)
	}
	for _, c := range changes {
		hosts := version
		switch {
		case len(c.Zones) > 1:
			hosts = affected.Hosts{}
		case canDivide:
			hosts = hostsOfItems(ItemsEditedBy(c), edits, live, next)
		}
		c.Checks.Hosts = nil
		if hosts.Limited {
			c.Checks.Hosts = &hosts
		}
	}
}

// hostsOfItems returns the hosts that the edits of some items affect, with or without the other edits.
// Both matter: an edit of a pool affects a site that leaves it, once that move is rolled back.
func hostsOfItems(items []Item, edits zonediff.Edits, live, next *zone.Zone) affected.Hosts {
	own, others := divide(edits, items)
	withoutOwn, ownConflicts := own.Revert(next)
	onlyOwn, otherConflicts := others.Revert(next)
	if len(ownConflicts)+len(otherConflicts) > 0 {
		return affected.Hosts{}
	}
	return affected.Between(withoutOwn, next).Union(affected.Between(live, onlyOwn))
}

func divide(edits zonediff.Edits, items []Item) (ofItems, others zonediff.Edits) {
	isListed := map[Item]bool{}
	for _, item := range items {
		isListed[item] = true
	}
	for _, e := range edits {
		if isListed[Item(e.Object)] {
			ofItems = append(ofItems, e)
		} else {
			others = append(others, e)
		}
	}
	return ofItems, others
}

// ItemsEditedBy returns the items of the changes, whose content must be loaded.
func ItemsEditedBy(changes ...*Change) (items []Item) {
	for _, c := range changes {
		for _, content := range c.Content.Zones {
			for _, e := range content.Edits {
				items = append(items, e.Item)
			}
		}
	}
	return items
}

// HostsOf returns the hosts that c can affect. c may be nil. A change of an earlier release can affect all.
func HostsOf(c *Change) affected.Hosts {
	if c == nil {
		return affected.Hosts{}
	}
	return model.Given(c.Checks.Hosts, affected.Hosts{})
}

// IsBystander reports whether c cannot affect any of the harmed hosts, while one of all can affect each.
func IsBystander(c *Change, all []*Change, harmed ...string) bool {
	for _, host := range harmed {
		mayAffect := func(other *Change) bool { return !HostsOf(other).Spares(host) }
		if mayAffect(c) || !slices.ContainsFunc(all, mayAffect) {
			return false
		}
	}
	return len(harmed) > 0
}

// SparedBy returns the changes of one zone and version that a rollback for harm to some hosts leaves in
// place. Their content must be loaded.
//
// A bystander is rolled back too if it shares an item or a host with a change that goes. No trial has seen
// it alone: a new site may need a colleague's rule to keep strangers out.
func SparedBy(changes []*Change, harmed []string) []*Change {
	var spared, going []*Change
	for _, c := range changes {
		if IsBystander(c, changes, harmed...) {
			spared = append(spared, c)
		} else {
			going = append(going, c)
		}
	}
	for ; len(going) > 0; going = going[1:] {
		items := ItemsEditedBy(going[0])
		var apart []*Change
		for _, c := range spared {
			sharesItem := slices.ContainsFunc(ItemsEditedBy(c), func(item Item) bool { return slices.Contains(items, item) })
			if sharesItem || HostsOf(c).Overlaps(HostsOf(going[0])) {
				going = append(going, c)
			} else {
				apart = append(apart, c)
			}
		}
		spared = apart
	}
	return spared
}

package snapshot

import (
	"iter"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/lint"
)

// maxAliasTargets limits the distinct targets of a zone's flattened aliases, which nodes may have to
// resolve continually.
const maxAliasTargets = 1000

// isIndirect reports whether r takes its addresses from another name.
func isIndirect(r zone.Record) bool { return r.Type == zone.TypeCNAME || r.Type == zone.TypeALIAS }

// givesAddress reports whether r holds an address or leads to one.
func givesAddress(r zone.Record) bool { return r.Type.Proxiable() }

// givesType reports whether r holds or leads to addresses of type t. Type 0 stands for either.
func givesType(r zone.Record, t zone.RRType) bool {
	only := zone.AliasType(r)
	if !isIndirect(r) && !r.Proxied {
		only = r.Type
	}
	return givesAddress(r) && (t == 0 || only == 0 || only == t)
}

// checkBesideAlias checks the other records of an ALIAS record's name, and reports a conflict.
func (j *judge) checkBesideAlias(alias *zone.Record, rs []zone.Record) (conflict bool) {
	for i := range rs {
		switch r := &rs[i]; {
		case r == alias || !givesType(*r, zone.AliasType(*alias)):
		case r.Type == zone.TypeALIAS:
			j.problem(j.label(alias), "alias_multiple", "the name has several ALIAS records, but only one is allowed for each "+
				"address type; remove the others, or put A or AAAA before each target")
			return true
		default:
			j.problem(j.label(alias), "alias_conflict", "an ALIAS supplies the addresses of its name, so it cannot "+
				"coexist with the name's %s record; remove one of them, or limit the ALIAS by putting A or AAAA before its target", r.Type)
			return true
		}
	}
	return false
}

// aliases checks the targets of flattened aliases, as far as they are in the zone.
func (j *judge) aliases() {
	targets := map[string]bool{}
	for i := range j.z.Records {
		if r := &j.z.Records[i]; r.Flattened(j.z.Name) {
			targets[r.Content[strings.LastIndexByte(r.Content, ' ')+1:]] = true
			j.out.aliases = append(j.out.aliases, r)
			j.aliasTarget(r)
		}
	}
	if len(targets) > maxAliasTargets {
		j.problem("", "alias_targets", "the zone's aliases have %d different targets, but the limit is %d; "+
			"replace some of them with CNAME records", len(targets), maxAliasTargets)
	}
}

// aliasTarget checks one alias. A missing address is only a warning, because a child zone may
// supply it.
func (j *judge) aliasTarget(alias *zone.Record) {
	if alias.Content == "." || strings.HasSuffix(alias.Content, " .") {
		j.problem(j.label(alias), "alias_target", "the target is the root, which has no address; point the record at a host name")
		return
	}
	dangling, loops := followAlias(alias, func(n zone.Name) *judge {
		if n.Under(j.z.Name) {
			return j
		}
		return nil
	})
	switch {
	case loops:
		j.problem(j.label(alias), "alias_loop", aliasLoops, alias.Content, maxChain)
	case dangling.IsZero():
		j.out.unchecked = append(j.out.unchecked, alias)
		j.warnOfTarget(alias, lint.RecordFinding{})
	default:
		address, record := wantedAddress(alias)
		j.warnOfTarget(alias, lint.RecordFinding{Code: codeAliasDangling, Message: "the alias leads to " + dangling.String() +
			", which has no " + address + " in this zone; add " + record + " there, or correct the target"})
	}
}

const codeAliasDangling = "alias_dangling"

// danglingAliases warns of the aliases of v that end without an address in another zone of its
// workspace. The result does not depend on other workspaces, whose pending edits are private.
func (x *workspaceCheck) danglingAliases(v *validation, workspace string) (warnings []Problem) {
	if len(v.unchecked) == 0 {
		return nil
	}
	own := &judge{z: v.entry.zone}
	zoneOf := func(n zone.Name) *judge {
		j := x.index.enclosing(n)
		for j != nil && x.workspaceOf(j.z) != workspace {
			j = x.index.enclosing(j.z.Name.Parent())
		}
		if n.Under(own.z.Name) && (j == nil || own.z.Name.Under(j.z.Name)) {
			return own // the index may hold its published form
		}
		return j
	}
	for _, alias := range v.unchecked {
		if dangling, _ := followAlias(alias, zoneOf); !dangling.IsZero() && len(warnings) < maxMistakes {
			address, record := wantedAddress(alias)
			// The message omits the rest of the chain, which a scoped token may not read.
			warnings = append(warnings, v.about(own.label(alias), codeAliasDangling, "the target %s has no %s in "+
				"the workspace's zones; add %s there, or correct the target", alias.Target(), address, record))
		}
	}
	return warnings
}

const aliasLoops = "the chain of aliases from %s loops or has more than %d records; point it at a name with an A or AAAA record"

// followAlias follows an alias through the zones that zoneOf returns, until it reaches an address, a
// DNAME or an external name. If it reaches a name without an address instead, it returns that name.
func followAlias(alias *zone.Record, zoneOf func(zone.Name) *judge) (dangling zone.Name, loops bool) {
	return followType(alias.Target(), zone.AliasType(*alias), maxChain, zoneOf)
}

// followType follows at most steps records from t for addresses of type only, or of either if it is 0.
func followType(t zone.Name, only zone.RRType, steps int, zoneOf func(zone.Name) *judge) (dangling zone.Name, loops bool) {
	for ; steps > 0; steps-- {
		j := zoneOf(t)
		if j == nil || j.index().Delegated(t) || j.index().Renamed(t) {
			return zone.Name{}, false
		}
		rs := j.index().Lookup(t)
		if only == 0 && slices.ContainsFunc(rs, func(r zone.Record) bool { return zone.AliasType(r) != 0 }) {
			dangling4, loops4 := followType(t, zone.TypeA, steps, zoneOf)
			dangling6, loops6 := followType(t, zone.TypeAAAA, steps, zoneOf)
			if dangling6.IsZero() {
				dangling4 = zone.Name{}
			}
			return dangling4, loops4 || loops6
		}
		next := slices.IndexFunc(rs, func(r zone.Record) bool { return givesType(r, only) })
		if next < 0 {
			return t, false
		}
		if rs[next].Proxied || !isIndirect(rs[next]) {
			return zone.Name{}, false
		}
		t = rs[next].Target()
	}
	return zone.Name{}, true
}

// wantedAddress names what an alias needs at its target, for messages.
func wantedAddress(alias *zone.Record) (address, record string) {
	if only := zone.AliasType(*alias); only != 0 {
		return only.String() + " record", "one"
	}
	return "address", "an A or AAAA record"
}

// zoneIndex finds the zone of a name. It reads zones on first use.
type zoneIndex struct {
	zones  iter.Seq[*zone.Zone]
	byApex map[zone.Name]*zone.Zone
	judges map[*zone.Zone]*judge
}

func (c *Composition) newZoneIndex() *zoneIndex {
	return &zoneIndex{zones: func(yield func(*zone.Zone) bool) {
		for _, e := range c.content.zones {
			if !yield(e.zone) {
				return
			}
		}
	}}
}

// enclosing returns the closest zone that contains n, or nil.
func (x *zoneIndex) enclosing(n zone.Name) *judge {
	if x.byApex == nil {
		x.byApex, x.judges = map[zone.Name]*zone.Zone{}, map[*zone.Zone]*judge{}
		for z := range x.zones {
			x.byApex[z.Name] = z
		}
	}
	for ; !n.IsZero(); n = n.Parent() {
		if z := x.byApex[n]; z != nil {
			if x.judges[z] == nil {
				x.judges[z] = &judge{z: z}
			}
			return x.judges[z]
		}
	}
	return nil
}

// checkAliasLoops reports the aliases of changed zones that loop through other zones. It ignores
// unchanged zones, so that its cost depends on the change.
func checkAliasLoops(all []*builtZone) {
	index := &zoneIndex{zones: func(yield func(*zone.Zone) bool) {
		for _, b := range all {
			if !yield(b.entry.zone) {
				return
			}
		}
	}}
	for _, b := range all {
		if len(b.problems) > 0 || b.live != nil && b.live.same(b.entry) {
			continue
		}
		z := b.entry.zone
		for i := range z.Records {
			if r := &z.Records[i]; r.Flattened(z.Name) {
				if _, loops := followAlias(r, index.enclosing); loops {
					b.problem((&judge{z: z}).label(r), "alias_loop", aliasLoops, r.Content, maxChain)
				}
			}
		}
	}
}

// aliasesAcrossWorkspaces warns of each zone that decides the addresses of another workspace's
// aliases. Nobody verifies that it is the domain's real zone.
//
// Both zones must be selected. A tenant can select only one workspace, and so is never told about
// another. For the same reason this is not a problem or a disruption, which a tenant would notice.
func (c *Composition) aliasesAcrossWorkspaces() (warnings []Problem) {
	index := c.newZoneIndex()
	captured := map[*builtZone][]*zone.Record{}
	for _, b := range c.noted {
		for _, alias := range b.aliases {
			followAlias(alias, func(n zone.Name) *judge {
				j := index.enclosing(n)
				if j == nil {
					return nil
				}
				at, ok := findBuilt(c.zones, j.z.ID)
				if ok && c.zones[at].selected && c.zones[at].workspace != b.workspace {
					if seen := captured[&c.zones[at]]; len(seen) == 0 || seen[len(seen)-1] != alias {
						captured[&c.zones[at]] = append(seen, alias)
					}
				}
				return j
			})
		}
	}
	for b, aliases := range captured {
		warnings = append(warnings, b.about("", "alias_other_workspace", "the zone decides the addresses of %s in other workspaces, "+
			"such as %s; check that its workspace owns the domain", plural.Count(len(aliases), "flattened record"), aliases[0].Name))
	}
	return warnings
}

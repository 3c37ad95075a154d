package zonediff

import (
	"slices"

	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/balancer"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

const originsField = "origins"

// matchOrigins matches origins by name, and the remaining ones by address.
//
// The names that a site gives to its origins do not count. It numbers them in the order of their URLs,
// so adding a.example to b.example renames the latter from origin-01 to origin-02.
func matchOrigins(a, b []zone.Origin) matching {
	m := newMatching(len(a), len(b))
	m.linkIf(func(i, j int) bool {
		return a[i].Name == b[j].Name && (a[i].Address == b[j].Address || !balancer.IsNumbered(a[i]))
	})
	m.linkIf(func(i, j int) bool { return a[i].Address == b[j].Address })
	return m
}

// linkNewAddresses links the numbered origins that went to those that came, if they are as many.
func (m matching) linkNewAddresses(a, b []zone.Origin) {
	if len(free(m.forward)) == len(free(m.backward)) {
		m.linkIf(func(i, j int) bool { return balancer.IsNumbered(a[i]) && balancer.IsNumbered(b[j]) })
	}
}

// originEdits divides the edit of a pool's origins.
func originEdits(at Edit) (all Edits) {
	before, after := as[[]zone.Origin](at.Before), as[[]zone.Origin](at.After)
	m := matchOrigins(before, after)
	mayRenumber := len(free(m.forward))+len(free(m.backward)) > 0
	m.linkNewAddresses(before, after)
	for i, j := range m.forward {
		at.From, at.To = i, j
		if j == none {
			all = append(all, at.below(before[i].Name).with(before[i], nil))
			continue
		}
		was := before[i]
		if mayRenumber {
			was = numberedLike(was, after[j])
		}
		all = append(all, fieldEdits(at.below(after[j].Name), was, after[j])...)
	}
	for _, j := range free(m.backward) {
		at.From, at.To = none, j
		all = append(all, at.below(after[j].Name).with(nil, after[j]))
	}
	return all
}

// numberedLike returns o with the name of other, if both are only numbered.
func numberedLike(o, other zone.Origin) zone.Origin {
	if balancer.IsNumbered(o) && balancer.IsNumbered(other) {
		o.Name = other.Name
	}
	return o
}

type originTracker struct {
	before, after, later  []zone.Origin
	fromBefore, fromAfter matching // to later
	// readdressed is fromAfter, with the numbered origins whose address has changed since.
	readdressed matching
	turnover
	restored bool // the change removed addresses, and they are all back
}

func trackOrigins(field fieldTracker) originTracker {
	t := originTracker{before: as[[]zone.Origin](field.before), after: as[[]zone.Origin](field.after), later: as[[]zone.Origin](field.later)}
	t.fromBefore = matchOrigins(t.before, t.later)
	t.fromAfter = matchOrigins(t.after, t.later)
	t.readdressed = matchOrigins(t.after, t.later)
	t.readdressed.linkNewAddresses(t.after, t.later)
	var removed int
	t.turnover, _, removed = turnoverOf(addresses(t.before), addresses(t.after), addresses(t.later))
	t.restored = removed > 0 && t.stillRemoved == 0
	return t
}

func addresses(origins []zone.Origin) (all []string) {
	for _, o := range origins {
		all = append(all, o.Address)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// find returns the index in later of the origin of e, or none.
func (t originTracker) find(e Edit) int {
	switch {
	case e.To != none && t.fromAfter.forward[e.To] != none:
		return t.fromAfter.forward[e.To]
	case e.From != none && t.fromBefore.forward[e.From] != none:
		return t.fromBefore.forward[e.From]
	case e.To != none && !t.restored:
		return t.readdressed.forward[e.To]
	}
	return none
}

// fieldsOf follows the fields of an origin that all three versions have.
func (t originTracker) fieldsOf(e Edit, later zone.Origin) fieldTracker {
	return fieldTracker{&versions{t.before[e.From], t.after[e.To]}, later}
}

func (t originTracker) state(e Edit) State {
	i := t.find(e)
	isAddition, isRemoval := e.From == none, e.To == none
	switch {
	case i == none && isAddition:
		return Reversed
	case i == none && isRemoval:
		return t.ofRemoval()
	case i == none:
		return Replaced
	case !isAddition && !isRemoval:
		return t.fieldsOf(e, t.later[i]).stateAt(e, e.Path[2:])
	}
	origin := numberedLike(either(e.Before, e.After).(zone.Origin), t.later[i])
	switch {
	case origin.Address != t.later[i].Address:
		return Replaced
	case isRemoval:
		return Reversed
	case kinds.Equal(origin, t.later[i]):
		return Live
	}
	return Unclear
}

func (t originTracker) revert(live Edits) (result []zone.Origin) {
	origins := slices.Clone(t.later)
	added := map[int]bool{}
	for _, e := range live {
		switch i := t.find(e); {
		case e.From == none:
			added[i] = true
		case e.To == none:
			origins = append(origins, t.before[e.From])
		default:
			origins[i] = t.fieldsOf(e, origins[i]).revertAt(e, e.Path[2:]).(zone.Origin)
		}
	}
	for i, o := range origins {
		switch {
		case added[i]:
		case balancer.IsNumbered(o):
			result = balancer.AppendOrigin(result, o)
		default: // if its name is taken, validation makes that a conflict
			result = append(result, o)
		}
	}
	// A site's file must not differ from the result only in the numbers.
	if inSiteOrder(t.before) && inSiteOrder(t.later) {
		return balancer.Numbered(result)
	}
	return result
}

func inSiteOrder(origins []zone.Origin) bool {
	return kinds.Equal(origins, balancer.Numbered(slices.Clone(origins)))
}

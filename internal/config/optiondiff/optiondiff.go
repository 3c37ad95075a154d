// Package optiondiff lists the options that differ between two versions of a zone. Their rows tell the
// safeguards what a change can affect. Rules, records and lists are not options.
package optiondiff

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/config/pair"
	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
	"github.com/guardyn-edge/guardyn/zone"
)

// An Edit is one option that differs.
type Edit struct {
	Row *settings.Setting
	// Scope is the one scope in which it differs. For an added or removed entry, it is the entry's.
	Scope settings.Scope
	// Site or Pool names the object that has the option. Neither is set for a zone's setting.
	Site zone.Name
	Pool string
	// Path is the prefix, or the path of a fixed response.
	Path string
	// AddedOrRemoved means that only one version has the site or pool.
	AddedOrRemoved bool
}

// Edits holds the edits of one zone.
type Edits []Edit

// Affect reports whether an edit has any of the effects.
func (all Edits) Affect(effects settings.Effect) bool {
	return slices.ContainsFunc(all, func(e Edit) bool { return e.Row.Affects.Any(effects) })
}

// In returns the edits in any of the scopes.
func (all Edits) In(scopes settings.Scope) Edits {
	return slices.DeleteFunc(slices.Clone(all), func(e Edit) bool { return e.Scope&scopes == 0 })
}

// Between compares two normalised zones. A site or pool that one of them lacks counts as having no
// option set. It reads every site and pool, so call it for a change and never for a request.
func Between(was, now *zone.Zone) (all Edits) {
	all.addFields(Edit{Scope: settings.Zone}, &was.Settings, &now.Settings)
	pair.Maps(was.Pools, now.Pools, strings.Compare, all.addPool)
	pair.Maps(was.LoadBalancers, now.LoadBalancers, zone.Name.Compare, all.addSite)
	return all
}

// OfSite is like Between for one site. Either version may be nil.
func OfSite(was, now *zone.LoadBalancer) (all Edits) {
	all.addSite(zone.Name{}, was, now)
	return all
}

func (all *Edits) addSite(host zone.Name, was, now *zone.LoadBalancer) {
	if reflect.DeepEqual(was, now) {
		return
	}
	at := Edit{Scope: settings.Site, Site: host, AddedOrRemoved: was == nil || now == nil}
	was, now = orZero(was), orZero(now)
	all.addFields(at, was, now)
	pair.Maps(was.Paths, now.Paths, strings.Compare, func(prefix string, a, b *zone.PathOptions) {
		at.Scope, at.Path = settings.Prefix, prefix
		all.addFields(at, orZero(a), orZero(b))
	})
	pair.Maps(was.Responses, now.Responses, strings.Compare, func(path string, a, b *zone.FixedResponse) {
		at.Scope, at.Path = settings.FixedResponse, path
		if a == nil || b == nil {
			all.add(at, settings.Row(settings.Site, "responses"))
		} else {
			all.addFields(at, a, b)
		}
	})
}

func (all *Edits) addPool(name string, was, now *zone.Pool) {
	if reflect.DeepEqual(was, now) {
		return
	}
	at := Edit{Scope: settings.Pool, Pool: name, AddedOrRemoved: was == nil || now == nil}
	was, now = orZero(was), orZero(now)
	all.addFields(at, was, now)
	at.Scope = settings.Origin
	all.addOrigins(at, was.Origins, now.Origins)
}

// addOrigins matches origins by name, and the remaining ones by address.
func (all *Edits) addOrigins(at Edit, was, now []zone.Origin) {
	var removed, added []*zone.Origin
	byName := func(a, b *zone.Origin) int { return strings.Compare(a.Name, b.Name) }
	pair.Sorted(was, now, byName, func(a, b *zone.Origin) {
		switch {
		case a == nil:
			added = append(added, b)
		case b == nil:
			removed = append(removed, a)
		default:
			all.addFields(at, a, b)
		}
	})
	onlyRenamed := slices.EqualFunc(removed, added, func(a, b *zone.Origin) bool { return a.Address == b.Address })
	if !onlyRenamed {
		all.add(at, settings.Row(settings.Pool, "origins"))
		return
	}
	for i := range removed {
		all.addFields(at, removed[i], added[i])
	}
}

// addFields compares two pointers to the struct of at.Scope. The caller compares the entries of lists
// and maps that have separate rows.
func (all *Edits) addFields(at Edit, was, now any) {
	if reflect.DeepEqual(was, now) {
		return
	}
	whole := map[string]bool{} // the optional structs that only one version has; they stand for their fields
	for row := range settings.In(at.Scope) {
		parent, _, _ := strings.Cut(row.Key, ".")
		if row.Holds != 0 || whole[parent] {
			continue
		}
		a, b := row.Of(was), row.Of(now)
		differs := !reflect.DeepEqual(a.Interface(), b.Interface())
		if optionalStruct := a.Kind() == reflect.Pointer && a.Type().Elem().Kind() == reflect.Struct; optionalStruct {
			differs = a.IsNil() != b.IsNil()
			whole[row.Key] = differs
		}
		if differs {
			all.add(at, row)
		}
	}
}

func (all *Edits) add(at Edit, row *settings.Setting) {
	at.Row = row
	*all = append(*all, at)
}

func orZero[T any](v *T) *T { return cmp.Or(v, new(T)) }

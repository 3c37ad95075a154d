package zonediff

import (
	"cmp"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// An Option is an edited row of the table of options, which tells the safeguards what a change can
// affect. Rules, records and lists are not options.
type Option struct {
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

	lengthened bool // a duration has grown
}

// Options holds the edited options of one zone.
type Options []Option

// Affect reports whether an option has any of the effects.
func (all Options) Affect(effects settings.Effect) bool {
	return slices.ContainsFunc(all, func(o Option) bool { return o.Row.Affects.Any(effects) })
}

// In returns the options in any of the scopes.
func (all Options) In(scopes settings.Scope) Options {
	return slices.DeleteFunc(slices.Clone(all), func(o Option) bool { return o.Scope&scopes == 0 })
}

// OptionsBetween compares two normalised zones. A site or pool that one of them lacks counts as having
// no option set. It reads every site and pool, so call it for a change and never for a request.
func OptionsBetween(was, now *zone.Zone) (all Options) {
	for _, k := range []*kinds.Kind{kinds.Settings.Kind, kinds.Pool.Kind, kinds.LoadBalancer.Kind} {
		differing(k, was, now, func(o Object, before, after Value) {
			all = append(all, optionsOf(o, before, after)...)
		})
	}
	return all
}

// OptionsOfSite is like OptionsBetween for one site. Either version may be nil.
func OptionsOfSite(was, now *zone.LoadBalancer) Options {
	var before, after Value
	if was != nil {
		before = *was
	}
	if now != nil {
		after = *now
	}
	return optionsOf(Object{Kind: LoadBalancer}, before, after)
}

// optionsOf lists each option once, however many of its entries differ, and in the order of the table.
func optionsOf(object Object, before, after Value) (all Options) {
	for _, e := range fieldEdits(Edit{}, before, after) {
		if e.Row == nil {
			continue
		}
		o := Option{Row: e.Row, Scope: cmp.Or(e.Row.Holds, e.Scope), AddedOrRemoved: before == nil || after == nil}
		o.lengthened = e.lengthens()
		switch object.Kind {
		case Pool:
			o.Pool = object.Name
		case LoadBalancer:
			o.Site = kinds.HostKey(object.Name)
		}
		if o.Scope == settings.Prefix || o.Scope == settings.FixedResponse {
			o.Path = e.Path[1]
		}
		all = append(all, o)
	}
	rows := slices.Collect(settings.All())
	slices.SortFunc(all, func(a, b Option) int {
		return cmp.Or(cmp.Compare(a.Scope, b.Scope), strings.Compare(a.Path, b.Path), slices.Index(rows, a.Row)-slices.Index(rows, b.Row))
	})
	return slices.Compact(all)
}

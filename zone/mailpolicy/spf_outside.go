package mailpolicy

import (
	"slices"

	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonelookup"
)

// Uncounted is an SPF policy that refers to policies outside its zone, whose lookups are unknown.
type Uncounted struct {
	Name    zone.Name
	Targets []string
}

// UncountedLookups returns the existing SPF policies that may newly exceed the limit on lookups: they
// refer to another outside policy, or need more lookups beside one.
func UncountedLookups(before, after *zone.Zone) (found []Uncounted) {
	oldNames, newNames := zonelookup.New(before), zonelookup.New(after)
	isSPF := func(r zone.Record) bool { return r.Type == zone.TypeTXT && Of(r) == spfPolicy }
	for _, r := range after.Records {
		if !isSPF(r) {
			continue
		}
		old := oldNames.Saved(r.Name)
		at := slices.IndexFunc(old, isSPF)
		if at < 0 {
			continue
		}
		was, now := spfCheck{Checker: Checker{Names: oldNames}}, spfCheck{Checker: Checker{Names: newNames}}
		was.policy(textOf(old[at]), zone.Name{})
		if fault := now.policy(textOf(r), zone.Name{}); fault != nil || now.outside == nil { // a fault has its own report
			continue
		}
		isNew := func(target string) bool { return !slices.Contains(was.outside, target) }
		if now.lookups > was.lookups || slices.ContainsFunc(now.outside, isNew) {
			found = append(found, Uncounted{r.Name, now.outside})
		}
	}
	return found
}

package mailpolicy

import (
	"cmp"
	"slices"

	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonelookup"
)

// Outcome is what happens to a policy.
type Outcome string

// Outcomes of a change.
const (
	Removed     Outcome = "is removed"
	Overwritten Outcome = "is lost, while other TXT data remains"
	// Duplicated policies are an error for receivers (RFC 7208 §4.5, RFC 7489 §6.6.3).
	Duplicated  Outcome = "is no longer the only one, which makes it invalid"
	Invalidated Outcome = "becomes invalid"
)

// Change is the loss of a policy that was the only one of its kind at a name.
type Change struct {
	Name    zone.Name
	Policy  string // such as "SPF policy"
	Outcome Outcome
	Fault   *Fault // set if the policy is Invalidated
}

// Breaks reports whether the name still answers TXT queries, but without a usable policy.
func (c Change) Breaks() bool { return c.Outcome != Removed }

// Text describes the outcome, with its cause and fix if those are known.
func (c Change) Text() string {
	if c.Fault == nil {
		return string(c.Outcome)
	}
	return string(c.Outcome) + ": " + c.Fault.String()
}

type key struct {
	name   zone.Name
	policy string
}

// index returns the policies of z, and the names that have any TXT record.
func index(z *zone.Zone) (policies map[key][]zone.Record, names map[zone.Name]bool) {
	policies, names = map[key][]zone.Record{}, map[zone.Name]bool{}
	for _, r := range z.Records {
		if r.Type != zone.TypeTXT {
			continue
		}
		names[r.Name] = true
		if k := (key{r.Name, Of(r)}); k.policy != "" {
			policies[k] = append(policies[k], r)
		}
	}
	return policies, names
}

// Compare returns the policies that are lost between two normalised versions of a zone, sorted by name.
// It leaves out valid edits, and policies that stay invalid. elsewhere is as in Checker.
func Compare(before, after *zone.Zone, elsewhere func(zone.Name) bool) (changes []Change) {
	old, _ := index(before)
	if len(old) == 0 {
		return nil
	}
	next, hasText := index(after)
	oldZone, newZone := Checker{zonelookup.New(before), elsewhere}, Checker{zonelookup.New(after), elsewhere}
	for k, was := range old {
		c := Change{Name: k.name, Policy: k.policy}
		switch now := next[k]; {
		case len(was) > 1:
			continue
		case len(now) == 0 && hasText[k.name]:
			c.Outcome = Overwritten
		case len(now) == 0:
			c.Outcome = Removed
		case oldZone.Check(was[0]).invalidates():
			continue
		case len(now) > 1:
			c.Outcome = Duplicated
		default:
			// An unchanged SPF policy can break too, through those that it includes.
			c.Outcome, c.Fault = Invalidated, newZone.Check(now[0])
			if !c.Fault.invalidates() {
				continue
			}
		}
		changes = append(changes, c)
	}
	slices.SortFunc(changes, func(a, b Change) int { return cmp.Or(a.Name.Compare(b.Name), cmp.Compare(a.Policy, b.Policy)) })
	return changes
}

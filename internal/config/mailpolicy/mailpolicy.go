// Package mailpolicy finds a zone's SPF, DKIM and DMARC records, and what a change does to them.
// These share the TXT type with other data, so a name can lose its policy and still have an answer.
package mailpolicy

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/zone"
)

// Outcome is what happens to a policy.
type Outcome string

// Outcomes of a change.
const (
	Edited      Outcome = "has a different value"
	Removed     Outcome = "is removed"
	Overwritten Outcome = "is lost, while other TXT data remains"
	// Duplicated policies are an error for receivers (RFC 7208 §4.5, RFC 7489 §6.6.3).
	Duplicated Outcome = "is no longer the only one, which makes it invalid"
)

// Change is a change to a policy that was the only one of its kind at a name.
type Change struct {
	Name    zone.Name
	Policy  string // such as "SPF policy"
	Outcome Outcome
}

// Breaks reports whether the name still answers TXT queries, but without a usable policy.
func (c Change) Breaks() bool { return c.Outcome == Overwritten || c.Outcome == Duplicated }

var (
	spf   = regexp.MustCompile(`(?i)^v=spf1( |$)`)
	dmarc = regexp.MustCompile(`(?i)^v *= *DMARC1 *(;|$)`)
	dkim  = regexp.MustCompile(`(^|;) *p *=`) // its version tag is optional (RFC 6376 §3.6.1)
)

const spfPolicy = "SPF policy"

// Of returns the kind of policy that the normalised record r holds, such as "SPF policy", or "".
func Of(r zone.Record) string {
	if r.Type != zone.TypeTXT {
		return ""
	}
	switch text := r.JoinStrings().Content; {
	case spf.MatchString(text):
		return spfPolicy
	case dmarc.MatchString(text):
		return "DMARC policy"
	case strings.Contains(r.Name.String(), "._domainkey.") && dkim.MatchString(text):
		return "DKIM key"
	}
	return ""
}

type key struct {
	name   zone.Name
	policy string
}

// index returns the TXT values of z, and the names that have any.
func index(z *zone.Zone) (values map[key][]string, names map[zone.Name]bool) {
	values, names = map[key][]string{}, map[zone.Name]bool{}
	for _, r := range z.Records {
		if r.Type != zone.TypeTXT {
			continue
		}
		names[r.Name] = true
		if k := (key{r.Name, Of(r)}); k.policy != "" {
			values[k] = append(values[k], r.JoinStrings().Content)
		}
	}
	return values, names
}

// Compare returns the changes between two normalised versions of a zone, sorted by name.
func Compare(before, after *zone.Zone) (changes []Change) {
	old, _ := index(before)
	if len(old) == 0 {
		return nil
	}
	next, hasText := index(after)
	for k, was := range old {
		c := Change{k.name, k.policy, Edited}
		switch now := next[k]; {
		case len(was) > 1 || slices.Equal(was, now):
			continue
		case len(now) > 1:
			c.Outcome = Duplicated
		case len(now) == 0 && hasText[k.name]:
			c.Outcome = Overwritten
		case len(now) == 0:
			c.Outcome = Removed
		}
		changes = append(changes, c)
	}
	slices.SortFunc(changes, func(a, b Change) int { return cmp.Or(a.Name.Compare(b.Name), cmp.Compare(a.Policy, b.Policy)) })
	return changes
}

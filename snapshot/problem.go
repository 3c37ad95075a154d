package snapshot

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/zone"
)

// Problem is a validation error or warning from a build.
type Problem struct {
	Zone    zone.Name `json:"zone,omitzero"`
	Object  string    `json:"object,omitempty"` // "rule 3 of custom", "pool main", "record www.example.com A"
	Code    string    `json:"code"`             // snake_case, stable: list_unknown, pool_without_origin
	Message string    `json:"message"`          // explains how to fix the problem
	// ID identifies the zone unambiguously, since two zones may have the same name.
	ID zone.ID `json:"-"`
}

// String formats the problem on one line, with control characters escaped.
func (p Problem) String() string {
	var b strings.Builder
	for _, s := range []string{p.Zone.String(), p.Object} {
		if s != "" {
			b.WriteString(s)
			b.WriteString(": ")
		}
	}
	b.WriteString(p.Message)
	return inert(b.String())
}

// Problems is the error type returned by Build. It lists every problem, sorted by zone and then
// object.
type Problems []Problem

// maxListed limits the number of problems in the error text.
const maxListed = 20

// Error lists the first problems, one per line, followed by a count of the rest.
func (p Problems) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "the configuration has %s", count(len(p), "problem"))
	for i := range p {
		if i == maxListed {
			fmt.Fprintf(&b, "\n  and %d more", len(p)-i)
			break
		}
		b.WriteString("\n  ")
		b.WriteString(p[i].String())
	}
	return b.String()
}

func sortProblems(p []Problem) {
	slices.SortStableFunc(p, func(a, b Problem) int {
		return cmp.Or(a.Zone.Compare(b.Zone), cmp.Compare(a.ID, b.ID), cmp.Compare(a.Object, b.Object),
			cmp.Compare(a.Code, b.Code), cmp.Compare(a.Message, b.Message))
	})
}

// count formats a quantity, as in "1 problem" or "2 problems".
func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

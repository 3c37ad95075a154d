package snapshot

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/text/plural"
)

// Problems is the error type returned by Build. It lists every problem, sorted by zone and then
// object.
type Problems []Problem

// maxListed limits the number of problems in the error text.
const maxListed = 20

// Error lists the first problems, one per line, followed by a count of the rest.
func (p Problems) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "the configuration has %s", plural.Count(len(p), "problem"))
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

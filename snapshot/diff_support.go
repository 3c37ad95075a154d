package snapshot

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/zone"
)

// setDifference counts the items of a that are not in b; neither has duplicates.
func setDifference(a, b []string) int {
	in := make(map[string]struct{}, len(b))
	for _, s := range b {
		in[s] = struct{}{}
	}
	n := 0
	for _, s := range a {
		if _, ok := in[s]; !ok {
			n++
		}
	}
	return n
}

// edits formats counts of additions and removals, as in "3 items added, 1 removed".
func edits(came, gone int, noun string) string {
	switch {
	case gone == 0:
		return plural.Count(came, noun) + " added"
	case came == 0:
		return plural.Count(gone, noun) + " removed"
	default:
		return fmt.Sprintf("%s added, %d removed", plural.Count(came, noun), gone)
	}
}

func sameHealth(a, b *zone.HealthCheck) bool {
	if a == nil || b == nil {
		return a == b
	}
	x, y := *a, *b
	same := slices.Equal(x.ExpectedStatus, y.ExpectedStatus)
	x.ExpectedStatus, y.ExpectedStatus = nil, nil
	return same && fmt.Sprint(x) == fmt.Sprint(y)
}

func orDefault[S ~string](s, def S) string { return string(cmp.Or(s, def)) }

func orNone(s string) string { return cmp.Or(s, "none") }

func durationOrNone(d zone.Duration) string {
	if d == 0 {
		return ""
	}
	return d.String()
}

func durationOrCeiling(d zone.Duration) string {
	if d == 0 {
		return "the plan's"
	}
	return d.String()
}

func sizeOrCeiling(s zone.Size) string {
	if s == 0 {
		return "the plan's"
	}
	return s.String()
}

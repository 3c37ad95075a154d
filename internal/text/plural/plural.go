// Package plural formats counts for messages.
package plural

import (
	"fmt"
	"slices"
	"strings"
)

// Count formats a quantity, as in "1 problem" or "2 problems".
func Count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// FirstNames joins at most shown names and counts the rest, as in "a, b and 3 more".
func FirstNames(names []string, shown int) string {
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return strings.Join(names[:shown], ", ") + " " + more(len(names)-shown)
}

// FirstLines returns at most shown lines, and then one that counts the rest. It does not modify lines.
func FirstLines(lines []string, shown int) []string {
	return WithRest(lines[:min(len(lines), shown)], len(lines))
}

// WithRest is FirstLines for a caller that has formatted only the first of total lines.
func WithRest(first []string, total int) []string {
	if total <= len(first) {
		return first
	}
	return append(slices.Clip(first), more(total-len(first)))
}

func more(n int) string { return fmt.Sprintf("and %d more", n) }

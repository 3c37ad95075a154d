// Package shortid makes the IDs of changes, and abbreviates them for people.
package shortid

import (
	"fmt"
	"strings"

	"github.com/google/uuid"
)

const (
	// shortLength covers 48 random bits. It includes a hyphen, so that no short ID looks like a number.
	shortLength   = len("01234567-89ab")
	minPrefix     = 4
	randomVersion = 4
)

// New returns a random UUID. Those that are ordered by time start alike, and cannot be abbreviated.
func New() string { return uuid.NewString() }

// Of abbreviates an ID from New, and returns any other text as it is. That includes the IDs of
// control planes that accept no prefix.
func Of(id string) string {
	parsed, err := uuid.Parse(id)
	if err != nil || parsed.Version() != randomVersion {
		return id
	}
	return id[:shortLength]
}

// Range returns the first and the last ID that start with prefix, unless it is malformed or too short.
func Range(prefix string) (first, last string, ok bool) {
	lowest, highest := uuid.Nil.String(), uuid.Max.String()
	n := len(prefix)
	if n < minPrefix || n > len(lowest) {
		return "", "", false
	}
	prefix = strings.ToLower(prefix)
	first, last = prefix+lowest[n:], prefix+highest[n:]
	return first, last, uuid.Validate(first) == nil
}

// Ambiguity explains that a prefix matches the IDs of several things, and lists the first of them.
func Ambiguity(noun, prefix string, matches []string) string {
	const shown = 10
	list := strings.Join(matches[:min(len(matches), shown)], ", ")
	if len(matches) > shown {
		list += " and more"
	}
	return fmt.Sprintf("the IDs of several %ss start with %s: %s; give more of the ID", noun, prefix, list)
}

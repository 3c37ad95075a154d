package knownfields

import (
	_ "embed"
	"reflect"
	"slices"
	"strings"
)

// A Client holds the Sets that a client may have, from the oldest to the newest. There is one if it
// has named its fields.
type Client []Set

//go:embed released.txt
var released string

// Released returns the fields of a kind of object in the releases whose clients do not name them.
// Those clients send the same headers, so only the body can tell them apart.
func Released(kind string) Client {
	var c Client
	var paths []string
	for section := range strings.SplitSeq(released, "\n\n") {
		heading, added, _ := strings.Cut(section, "\n")
		if !strings.HasPrefix(heading, kind+" ") {
			continue
		}
		paths = append(paths, strings.Fields(added)...)
		var s Set
		for _, path := range paths {
			s = add(s, path)
		}
		c = append(c, s)
	}
	if c == nil { // they can write a later kind only as raw JSON
		return Client{nil}
	}
	return c
}

// Newest returns c without its older Sets.
func (c Client) Newest() Client { return c[len(c)-1:] }

// Readings returns what a client may mean by replacing saved with sent, the most likely first.
func Readings[T any](sent, saved T, c Client) []Reading[T] {
	newest := c.Newest()[0]
	body := visible(reflect.ValueOf(sent), newest)
	oldest := slices.IndexFunc(c, func(known Set) bool {
		return visible(reflect.ValueOf(sent), known) == body
	})
	keeping := Keep(sent, saved, c[oldest])
	removing := Keep(sent, saved, newest)
	for _, path := range keeping.Kept {
		if _, kept := slices.BinarySearch(removing.Kept, path); !kept {
			removing.Removed = append(removing.Removed, path)
		}
	}
	if removing.Removed == nil {
		return []Reading[T]{removing}
	}
	// This is how the newest client clears the last of its own fields, which must keep working. An
	// older one sends the same only if its edit changes nothing.
	onlyRemoves := visible(reflect.ValueOf(saved), c[oldest]) == body
	if onlyRemoves {
		return []Reading[T]{removing, keeping}
	}
	return []Reading[T]{keeping, removing}
}

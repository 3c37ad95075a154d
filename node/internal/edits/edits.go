// Package edits recognises the edits between two snapshots in a later one.
//
// It compares zones as JSON, so that it covers every field without naming any. If it is unclear
// whether an edit was replaced or only moved, the edit counts as present.
package edits

import (
	"fmt"

	"github.com/go-json-experiment/json"

	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// Set holds the edits that lead from one snapshot to another. Zones are matched by name, because one
// that is created again has another ID.
type Set map[zone.Name]versions

// versions is a zone before and after the edits. Either may be nil.
type versions struct{ before, after *zone.Zone }

// Between returns the edits that turn before into after.
func Between(before, after *snapshot.Snapshot) Set {
	s := Set{}
	for _, z := range before.Delta(after).Changed {
		s[z.Name] = versions{before: z}
	}
	for _, z := range after.Delta(before).Changed {
		s[z.Name] = versions{before: s[z.Name].before, after: z}
	}
	return s
}

// AnyIn reports whether later still has one of the edits. An edit is gone once its field has the
// earlier value again, or a third one.
func (s Set) AnyIn(later *snapshot.Snapshot) bool {
	current := map[zone.Name]*zone.Zone{}
	for z := range later.Zones() {
		if _, edited := s[z.Name]; edited {
			current[z.Name] = z
		}
	}
	for name, v := range s {
		if v.anyIn(current[name]) {
			return true
		}
	}
	return false
}

func (v versions) anyIn(later *zone.Zone) bool {
	sets := v.editedRecordSets()
	var trees [3]any
	for i, z := range []*zone.Zone{v.before, v.after, later} {
		var err error
		if trees[i], err = treeOf(z, sets); err != nil {
			return true
		}
	}
	return remains(trees[0], trees[1], trees[2])
}

type recordSet struct {
	name   zone.Name
	rrtype zone.RRType
}

// editedRecordSets lets the comparison skip the other records, of which there can be a million.
func (v versions) editedRecordSets() map[recordSet]bool {
	occurrences := map[zone.Record]int{}
	for _, z := range []*zone.Zone{v.before, v.after} {
		if z == nil {
			return nil // the edit is the zone's creation or deletion
		}
		for _, r := range z.Records {
			occurrences[r]++
		}
	}
	sets := map[recordSet]bool{}
	for r, n := range occurrences {
		if n == 1 {
			sets[recordSet{r.Name, r.Type}] = true
		}
	}
	return sets
}

// treeOf returns z, which may be nil, as decoded JSON with one field for each of the record sets.
func treeOf(z *zone.Zone, sets map[recordSet]bool) (any, error) {
	if z == nil {
		return nil, nil
	}
	objects := *z
	objects.Records = nil
	text, err := json.Marshal(&objects)
	if err != nil {
		return nil, err
	}
	var tree map[string]any
	if err := json.Unmarshal(text, &tree); err != nil {
		return nil, err
	}
	delete(tree, "id")
	for _, r := range z.Records {
		if !sets[recordSet{r.Name, r.Type}] {
			continue
		}
		field := fmt.Sprintf("%s %s", r.Name, r.Type)
		list, _ := tree[field].([]any)
		record := map[string]any{"content": r.Content}
		// As in the other objects, a default is omitted, so that it does not count as an edit.
		if r.TTL != 0 || r.ZeroTTL {
			record["ttl"] = r.TTL
		}
		if r.Proxied {
			record["proxied"] = true
		}
		tree[field] = append(list, record)
	}
	return tree, nil
}

// Restores reports whether later takes back all of one zone's edits between before and after.
func Restores(before, after, later *snapshot.Snapshot) bool {
	differing := Between(before, later)
	for name := range Between(before, after) {
		if _, differs := differing[name]; !differs {
			return true
		}
	}
	return false
}

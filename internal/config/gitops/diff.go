package gitops

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/internal/config/kinds"
	"github.com/guardyn-edge/guardyn/internal/config/pair"
	"github.com/guardyn-edge/guardyn/internal/config/sitediff"
	"github.com/guardyn-edge/guardyn/zone"
)

// Diff markers for edits.
const (
	Add    = "+"
	Remove = "-"
	Change = "~"
)

// Edit describes one difference between a saved zone and its file.
type Edit struct {
	Sign   string
	Object string // "dns", "pool web"
	Text   string
}

// Put is an object to save. Before is nil for a new object.
type Put struct {
	ObjectKey
	Before, After []byte
}

// Diff lists the differences in one zone. A Sign of Add or Remove means that the zone itself is
// created or deleted.
type Diff struct {
	Zone  string
	Sign  string
	Edits []Edit
	// Records counts the saved records, and Removed those deleted without a replacement.
	Records, Removed int
	// NeedsPrune reports whether anything is removed.
	NeedsPrune bool
	Puts       []Put
	Deletes    []Put // After is nil
	// Fingerprint changes whenever the saved zone or the edits do.
	Fingerprint string
}

// Compare returns the edits that turn have into want, or nil if they are equal. A nil zone is absent.
func Compare(have, want *Zone) *Diff {
	z := &Diff{Sign: Change}
	if have == nil {
		z.Sign, have = Add, NewZone(want.Name)
	}
	z.Zone, z.Records = have.Name.String(), len(have.Records)
	if want == nil {
		z.Sign, z.Removed, z.NeedsPrune = Remove, z.Records, true
	} else {
		z.compareRecords(have.Name, have.Records, want.Records)
		for _, k := range kinds.All() {
			z.compareObjects(k, have, want)
		}
	}
	if z.Sign == Change && len(z.Edits) == 0 {
		return nil
	}
	h := blake3.New()
	fmt.Fprintln(h, have.ID, have.Revision, z.Sign)
	for _, e := range z.Edits {
		fmt.Fprintf(h, "%q", e)
	}
	for _, p := range z.Puts {
		// A hash of a secret would let a viewer test guesses.
		public, _ := p.Kind.JSON.ForViewer(p.After)
		fmt.Fprintf(h, "%s", public)
	}
	z.Fingerprint = hex.EncodeToString(h.Sum(nil)[:16])
	return z
}

func (z *Diff) add(sign, object, format string, args ...any) {
	z.Edits = append(z.Edits, Edit{sign, object, fmt.Sprintf(format, args...)})
}

// compareRecords diffs records by name and type. A removed record paired with an added one counts
// as a change. Only unpaired records count as removals.
func (z *Diff) compareRecords(apex zone.Name, have, want []zone.Record) {
	bySet := func(a, b *zone.Record) int { return compareSets(apex, a, b) }
	pair.Groups(sortedRecords(have, apex), sortedRecords(want, apex), bySet, z.compareSet)
}

// compareSet diffs the records of one name and type, which are sorted by content.
func (z *Diff) compareSet(have, want []zone.Record) {
	var gone, came []zone.Record
	pair.Sorted(have, want, func(a, b *zone.Record) int { return strings.Compare(a.Content, b.Content) }, func(old, r *zone.Record) {
		switch {
		case r == nil:
			gone = append(gone, *old)
		case old == nil:
			came = append(came, *r)
		case *old != *r:
			z.add(Change, "dns", "%-6s %s → %s  %s → %s", r.Type, r.Name, r.Content, timing(*old), timing(*r))
		}
	})
	paired := min(len(gone), len(came))
	for i, r := range came[:paired] {
		z.add(Change, "dns", "%-6s %s: %s → %s  %s", r.Type, r.Name, gone[i].Content, r.Content, timing(r))
	}
	for _, r := range gone[paired:] {
		z.add(Remove, "dns", "%-6s %s → %s  %s", r.Type, r.Name, r.Content, timing(r))
		z.Removed++
		z.NeedsPrune = true
	}
	for _, r := range came[paired:] {
		z.add(Add, "dns", "%-6s %s → %s  %s", r.Type, r.Name, r.Content, timing(r))
	}
}

func timing(r zone.Record) string {
	t := fmt.Sprintf("ttl %d", r.EffectiveTTL())
	if r.Proxied {
		t += " proxied"
	}
	return t
}

func (z *Diff) compareObjects(k *kinds.Kind, have, want *Zone) {
	var deletes []Put
	pair.Sorted(have.objectNames(k), want.objectNames(k), func(a, b *string) int { return strings.Compare(*a, *b) }, func(saved, inFile *string) {
		key, exists, wanted := ObjectKey{k, *cmp.Or(saved, inFile)}, saved != nil, inFile != nil
		o, n, title := have.Objects[key], want.Objects[key], k.Title(key.Name)
		if bytes.Equal(o, n) {
			return
		}
		if wanted {
			z.Puts = append(z.Puts, Put{key, o, n})
		}
		switch {
		case k.Singleton():
			z.compareSingle(k, o, n)
		case !exists:
			z.add(Add, title, "%s", k.JSON.Describe(n))
		case !wanted:
			deletes = append(deletes, Put{key, o, nil})
			z.add(Remove, title, "%s", k.JSON.Describe(o))
			z.NeedsPrune = true
		default:
			for _, text := range describeChange(k, o, n) {
				z.add(Change, title, "%s", text)
			}
		}
	})
	// Kinds are deleted in reverse order of the table.
	z.Deletes = append(deletes, z.Deletes...)
}

// describeChange returns at least one line about two versions of an object.
func describeChange(k *kinds.Kind, before, after []byte) (lines []string) {
	if o, n := k.JSON.Describe(before), k.JSON.Describe(after); o != n {
		lines = append(lines, o+" → "+n)
	}
	var o, n zone.LoadBalancer
	if k == kinds.LoadBalancer.Kind && json.Unmarshal(before, &o) == nil && json.Unmarshal(after, &n) == nil {
		for _, field := range changedMembers(before, after) {
			if field == "fallback" || field == "sticky" || field == "dns_ttl" { // these are not site options
				lines = append(lines, field+" changed")
			}
		}
		for _, c := range sitediff.Between(&o, &n) {
			lines = append(lines, strings.TrimSpace(c.Path+"  "+c.Text))
		}
	}
	if lines == nil {
		return []string{"changed"}
	}
	return lines
}

// compareSingle diffs a per-zone singleton such as settings. An omitted object means the defaults.
func (z *Diff) compareSingle(k *kinds.Kind, before, after []byte) {
	switch {
	case string(after) == emptyBody:
		z.add(Remove, k.Noun, "back to the defaults")
		z.NeedsPrune = true
	case string(before) == emptyBody:
		z.add(Add, k.Noun, "changed from the defaults")
	default:
		z.add(Change, k.Noun, "%s", strings.Join(changedMembers(before, after), ", "))
	}
}

// changedMembers returns the sorted names of the fields that differ between two JSON objects.
func changedMembers(before, after []byte) []string {
	var o, n map[string]jsontext.Value
	if json.Unmarshal(before, &o) != nil || json.Unmarshal(after, &n) != nil {
		return nil
	}
	var out []string
	pair.Maps(o, n, strings.Compare, func(name string, a, b *jsontext.Value) {
		if a == nil || b == nil || !bytes.Equal(*a, *b) {
			out = append(out, name)
		}
	})
	return out
}

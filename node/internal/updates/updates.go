// Package updates remembers which edits in a node's stored snapshots came from dynamic updates. Their
// clients neither notice a hold nor repeat themselves, so a hold must leave those edits alone.
//
// Suppose that v3 is a mistake, and v4 to v9 each add a host. The journal notes each host's records, and
// that nothing else happened from v3 to v9. The node can delete v4 to v8, and still finds only the mistake
// between v2 and v9.
package updates

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/node/internal/edits"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// maxValues limits Journal.Values and Journal.Sets.
const maxValues = 20_000

// Position holds the epoch and the generation of an activation.
type Position [2]uint64

func (p Position) compare(q Position) int { return slices.Compare(p[:], q[:]) }

// A Version is a snapshot that the node has installed.
type Version struct {
	*snapshot.Snapshot
	At Position
	// Rollback means that the snapshot is an older one, so its author has not made this change.
	Rollback bool
}

// Journal is stored as JSON. Its zero value is empty.
type Journal struct {
	// Values holds when an update last gave a record set a value, by the hash of both.
	Values map[uint64]Position `json:"values"`
	// Sets holds when an update last edited a record set, by the hash of its name and type.
	Sets map[uint64]Position `json:"sets,omitempty"`
	Runs []Run               `json:"runs"` // oldest first
}

// A Run is a series of versions after From, up to To, that have nothing but updates.
type Run struct {
	From Position `json:"from"`
	To   Position `json:"to"`
}

// Has reports whether p is in the run, or is the version before it.
func (r Run) Has(p Position) bool { return r.From.compare(p) <= 0 && p.compare(r.To) <= 0 }

func hashOf(set edits.RecordSet) uint64 {
	h := sha256.New()
	fmt.Fprintln(h, set.After.ID, set.Name, set.Type)
	records, _ := set.In(set.After).([]zone.Record) // none if the update has deleted them
	for _, r := range records {
		fmt.Fprintf(h, "%q %d %t\n", r.Content, r.EffectiveTTL(), r.Proxied)
	}
	return binary.BigEndian.Uint64(h.Sum(nil))
}

func hashOfName(set edits.RecordSet) uint64 {
	sum := sha256.Sum256(fmt.Appendln(nil, set.After.ID, set.Name, set.Type))
	return binary.BigEndian.Uint64(sum[:])
}

// UpdatedSince returns a test for the record sets that an update has edited after p.
func (j *Journal) UpdatedSince(p Position) func(edits.RecordSet) bool {
	return func(set edits.RecordSet) bool {
		// The journal of an earlier release has only values.
		return j.Sets[hashOfName(set)].compare(p) > 0 || j.Values[hashOf(set)].compare(p) > 0
	}
}

// Note records the updates between two successive versions, and reports whether there are any. logged
// applies the node's log of updates to a zone of before.
func (j *Journal) Note(before, after Version, logged func(*zone.Zone) *zone.Zone) (found bool) {
	meta := after.Meta()
	isNext := !after.Rollback && meta.ParentVersion == before.Meta().Version
	if isNext && !zonedns.IsUpdateAuthor(meta.CreatedBy) {
		return false
	}
	// If the node has skipped a version, the author does not say who made which edit, but the log does.
	expected := map[*zone.Zone]*zone.Zone{}
	isLogged := func(set edits.RecordSet) bool {
		if expected[set.Before] == nil {
			expected[set.Before] = logged(set.Before)
		}
		return len(zonediff.BetweenValues(set.Object, set.In(expected[set.Before]), set.In(set.After))) == 0
	}
	if j.Values == nil {
		j.Values = map[uint64]Position{}
	}
	if j.Sets == nil {
		j.Sets = map[uint64]Position{}
	}
	others := edits.Between(before.Snapshot, after.Snapshot)
	others.Keep(after.Snapshot, func(set edits.RecordSet) bool {
		if !isNext && !isLogged(set) {
			return false
		}
		j.Values[hashOf(set)] = after.At
		j.Sets[hashOfName(set)] = after.At
		found = true
		return true
	})
	switch last := len(j.Runs) - 1; {
	case !found, len(others) > 0:
	case last >= 0 && j.Runs[last].To == before.At:
		j.Runs[last].To = after.At
	default:
		j.Runs = append(j.Runs, Run{before.At, after.At})
	}
	return found
}

// Others returns the edits between two versions that no update has made.
func (j *Journal) Others(before, after Version) edits.Set {
	if run, ok := j.RunOf(after.At); ok && run.Has(before.At) {
		return nil
	}
	others := edits.Between(before.Snapshot, after.Snapshot)
	if len(j.Values) > 0 {
		others.Keep(after.Snapshot, func(set edits.RecordSet) bool {
			written := j.Values[hashOf(set)]
			return written.compare(before.At) > 0
		})
	}
	return others
}

// RunOf returns the run of a version, if that has nothing but updates.
func (j *Journal) RunOf(p Position) (_ Run, ok bool) {
	i, _ := slices.BinarySearchFunc(j.Runs, p, func(r Run, p Position) int { return r.To.compare(p) })
	if i == len(j.Runs) || j.Runs[i].From.compare(p) >= 0 {
		return Run{}, false
	}
	return j.Runs[i], true
}

// Trim forgets what none of the stored versions needs, and the oldest values beyond the limit. stored
// must not be empty.
func (j *Journal) Trim(stored []Position) {
	j.Runs = slices.DeleteFunc(j.Runs, func(r Run) bool { return !slices.Contains(stored, r.To) })
	oldest := slices.MinFunc(stored, Position.compare)
	trim(j.Values, oldest)
	trim(j.Sets, oldest)
}

func trim(written map[uint64]Position, oldest Position) {
	maps.DeleteFunc(written, func(_ uint64, at Position) bool { return at.compare(oldest) <= 0 })
	if len(written) <= maxValues {
		return
	}
	newestFirst := slices.SortedFunc(maps.Keys(written), func(a, b uint64) int { return written[b].compare(written[a]) })
	for _, hash := range newestFirst[maxValues:] {
		delete(written, hash)
	}
}

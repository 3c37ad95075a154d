package outcomes

import (
	"cmp"
	"slices"
	"time"
)

const (
	// MaxRows limits the kinds of a zone.
	MaxRows = 256
	// lifetime is how long a row lasts without a request.
	lifetime = 7 * 24 * time.Hour
)

// Table holds the rows of a zone, ordered by kind. It is not safe for concurrent use.
type Table []*Row

func (t Table) search(k Kind) (int, bool) {
	return slices.BinarySearchFunc(t, k, func(r *Row, k Kind) int { return r.Compare(k) })
}

// Find returns the row of a kind, or nil.
func (t Table) Find(k Kind) *Row {
	if i, found := t.search(k); found {
		return t[i]
	}
	return nil
}

// Add adds the row of a new kind. In a full table, it replaces the one that is least needed.
func (t *Table) Add(row *Row) {
	if len(*t) >= MaxRows {
		least := slices.MinFunc(*t, func(a, b *Row) int { return cmp.Compare(a.Importance(), b.Importance()) })
		*t = slices.DeleteFunc(*t, func(r *Row) bool { return r == least })
	}
	i, _ := t.search(row.Kind)
	*t = slices.Insert(*t, i, row)
}

// Importance orders rows for which there is not enough capacity. Scanners make up many kinds, so it
// prefers those with many clients and successes.
func (r *Row) Importance() uint64 {
	switch worked := r.Usual.Worked(); {
	case r.Run.Reported():
		return 3 * usualRequests
	case r.Public, r.Group == "":
		return usualRequests + worked
	default:
		return worked
	}
}

// Age drops the rows that are out of use, and renews the allowance of each client.
func (t *Table) Age(now time.Time) {
	*t = slices.DeleteFunc(*t, func(r *Row) bool { return now.Sub(r.Seen) > lifetime })
	for _, r := range *t {
		clear(r.weights[:])
	}
}

// Stored returns the part of r that may be written to disk, if any. The name of a kind is a part of a
// path. It is stored if several clients use it, or if a problem has shown it already.
func (r *Row) Stored() (_ Row, ok bool) {
	stored := *r
	if !r.Public {
		stored.Members = nil
	}
	if r.Run.Reported() {
		return stored, true
	}
	stored.Run = nil
	return stored, r.Public || r.Group == ""
}

// Restore prepares a row that was read from disk, and reports whether it is valid and still in use.
func (r *Row) Restore(now time.Time) bool {
	r.Restored = true
	if u := r.Run; u != nil {
		u.reported, u.reportedAt = u.Regression, now
	}
	return r.Credentials <= Token && now.Sub(r.Seen) <= lifetime
}

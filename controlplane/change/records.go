package change

import (
	"slices"

	"github.com/guardyn-edge/guardyn/zone"
)

// These functions take the records of one set, and match them by their content.

// Except returns the records of a that b lacks.
func Except(a, b []zone.Record) []zone.Record {
	inB := make(map[string]bool, len(b))
	for _, r := range b {
		inB[r.Content] = true
	}
	return slices.DeleteFunc(slices.Clone(a), func(r zone.Record) bool { return inB[r.Content] })
}

// Union returns the sorted records of a, with those that only b has.
func Union(a, b []zone.Record) []zone.Record {
	all := slices.Concat(a, Except(b, a))
	slices.SortFunc(all, zone.Record.Compare)
	return all
}

// CanJoin reports whether the records of a dynamic update are valid beside the given ones.
func CanJoin(records []zone.Record) bool {
	standsAlone := func(r zone.Record) bool { return r.Proxied || r.Type == zone.TypeCNAME || r.Type == zone.TypeDNAME }
	return !slices.ContainsFunc(records, standsAlone)
}

// RunOn returns the records after the operations, whose conditions it ignores.
func RunOn(records []zone.Record, ops []Op) []zone.Record {
	for _, op := range ops {
		records = op.records(records)
	}
	return records
}

// ValuesIn returns fingerprints of the values that z has for the record sets that ops write.
func ValuesIn(z *zone.Zone, ops []Op) []byte {
	sets := ZoneContent{Ops: ops}.NamedItems()
	for i := range sets {
		sets[i].After, _ = ItemsOf(z).Get(sets[i].Item) // only objects can fail
	}
	prints, _ := ValuesAfter(sets) // likewise
	return prints
}

// HasValue reports whether a result of ValuesIn has a set with exactly these records.
func HasValue(prints []byte, set Item, records []zone.Record) bool {
	known := Leftovers{}
	known.Add(prints)
	print, err := set.printOf(Value{Records: slices.SortedFunc(slices.Values(records), zone.Record.Compare)})
	return err == nil && known[print]
}

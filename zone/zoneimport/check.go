package zoneimport

import (
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/lint"
)

// Check returns the warnings of the file's syntax, and places the findings of package lint on
// its lines. records holds the whole zone as it is after the import.
func (f *File) Check(records []zone.Record) *Warnings {
	w := &Warnings{badTargets: map[string]bool{}}
	for _, one := range f.Warnings {
		w.Add(one.Line, one.Code, "%s", one.Message)
	}
	exists, cuts, hasNS := map[zone.Name]bool{f.apex: true}, map[zone.Name]bool{}, false
	for _, r := range records {
		for n := r.Name; n.Under(f.apex) && !exists[n]; n = n.Parent() {
			exists[n] = true
		}
		if r.Type == zone.TypeNS && r.Name == f.apex {
			hasNS = true
		} else if r.Type == zone.TypeNS || r.Type == zone.TypeDNAME {
			cuts[r.Name] = true
		}
	}
	check := lint.RecordContext{
		Apex: f.apex, IsTopLevel: lint.IsTopLevel,
		Exists: func(n zone.Name) bool { return exists[n] }, IsCut: func(n zone.Name) bool { return cuts[n] },
	}
	add := func(line int, found lint.RecordFinding) bool {
		if found.Code != "" {
			w.Add(line, found.Code, "%s", found.Message)
		}
		return found.Code != ""
	}
	misnamed := map[zone.Name]bool{}
	for i, r := range f.Records {
		if !misnamed[r.Name] && add(f.Lines[i], check.Name(r.Name)) {
			misnamed[r.Name] = true
		}
		add(f.Lines[i], lint.Text(r))
		if add(f.Lines[i], check.Target(r)) {
			w.badTargets[r.Label(f.apex)] = true
		}
	}
	if f.SOA != nil {
		for _, found := range check.SOA(*f.SOA) {
			add(f.SOALine, found)
		}
	}
	if len(f.Records) == 0 {
		w.Add(0, "no_records", "the file has no records; check that the export is complete")
	} else if !hasNS {
		w.Add(0, "ns_missing", "the zone has no NS records at its apex; add one for each name server in the delegation")
	}
	return w
}

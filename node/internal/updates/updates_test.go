package updates

import (
	"slices"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// zoneOf returns a zone with an address for each word such as db=1, and a CNAME for each other word.
func zoneOf(words string) *zone.Zone {
	z := &zone.Zone{ID: "0190f6a0-0000-7000-8000-000000000001", Name: zone.MustName("example.com")}
	for word := range strings.FieldsSeq(words) {
		name, host, isAddress := strings.Cut(word, "=")
		r := zone.Record{Name: zone.MustName(name + ".example.com"), Type: zone.TypeA, Content: "192.0.2." + host, TTL: 60}
		if !isAddress {
			r.Type, r.Content = zone.TypeCNAME, "example.net."
		}
		z.Records = append(z.Records, r)
	}
	slices.SortFunc(z.Records, zone.Record.Compare)
	return z
}

func TestSkippedVersionsAreToldApartByTheLog(t *testing.T) {
	version := func(n uint64, words string) Version {
		s, err := snapshot.Of(zoneOf(words))
		if err != nil {
			t.Fatal(err)
		}
		return Version{Snapshot: s.WithMeta(snapshot.Meta{Version: n, ParentVersion: n - 1, CreatedBy: "tsig:dhcp"}), At: Position{1, n}}
	}
	for name, tc := range map[string]struct{ before, logged, after, held string }{
		"only updates":        {"db=1 old=1", "db=1 pc=1", "db=1 pc=1", "db=1 pc=1"},
		"beside a mistake":    {"db=1 old=1", "db=1 pc=1", "db=6 pc=1", "db=1 pc=1"},
		"overwritten":         {"pc=1", "pc=2", "pc=6", "pc=1"},
		"no log":              {"db=1", "db=1", "db=6", "db=1"},
		"invalid if retained": {"db=1", "db=1 db", "db", "db=1"},
	} {
		var j Journal
		before, after := version(1, tc.before), version(3, tc.after)
		j.Note(before, after, func(*zone.Zone) *zone.Zone { return zoneOf(tc.logged) })
		held := after.Snapshot
		others := j.Others(before, after)
		for apex, published := range others.ZonesIn(after.Snapshot) {
			reverted, err := others[apex].Revert(published)
			if err == nil {
				held, err = snapshot.Of(reverted.Held)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		_, onlyUpdates := j.RunOf(after.At)
		if held.ContentHash() != version(1, tc.held).ContentHash() || onlyUpdates != (tc.held == tc.after) {
			t.Errorf("%s: got the runs %v and %s", name, j.Runs, held.JSON())
		}
	}
}

func TestJournalIsLimited(t *testing.T) {
	j := Journal{Values: map[uint64]Position{}, Runs: []Run{{Position{1, 1}, Position{1, 2}}}}
	for i := range uint64(maxValues + 10) {
		j.Values[i] = Position{1, i}
	}
	j.Trim([]Position{{1, 3}})
	if _, hasOld := j.Values[9]; hasOld || len(j.Values) != maxValues || len(j.Runs) > 0 {
		t.Errorf("%d values and %d runs remain", len(j.Values), len(j.Runs))
	}
}

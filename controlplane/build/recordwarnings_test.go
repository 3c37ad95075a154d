package build

import (
	"fmt"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// snapshotWith returns example.com with one record such as "A 192.0.2.1", and the zone corp.acme.
func snapshotWith(t *testing.T, record string) *snapshot.Snapshot {
	var in snapshot.Input
	for i, name := range []string{"example.com", "corp.acme"} {
		z := &zone.Zone{ID: zone.ID(fmt.Sprintf("0198c5a0-0000-7000-8000-%012d", i)), Name: zone.MustName(name)}
		in.Zones = append(in.Zones, snapshot.ZoneInput{Workspace: "w", Zone: z})
	}
	rrtype, content, _ := strings.Cut(record, " ")
	z := in.Zones[0].Zone
	r, err := zone.ParseRecord(z.Name, "a", rrtype, content, 0, false)
	if err != nil {
		t.Fatal(err)
	}
	z.Records = []zone.Record{r}
	s, _, err := snapshot.Build(in, snapshot.Meta{Version: 1})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestRecordWarnings(t *testing.T) {
	const public, private, tld = "A 192.0.2.1", "address_private", "target_unknown_tld"
	for _, c := range []struct{ before, after, want string }{
		{public, "A 10.0.2.30", private},
		{public, "AAAA fd00::1", private},
		{public, "A 127.0.0.1", private},
		{public, "A 192.0.2.2", ""},
		{"A 10.0.0.1", "A 10.0.0.2", ""},
		{"", "A 10.0.0.1", ""},
		{public, "NS ns2.example.or.", tld},
		{"", "MX 10 mail.example.con.", tld},
		{public, "SRV 0 0 1 sip.example.nett.", tld},
		{"CNAME a.example.or.", "CNAME a.example.or.", ""},
		{public, "CNAME a.example.co.za.", ""},
		{public, "CNAME a.github.io.", ""},
		{public, "CNAME db.internal.", ""},
		{public, "CNAME db.corp.acme.", ""},
		{public, "MX 0 .", ""},
	} {
		var old *snapshot.Snapshot
		if c.before != "" {
			old = snapshotWith(t, c.before)
		}
		var got string
		for _, w := range mistakeWarnings(old, snapshotWith(t, c.after)) {
			got += w.Code
		}
		if got != c.want {
			t.Errorf("%s to %s: got %q, want %q", c.before, c.after, got, c.want)
		}
	}
}

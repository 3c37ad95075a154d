package zonedns

import (
	"crypto/rand"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/guardyn-edge/guardyn/zone"
)

// The zone may be on trial or rolled back, and so have records that no update was checked against.
func TestLogAppliesToAnyVersion(t *testing.T) {
	name := zone.MustName("www.example.com")
	address := zone.Record{Name: name, Type: zone.TypeA, Content: "192.0.2.1"}
	cname := zone.Record{Name: name, Type: zone.TypeCNAME, Content: "example.net"}
	text := zone.Record{Name: name, Type: zone.TypeTXT, Content: "text"}
	proxied, shorter := cname, address
	proxied.Proxied, shorter.TTL = true, 60
	second := shorter
	second.Content = "192.0.2.2"
	type records = []zone.Record
	for title, row := range map[string]struct {
		has    records
		action string
		record zone.Record
		want   records
	}{
		"a TTL applies to the set":   {records{address, text}, "add", second, records{shorter, second, text}},
		"a set is replaced":          {records{address, text}, "set", second, records{second, text}},
		"one record is removed":      {records{shorter, second}, "remove", address, records{second}},
		"a CNAME displaces others":   {records{address, text}, "set", cname, records{cname}},
		"a record displaces a CNAME": {records{cname}, "add", text, records{text}},
		"a deletion leaves a CNAME":  {records{cname}, "delete", text, records{cname}},
		"a proxied name stays":       {records{proxied}, "set", address, records{proxied}},
		"a proxied name gains text":  {records{proxied}, "add", text, records{proxied, text}},
	} {
		r := row.record
		log := Entries{{Edits: []Edit{{Action: row.action, Name: name.String(), Type: r.Type, Contents: []string{r.Content}, TTL: r.TTL}}}}
		z := &zone.Zone{Name: name.Parent(), Records: slices.Clone(row.has)}
		once := log.Apply(z)
		twice := log.Apply(once)
		if !slices.Equal(once.Records, row.want) || !slices.Equal(twice.Records, row.want) || !slices.Equal(z.Records, row.has) {
			t.Errorf("%s: got %v, then %v, from %v", title, once.Records, twice.Records, z.Records)
		}
	}
}

func TestNodeAppliesTheEntriesThatItsVersionLacks(t *testing.T) {
	published := func(generation uint64) Entry { return Entry{Published: Publication{Epoch: 1, Generation: generation}} }
	log := Entries{published(5), {}, published(6)}
	for generation, want := range map[uint64]int{4: 3, 5: 2, 6: 2} {
		if got := len(log.Beyond(1, generation)); got != want {
			t.Errorf("generation %d gets %d entries, want %d", generation, got, want)
		}
	}
}

func TestLogCapacity(t *testing.T) {
	s := &State{Name: zone.MustName("example.com"), Zone: zone.ID(uuid.NewString())}
	const leases = 200
	for i := range leases {
		name := fmt.Sprintf("laptop-%d.example.com", i)
		s.Accept(Entries{{ID: uuid.NewString(), Key: 1893456000000001, Edits: []Edit{
			{Action: "add", Name: name, Type: zone.TypeA, Contents: []string{fmt.Sprint("192.0.2.", i)}, TTL: 600},
			{Action: "add", Name: name, Type: zone.TypeTXT, Contents: []string{rand.Text() + rand.Text()}, TTL: 600},
		}}}, time.Unix(1893456000, int64(i)*1234567891))
	}
	value, err := Encode(s)
	if err != nil || !s.LogFits() {
		t.Fatalf("%d leases take %d bytes: %v", leases, len(value[field]), err)
	}
	t.Logf("%d leases take %d bytes", leases, len(value[field]))
	if decoded, err := Decode[State](value); err != nil || !reflect.DeepEqual(decoded.Updates, s.Updates) {
		t.Errorf("the log differs after decoding: %v", err)
	}
	s.Updates.Entries = Entries{{ID: strings.Repeat("x", maxExpandedLog)}}
	if s.LogFits() {
		t.Error("a log that compresses well has no limit")
	}
}

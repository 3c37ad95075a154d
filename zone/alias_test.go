package zone_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/zone"
)

func TestAliasOfOneType(t *testing.T) {
	apex := zone.MustName("example.com")
	for content, want := range map[string]string{
		"a  LB.example.net.": "A lb.example.net, A, lb.example.net",
		"AAAA @":             "AAAA example.com, AAAA, example.com",
		"a.":                 "a, TYPE0, a",
		"A lb":               "has no dot",
		"MX lb.example.net":  "with A or AAAA before it",
		"A a.test b.test":    "got 3 fields",
	} {
		r, err := zone.ParseRecord(apex, "@", "ALIAS", content, 0, false)
		if got := fmt.Sprintf("%s, %s, %s %v", r.Content, zone.AliasType(r), r.Target(), err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", content, got, want)
		}
	}
	if _, err := zone.ParseRecord(apex, "@", "ALIAS", "A lb.example.net", 0, true); err == nil {
		t.Error("a proxied ALIAS was limited to one type")
	}
}

func TestTranslatedRecordsSurviveAnExport(t *testing.T) {
	apex := zone.MustName("example.com")
	read := func(text string) (*zone.ZoneFile, string) {
		f, err := zone.ReadZoneFile(strings.NewReader(text), apex)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		var records []string
		for _, r := range f.Records {
			records = append(records, r.Label(apex)+" "+r.Content)
		}
		return f, strings.Join(records, "|")
	}
	const (
		a, aaaa = "x AWS ALIAS A web $self false", "x AWS ALIAS AAAA web $self false"
		standby = ` ; AWS routing="FAILOVER" failover="SECONDARY"`
		old     = ";; Domain: example.com\n;; Exported: 2015-01-01\n$ORIGIN .\n@ 60 SOA example.com. root.example.com. 1 2 3 4 5\n"
	)
	for text, want := range map[string][2]string{
		a:                                      {"x ALIAS A web.example.com"},
		a + "\n" + aaaa + "\n" + a:             {"x ALIAS web.example.com"},
		a + "\nx AAAA ::1":                     {"x ALIAS A web.example.com|x AAAA ::1"},
		aaaa + "\nx AWS ALIAS A b $self false": {"x ALIAS AAAA web.example.com|x ALIAS A b.example.com"},
		a + standby + "\nx AAAA ::1":           {"x AAAA ::1|x ALIAS A web.example.com", "routing_policy"},
		a + standby + "\nx A 192.0.2.7":        {"x A 192.0.2.7", "routing_policy"},
		"x ALIAS A b\nx ALIAS AAAA b":          {"x ALIAS A b.example.com|x ALIAS AAAA b.example.com"},

		old + "www.example.com. A 192.0.2.7":           {"www A 192.0.2.7", "proxied_unknown"},
		old + "www.example.com. A 192.0.2.7 ; proxied": {"www A 192.0.2.7"},

		`@ HTTPS 1 . ipv4hint=auto alpn=h2 ipv6hint="auto"`: {`@ HTTPS 1 . alpn="h2"`},
		"a LUA A \"pickrandom({'192.0.2.7'})\"\nb TXT x":    {"b TXT x", "record_unsupported"},

		"$ORIGIN _ipp._tcp.example.com.\n@ PTR Büro\nBüro TXT x": {`_ipp._tcp PTR b\195\188ro._ipp._tcp.example.com|b\195\188ro._ipp._tcp TXT x`},
		"Büro._ipp._tcp.büro TXT x":                              {`b\195\188ro._ipp._tcp.xn--bro-hoa TXT x`},
	} {
		f, got := read("$TTL 300\n" + text)
		var codes string
		for _, w := range f.Warnings {
			codes += w.Code
		}
		if [2]string{got, codes} != want {
			t.Errorf("%s:\ngot %s with %q, want %q", text, got, codes, want)
		}
		var export strings.Builder
		if err := zone.WriteZoneFile(&export, &zone.Zone{Name: apex, Records: f.Records}); err != nil {
			t.Fatal(err)
		}
		if _, again := read(export.String()); again != got {
			t.Errorf("%s: the export has %s", text, again)
		}
	}
	if _, err := zone.ParseContent(zone.TypeHTTPS, "1 . ipv4hint=auto"); err == nil || !strings.Contains(err.Error(), "list the addresses") {
		t.Errorf("an automatic hint: got %v", err)
	}
}

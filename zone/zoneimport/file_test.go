package zoneimport

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/guardyn-edge/guardyn/test/support/testtext"
	"github.com/guardyn-edge/guardyn/zone"
)

var apex = zone.MustName("example.org")

// describe lists the provider, records and warning codes of an export.
func describe(data []byte) string {
	f, err := Read(bytes.NewReader(data), apex, nil)
	if err != nil {
		return err.Error()
	}
	text := "provider " + cmp.Or(f.Translated.Provider, "none") + "\n"
	for i, r := range f.Records {
		text += fmt.Sprintf("%d: %s %d %s\n", f.Lines[i], r.Label(apex), r.EffectiveTTL(), r.Content)
	}
	for _, w := range f.Check(f.Records).Sorted() {
		text += fmt.Sprintf("%d: %s\n", w.Line, w.Code)
	}
	return text
}

func eachExport(t testing.TB, visit func(name, export, want string)) {
	paths, _ := filepath.Glob("testdata/*.txtar")
	if len(paths) == 0 {
		t.Fatal("no test data")
	}
	for _, path := range paths {
		a, err := txtar.ParseFile(path)
		if err != nil {
			t.Fatal(err)
		}
		visit(filepath.Base(path), string(a.Files[0].Data), string(a.Files[1].Data))
	}
}

func TestExportsInEveryEncoding(t *testing.T) {
	eachExport(t, func(name, export, want string) {
		for encoding, data := range testtext.Encodings(export) {
			if got := describe(data); got != want {
				t.Errorf("%s as %s:\n%s\nwant:\n%s", name, encoding, got, want)
				break
			}
		}
	})
}

func TestZoneFilesInEitherCase(t *testing.T) {
	eachExport(t, func(name, export, want string) {
		if jsonStart.MatchString(export) || yamlStart.MatchString(export) {
			return // their syntax is case-sensitive
		}
		if got := describe([]byte(strings.ToLower(export))); got != want {
			t.Errorf("%s in lower case:\n%s\nwant:\n%s", name, got, want)
		}
		// Only text values keep their case.
		same := func(got, want string) bool {
			return got == want || (strings.Contains(want, " TXT ") || strings.Contains(want, " CAA ")) && strings.EqualFold(got, want)
		}
		if got := describe([]byte(strings.ToUpper(export))); !slices.EqualFunc(strings.Split(got, "\n"), strings.Split(want, "\n"), same) {
			t.Errorf("%s in upper case:\n%s\nwant:\n%s", name, got, want)
		}
	})
}

func TestErrorsNameLineAndCause(t *testing.T) {
	const set = `{"name": "example.org.", "type": "A", "ttl": 1, "rrdatas": `
	for export, want := range map[string]string{
		`{"ResourceRecordSets": [], "NextToken": "x"}`:                    "line 1: the listing is truncated",
		"[" + set + `["192.0.2.1"]}`:                                      "line 1: the JSON is damaged",
		`{"rrsets": []`:                                                   "line 1: the JSON is damaged",
		`[{"Name": "a", "Type": "A", "AliasTarget": {"DNSName": "b c"}}]`: "not a host name",
		`{"HostedZones": []}`:                                             "line 1: the JSON has no record sets",
		"[\n\n" + set + `["x"]}]`:                                         "line 3: A: not an IPv4",
		"[" + set + `["192.0.2.1\nb A 192.0.2.2"]}]`:                      "line break",
		"[" + set + "[]}]":                                                "no values",
		"---\nname: a\nttl: soon\n":                                       "line 2: cannot read the record set",
		"@ 1 A 192.0.2.1\nb\u00a01 A 192.0.2.1":                           "line 2, column 2: found a no-break space",
		"a 1 TXT \"v=spf1\u00a0-all\"":                                    "no_break_space",
		"a 1 TXT v=spf1\u00a0-all":                                        "no_break_space",
		"```json\n[]\n```\n":                                              "line 1: the text is in a Markdown code block",
		"// saved\n{\"rrsets\": []}":                                      "line 1: the JSON is damaged",
		`[{"Name": "a", "Type": "A", "AliasTarget": {}}]`:                 "not a host name",
		"# mail\n@ 1 A 192.0.2.1":                                         `comments start with ";"`,
		"a 1 A 192.0.2.1 # web":                                           `comments start with ";"`,
		"a 1 A 192.0.2.1\n www 1 A 192.0.2.1":                             "remove the space before it",
		"@ 1 DNSKEY 257 3 13 [key id = 1]":                                "DNSKEY: the data is not valid base64",
		"a 1 DS 1 13 2 [omitted]":                                         "DS: the data is not pairs of hexadecimal digits",
		"a 1 SSHFP 4 2 abc":                                               "SSHFP: the data is not pairs of hexadecimal digits",
		"zone: example.org\n":                                             "import a zone file",
		"; <<>> DiG 9 <<>> axfr a\n; Transfer failed.\n":                  "line 2: the zone transfer failed",
		"www.example.net. 60 A 192.0.2.1\n":                               "check the zone's name",
		"@\x00 \x00":                                                      "save the file as UTF-8",
		"$INCLUDE testdata/azure.txtar\n@ 1 A 192.0.2.1\n":                "$INCLUDE is not supported",
	} {
		if got := describe([]byte(export)); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", export, got, want)
		}
	}
}

func TestTransferSignatureInEveryDigLayout(t *testing.T) {
	const export = "; <<>> DiG 9 <<>> example.org axfr\n@ 60 NS ns.example.net.\nwww 0 CNAME tsig\n"
	want := describe([]byte(export))
	for _, columns := range []string{"0 ANY TSIG", "ANY TSIG", "0 TSIG", "TSIG"} {
		got := describe([]byte(export + "key. " + columns + " hmac-sha256. 1 300 1 AA== 1 NOERROR 0\n"))
		if got != want || !strings.Contains(got, "www CNAME") {
			t.Errorf("%s: got %q, want %q", columns, got, want)
		}
	}
}

func TestAddressAsTarget(t *testing.T) {
	f, err := Read(strings.NewReader("@ 60 NS ns.example.net.\n@ 60 MX 10 192.0.2.1\n* 60 A 192.0.2.1\n"), apex, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got := f.Check(f.Records).Sorted(); len(got) != 1 || !strings.Contains(got[0].Message, "192.0.2.1 is an IP address") {
		t.Errorf("got %v, want one warning about the address", got)
	}
}

func TestCommonWarningsDoNotHideRareOnes(t *testing.T) {
	got := describe([]byte("$GENERATE 1-2000 h$ 60 TXT a b\n@ NSEC h1 A\n"))
	if n := strings.Count(got, "unquoted_text"); n != MaxWarnings+1 || !strings.Contains(got, "dnssec_unsigned") {
		t.Errorf("got %d warnings about quoting, want %d and one about DNSSEC", n, MaxWarnings+1)
	}
}

func TestLimits(t *testing.T) {
	for _, set := range []string{strings.Repeat("x", zone.MaxFileEntry), strings.Repeat("\n- x", 2001)} {
		if got := describe([]byte("rrdatas: " + set)); !strings.Contains(got, "has more than") {
			t.Errorf("an oversized record set gives %q", got)
		}
	}
	t.Chdir(t.TempDir())
	includes := strings.Repeat("$INCLUDE part\n", maxIncludes+1)
	if err := errors.Join(os.WriteFile("main", []byte(includes), 0o600), os.WriteFile("part", []byte("\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	for limit, want := range map[int]int{1 << 20: 1, len(includes) + 1: maxIncludes} {
		src, err := Load("main", "example.org", int64(limit))
		if err != nil {
			t.Fatal(err)
		}
		if len(src.Failed) != want {
			t.Errorf("size limit %d: %d includes failed, want %d", limit, len(src.Failed), want)
		}
	}
}

func FuzzImportExportRoundTrip(f *testing.F) {
	eachExport(f, func(_, export, _ string) { f.Add([]byte(export)) })
	f.Fuzz(func(t *testing.T, data []byte) {
		file, err := Read(bytes.NewReader(data), apex, nil)
		if _, ok := errors.AsType[zone.LineErrors](err); ok {
			return
		} else if err != nil {
			t.Fatal(err)
		}
		file.Check(file.Records)
		for _, r := range file.Records {
			if normal, err := r.Normalize(apex); err != nil || normal != r {
				t.Fatalf("%v normalises to %v, %v", r, normal, err)
			}
		}
		var text bytes.Buffer
		z := &zone.Zone{Name: apex, Records: file.Records, Settings: zone.Settings{SOA: *cmp.Or(file.SOA, new(zone.SOA))}}
		if err := zone.WriteZoneFile(&text, z); err != nil {
			t.Fatal(err)
		}
		if again, err := Read(bytes.NewReader(text.Bytes()), apex, nil); err != nil || !slices.Equal(again.Records, file.Records) {
			t.Fatalf("the export imports differently (%v):\n%s", err, &text)
		}
	})
}

// endless repeats a numbered line.
type endless struct {
	line string
	n    int
	bytes.Buffer
}

func (e *endless) Read(p []byte) (int, error) {
	if e.Len() == 0 {
		e.n++
		fmt.Fprintf(&e.Buffer, e.line, e.n, apex)
	}
	return e.Buffer.Read(p)
}

func TestReadingStopsAtTheFirstRefusedRecord(t *testing.T) {
	full := errors.New("full")
	for name, format := range map[string][2]string{
		"zone file": {"", "h%d.%s. 60 A 192.0.2.1\n"},
		"$GENERATE": {"", "$GENERATE 1-1000 h%d-$.%s. 60 A 192.0.2.1\n"},
		"standbys":  {"", "h%d.%s. 60 A 192.0.2.1 ; AWS routing=FAILOVER failover=SECONDARY\n"},
		"undotted":  {"; Exported zone file from Azure DNS\n", "h%d.%s. 60 CNAME a.example.net\n"},
		"JSON":      {"[", `{"name":"h%d.%s.","type":"A","ttl":60,"rrdatas":["192.0.2.1"]},`},
		"YAML":      {"", "---\nname: h%d.%s.\ntype: A\nttl: 60\nrrdatas: [192.0.2.1]\n"},
	} {
		in := &endless{line: format[1]}
		_, err := Read(io.MultiReader(strings.NewReader(format[0]), io.LimitReader(in, 1<<20)), apex, func(_ zone.Record, count int) error {
			if count > 100 {
				return full
			}
			return nil
		})
		if !errors.Is(err, full) || in.n > 5000 {
			t.Errorf("%s: got %.200v after %d lines", name, err, in.n)
		}
	}
}

func TestOneEntryIsLimitedWhileReading(t *testing.T) {
	for _, head := range []string{`[{"name":"`, "name: "} {
		in := &endless{line: strings.Repeat("x", 1000) + "%d%s"}
		_, err := Read(io.MultiReader(strings.NewReader(head), io.LimitReader(in, 32<<20)), apex, nil)
		if !errors.As(err, new(zone.LineErrors)) || !strings.Contains(err.Error(), "more than") || in.n > 10_000 {
			t.Errorf("%s: got %.200v after %d kB", head, err, in.n)
		}
	}
	if _, err := Read(strings.NewReader("a 60 TXT "+strings.Repeat("(", 100_000)), apex, nil); err == nil || !strings.Contains(err.Error(), "words") {
		t.Errorf("got %.200v", err)
	}
}

package console_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
)

// recordPages follows the Next links of the DNS page, and returns the rows of all pages.
func recordPages(v *visitor, query string) (rows []string) {
	for path := example + "/dns?" + query; ; {
		body := v.get(path).want(200).body
		rows = append(rows, regexp.MustCompile(`<tr><td>.*?</tr>`).FindAllString(body, -1)...)
		next := regexp.MustCompile(`href="/console([^"]+)">Next`).FindStringSubmatch(body)
		if next == nil {
			return rows
		}
		path = strings.ReplaceAll(next[1], "&amp;", "&")
	}
}

func TestApexComesFirst(t *testing.T) {
	p := newPlane(t)
	p.addZone("example.com", "$TTL 60\napi A 192.0.2.1\nwww A 192.0.2.1\n$GENERATE 100-219 @ A 192.0.2.$")
	rows := recordPages(p.signIn("viewer"), "")
	if i := slices.IndexFunc(rows, func(row string) bool { return strings.Contains(row, ">api<") }); len(rows) != 122 || i != 120 {
		t.Errorf("api is row %d of %d, want 120 of 122", i, len(rows))
	}
}

func TestInternationalNames(t *testing.T) {
	p := newPlane(t)
	p.addZone("example.com", "$TTL 60\nshop CNAME xn--bcher-kva.example.net.\nwww A 192.0.2.1\n$GENERATE 100-159 h$.xn--bcher-kva A 192.0.2.$")
	v := p.signIn("viewer")
	for _, q := range []string{"bücher", "BÜCH", "bu\u0308cher", "xn--bcher"} {
		if rows := recordPages(v, "q="+q); len(rows) != 61 {
			t.Errorf("%s: got %d rows, want 61", q, len(rows))
		}
	}
	v.get(example+"/dns?q=h100").want(200, ">h100.xn--bcher-kva<", ">h100.bücher<")
	v.get(example+"/dns?type=CNAME").want(200, ">xn--bcher-kva.example.net", ">bücher.example.net")
}

func TestPendingRecordsAreMarked(t *testing.T) {
	p := newPlane(t)
	p.addZone("example.com", "a 60 A 192.0.2.1\nb 60 A 192.0.2.2\nc 60 A 192.0.2.3")
	p.apply()
	next := "a 60 A 192.0.2.1\na 60 A 192.0.2.4\nb 90 A 192.0.2.2\nd 60 TXT new"
	must(p.client.ImportZone(t.Context(), "example.com", strings.NewReader(next), client.ImportOptions{Replace: true, YesDelete: true}))
	v := p.signIn("viewer")
	var marked []bool
	for _, row := range recordPages(v, "") {
		marked = append(marked, strings.Contains(row, "Not published"))
	}
	if !slices.Equal(marked, []bool{false, true, true, true}) {
		t.Errorf("marked rows: %v", marked)
	}
	v.get(example+"/dns").want(200, "still has 1 deleted or replaced record")
	p.apply()
	v.get(example+"/dns").want(200, "!Not published", "!still has")
}

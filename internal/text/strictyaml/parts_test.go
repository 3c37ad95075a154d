package strictyaml

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Whatever is accepted in parts must have the same values and lines as when it is read whole.
func TestPartsMatchWholeDocument(t *testing.T) {
	lines := []string{
		"K:", "K:", "K:", "K: v", "K: v", "- v", "- v", "- K: v", "-", "K: |", "K: |+", "K: >2", "text", "", "# c", `K: "a`, `K: b"`,
		"K: [a,", "b]", "K: &x [1]", "K: &x", "K: *x", "<<: {a: 1}", "a: 2", "? K", "? K:", ": v", "---", "...", "K: ! v", "{a: 1}",
	}
	random, accepted := rand.New(rand.NewPCG(1, 2)), 0
	for range 15_000 {
		var source []byte
		for i := range 2 + random.IntN(4) {
			line := strings.Replace(lines[random.IntN(len(lines))], "K", "k"+strconv.Itoa(i), 1)
			source = append(source, strings.Repeat("  ", random.IntN(min(i+1, 3)))+line+"\n"...)
		}
		b := newBuilder(limitsFor(source, MaxValues))
		if b.inParts(source, random.IntN(16)) != nil || len(b.problems)+len(b.warnings) > 0 || b.fatal != nil {
			continue
		}
		accepted++
		if whole := Read(source); len(whole.problems) > 0 || string(whole.text) != string(b.text) || !slices.Equal(whole.entries, b.entries) {
			t.Fatalf("%q: in parts %s, whole %s %v", source, b.text, whole.text, whole.problems)
		}
	}
	if accepted < 500 {
		t.Errorf("only %d documents were read in parts", accepted)
	}
}

// Reading the rest of the line for each item would exceed any test timeout.
func TestLongListOnOneLine(t *testing.T) {
	const items = 200_000
	d := Read([]byte("items: [" + strings.Repeat("192.0.2.1, ", items-1) + "192.0.2.1]\n"))
	if n := strings.Count(string(d.Text()), "192.0.2.1"); n != items {
		t.Errorf("got %d items; problems: %v", n, d.Problems())
	}
}

func TestLargeDocuments(t *testing.T) {
	item := strings.Repeat("x", 600)
	block := "items:\n" + strings.Repeat("- "+item+"\n", 1000)
	for name, text := range map[string]string{
		"block": "first: 1\n" + block + "last: 1\n---\n",
		"alias": "first: &a 1\n" + block + "last: *a\n",
		"JSON":  "{\"first\": 1,\n\"items\": [\n" + strings.Repeat(`"`+item+"\",\n", 999) + `"` + item + "\"],\n\"last\": 1}",
	} {
		d := Read([]byte(text))
		want := `{"first":1,"items":[` + strings.Repeat(`"`+item+`",`, 999) + `"` + item + `"],"last":1}`
		if string(d.Text()) != want || d.Line("/items/900") != 903 || d.Line("/last") != 1003 {
			t.Errorf("%s: wrong text or lines; problems: %v", name, d.Problems())
		}
		if p := ReadLimited([]byte(text), 1003, maxExpansion).Problems(); len(p) != 1 || !strings.Contains(p[0].Message, "limit of 1003") {
			t.Errorf("%s over the limit: got %v", name, p)
		}
	}
	if p := Read([]byte("a: [" + strings.Repeat("b,", maxMarks) + "]")).Problems(); len(p) != 1 || p[0].Message != tooDense {
		t.Errorf("dense sequence: got %v", p)
	}
}

func TestPartsReportTruncatedText(t *testing.T) {
	text := "TXT:\n" + strings.Repeat("- "+strings.Repeat("x", 600)+"\n", 1000) + "- channel #support\n"
	if p := Read([]byte(text)).Problems(); !slices.Equal(p, []Problem{{1002, commentMessage}}) {
		t.Errorf("got %v, want the comment on line 1002", p)
	}
}

func TestHugeDocumentBlamesAliasesOnlyIfUsed(t *testing.T) {
	rest := strings.Repeat("- '"+strings.Repeat(",", 1000)+"'\n", maxMarks/1000)
	for line, want := range map[string]bool{"- *first\n": true, "- @\n": false} {
		p := Read([]byte("- &first [1]\n" + rest + line)).Problems()
		if len(p) != 1 || strings.Contains(p[0].Message, "cannot use aliases") != want {
			t.Errorf("%q: got %v", line, p)
		}
	}
}

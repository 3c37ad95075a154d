package diff

import (
	"slices"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/snapshot/plan"
)

func TestObjects(t *testing.T) {
	got := Objects([]plan.ObjectChange{
		{Kind: "records", Name: "a.example TXT", After: []byte(`[{"content":"x\n\u202ey","ttl":60}]`)},
		{Kind: "load_balancer", Name: "a", Before: []byte(`{"pools":["a","b"]}`), After: []byte(`{"pools":["a","b "],"sticky":{}}`)},
	}, 100)
	want := []Line{
		{Heading, "DNS records"},
		{Added, `a.example                 60  TXT   x\n\u202ey`},
		{Heading, "host a"},
		{Changed, "pools a, b → a, b "},
		{Changed, "sticky sessions added"},
		{Context, "pools:"},
		{Context, "  • a"},
		{Removed, "  • b"},
		{Added, `  • "b "`},
		{Added, "sticky: {}"},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCompareFoldsContextButNeverAChange(t *testing.T) {
	same := strings.Fields("1 2 3 4 5 6 7")
	got := Compare(same, append(same, strings.Repeat("é", maxWidth)+"end"))
	if len(got) != contextLines+3 || got[0].Kind != Gap || got[len(got)-1] != (Line{Added, "end"}) {
		t.Errorf("got %q", got)
	}
}

func TestWords(t *testing.T) {
	for _, tt := range []struct{ before, after, want string }{
		{"www 300 A 192.0.2.1", "www 60 A 192.0.2.17", "www [300] A 192.0.2.[1]|www [60] A 192.0.2.[17]"},
		{"body: café au lait", "body: thé au lait", "body: [café] au lait|body: [thé] au lait"},
		{"ttl: 1m", "ttl: 1m30s|sticky", "ttl: [1m]|ttl: [1m30s]|sticky"},
		{"nothing in common", "quite another line", "nothing in common|quite another line"},
		{"", "text", "|text"},
	} {
		var got []string
		for _, line := range Words(append(mark(Removed, strings.Split(tt.before, "|")), mark(Added, strings.Split(tt.after, "|"))...)) {
			text := ""
			for _, s := range line {
				if s.Changed {
					s.Text = "[" + s.Text + "]"
				}
				text += s.Text
			}
			got = append(got, text)
		}
		if got := strings.Join(got, "|"); got != tt.want {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}

package gitops

import (
	"fmt"
	"strings"
	"testing"
)

func TestMemoryLowersTheFileLimit(t *testing.T) {
	text := []byte("zone: example.com\nrecords:\n" + strings.Repeat(" a: {A: [x]}\n", 700_000))
	for memory, want := range map[uint64]string{1: "limit of 1000000 ", 1_024_000_000: "limit of 2000000 "} {
		r := Reader{Memory: memory}
		r.AddYAML("large.yaml", text)
		if _, p := r.Zones(); len(p) != 1 || !strings.Contains(p[0].Message, want) {
			t.Errorf("with %d bytes: got %v, want %q", memory, p, want)
		}
	}
}

func TestRecordLimit(t *testing.T) {
	text := []byte(`{"zone":"example.com","records":{"a":{"TXT":[`)
	for i := range 250_000 {
		text = fmt.Appendf(text, `"%06d",`, i)
	}
	r := Reader{Memory: minMemory}
	r.AddJSON("large", append(text, `"last"]}}}`...))
	if _, p := r.Zones(); len(p) != 1 || !strings.Contains(p[0].Message, "limit of 250000 records") {
		t.Errorf("got %v, want the record limit", p)
	}
}

func TestFaultsOfOneRecordShareALine(t *testing.T) {
	var r Reader
	r.AddYAML("bad.yaml", []byte("zone: example.com\nrecords: {a: {MX: [x a..b.]}}\n"))
	if _, p := r.Zones(); len(p) != 1 || strings.Contains(p[0].Message, "\n") || !strings.Contains(p[0].Message, "; ") {
		t.Errorf("got %v", p)
	}
}

func TestProblemLimit(t *testing.T) {
	r := Reader{MaxProblems: 2}
	r.AddYAML("bad.yaml", []byte("zone: example.com\nrecords: {a: {A: [x, y, z]}}\n"))
	if _, p := r.Zones(); len(p) != 2 || p[1].Line != 2 {
		t.Errorf("got %v, want two problems on line 2", p)
	}
}

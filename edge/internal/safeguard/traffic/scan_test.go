package traffic

import (
	"testing"
	"time"
)

func TestScansAreLimited(t *testing.T) {
	var s scanner
	now := time.Unix(1e9, 0)
	begin := func() *scan { return s.begin(200, "text/html; charset=utf-8", "", func() time.Time { return now }) }
	var held []*scan
	for c := begin(); c != nil; c = begin() {
		held = append(held, c)
	}
	if len(held) != maxScans {
		t.Fatalf("%d bodies are held at once", len(held))
	}
	for _, c := range held {
		if list := s.end(c, false, now); list != "" {
			t.Errorf("an incomplete body has the needs %q", list)
		}
	}
	scanned, body := 0, make([]byte, 100_000)
	for range 1000 {
		now = now.Add(10 * time.Millisecond)
		if c := begin(); c != nil {
			c.write(body)
			s.end(c, true, now)
			scanned += len(body)
		}
	}
	if scanned < 9e6 || scanned > 11e6 {
		t.Errorf("the burst and ten seconds allowed %d bytes, want about 10 MB", scanned)
	}
}

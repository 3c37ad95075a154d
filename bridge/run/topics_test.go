package run

import (
	"strings"
	"testing"
	"time"
)

func TestFormerHolderNamesItsSlowTopics(t *testing.T) {
	x := watchedRoute{topics: []string{"press", "temp"}, intervals: map[string]time.Duration{"press": time.Second, "temp": time.Minute}}
	if note := x.describeSlow(10 * time.Second); !strings.Contains(note, "1 of 2 topics") || !strings.HasSuffix(note, `"temp"`) {
		t.Errorf("after a short trial, the note is %q", note)
	}
	if note := x.describeSlow(90 * time.Second); note != "" {
		t.Errorf("after a long trial, the note is %q", note)
	}
}

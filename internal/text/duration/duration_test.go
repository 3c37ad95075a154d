package duration

import (
	"strings"
	"testing"
	"time"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]time.Duration{"0": 0, "1.5h": 90 * time.Minute, "-1us": -time.Microsecond, "1w2d3h": 219 * time.Hour} {
		if got, err := Parse(text); err != nil || got != want {
			t.Errorf("%q: got %v, %v", text, got, err)
		}
	}
	for text, want := range map[string]string{"": "units", "30": "30s", "5 seconds": "units", "1d-1h": "units", "1.5d": "whole", "99999w": "100 years"} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

package cmdutil

import (
	"strings"
	"testing"
)

func TestCompleteID(t *testing.T) {
	const a, b = "0123abcd-0000-4000-8000-000000000000", "0123abff-0000-4000-8000-000000000000"
	complete := func(prefix string) (string, error) {
		return CompleteID("rollout", prefix, func() ([]string, error) { return []string{a, b}, nil }, func(id string) string { return id })
	}
	for prefix, want := range map[string]string{"0123ABC": a, b: b, "ffff": "ffff", "current": "current"} {
		if got, err := complete(prefix); got != want || err != nil {
			t.Errorf("%s: got %q, %v, want %q", prefix, got, err, want)
		}
	}
	if _, err := complete("0123"); err == nil || !strings.Contains(err.Error(), a+", "+b) {
		t.Errorf("an ambiguous prefix: got %v", err)
	}
}

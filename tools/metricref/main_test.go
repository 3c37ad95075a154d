package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReferenceIsCurrent(t *testing.T) {
	var want strings.Builder
	if err := writeReference(&want, "../.."); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile("../../docs/reference/metrics.md")
	if err != nil || string(page) != want.String() {
		t.Errorf("docs/reference/metrics.md is out of date; run make docs (%v)", err)
	}
}

// The label would otherwise be printed as the description.
func TestComputedHelpIsRefused(t *testing.T) {
	const file = `package p; var d = desc("guardyn_polls", "Polls of " + kind + ".", "result")`
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "p.go"), []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	metrics, err := metricsIn(dir)
	if err == nil || !strings.Contains(err.Error(), "guardyn_polls") {
		t.Errorf("got %v and the error %v, want an error that names the metric", metrics, err)
	}
}

package main

import (
	"os"
	"testing"
)

func TestReferenceIsCurrent(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/problems.md")
	if err != nil || string(page) != reference() {
		t.Errorf("docs/reference/problems.md is out of date; run make docs (%v)", err)
	}
}

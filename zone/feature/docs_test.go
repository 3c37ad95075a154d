package feature

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestSpecificationListsEveryFeature(t *testing.T) {
	const page = "docs/spec/node-protocol.md"
	text, err := os.ReadFile("../../" + page)
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "\n## Features\n")
	section, _, _ = strings.Cut(section, "\n#")

	firstCell := regexp.MustCompile("(?m)^\\| `[^|]+")
	word := regexp.MustCompile(`\w+`)
	var listed []string
	for _, cell := range firstCell.FindAllString(section, -1) {
		listed = append(listed, word.FindAllString(cell, -1)...)
	}

	declared := Names()
	for _, name := range declared {
		if !slices.Contains(listed, name) {
			t.Errorf("%s lacks the feature %s; add it under \"Features\"", page, name)
		}
	}
	for _, name := range listed {
		if !slices.Contains(declared, name) {
			t.Errorf("%s lists the feature %s, which nodes do not declare", page, name)
		}
	}
}

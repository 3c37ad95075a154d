package zoneimport

import (
	"fmt"
	"iter"
	"regexp"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/text/newline"
	"github.com/guardyn-edge/guardyn/internal/text/strictyaml"
	"github.com/guardyn-edge/guardyn/internal/text/textfile"
	"github.com/guardyn-edge/guardyn/zone"
)

// This file reads IP lists in the plain format in which block lists are published: one
// address or prefix on each line, with comments that start with ";" or "#".

// entries yields the number and content of each line that has more than a comment.
func entries(text string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		number := 0
		for line := range strings.Lines(newline.ToLF(text)) {
			number++
			if comment := strings.IndexAny(line, ";#"); comment >= 0 {
				line = line[:comment]
			}
			if line = strings.TrimSpace(line); line != "" && !yield(number, line) {
				return
			}
		}
	}
}

// yamlListStart matches the first line of a YAML or JSON collection, but not an address ending in "::".
var yamlListStart = regexp.MustCompile(`^[-{\[%?]|[^:]:(\s|$)|^(kind|items)\b`)

// IsPlainList reports whether decoded text is meant as a plain list rather than as YAML or JSON.
func IsPlainList(text string) bool {
	for _, first := range entries(text) {
		return !yamlListStart.MatchString(first)
	}
	return true
}

func checkEntry(item string) error {
	_, err := zone.ParsePrefix(item)
	switch {
	case err == nil:
		return nil
	case strings.Contains(item, "\x00"):
		return textfile.ErrNUL
	case strings.HasPrefix(item, textfile.Mark):
		return textfile.ErrMark
	}
	return fmt.Errorf("%w; write one on each line, and start comments with ; or #", err)
}

// ParseList returns the addresses and prefixes in decoded text, and a problem for each invalid line.
func ParseList(text string) (items []string, problems []strictyaml.Problem) {
	for line, item := range entries(text) {
		if err := checkEntry(item); err != nil {
			if problems = append(problems, strictyaml.Problem{Line: line, Message: err.Error()}); len(problems) == strictyaml.MaxProblems {
				break
			}
			continue
		}
		items = append(items, item)
	}
	return items, problems
}

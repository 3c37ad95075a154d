package diff

import (
	"regexp"
	"slices"
	"strings"

	"github.com/aymanbagabas/go-udiff/lcs"
)

// Span is a part of a line's text.
type Span struct {
	Text    string
	Changed bool
}

const (
	// maxBlock is the most lines of one replacement that are compared word by word.
	maxBlock = 20
	// maxSpans limits the markup of one line.
	maxSpans = 11
)

var token = regexp.MustCompile(`[\pL\pM\pN_]+| +|(?s:.)`)

// Words splits each line into spans. Where added lines follow removed ones, it marks the words that
// differ.
func Words(lines []Line) [][]Span {
	spans := make([][]Span, len(lines))
	for i, l := range lines {
		spans[i] = []Span{{Text: l.Text}}
	}
	skip := func(i int, k Kind) int {
		for i < len(lines) && lines[i].Kind == k {
			i++
		}
		return i
	}
	for start := 0; start < len(lines); {
		middle := skip(start, Removed)
		end := skip(middle, Added)
		if start < middle && middle < end && end-start <= maxBlock {
			before, after := tokens(lines[start:middle]), tokens(lines[middle:end])
			removed, added := make([]bool, len(slices.Concat(before...))), make([]bool, len(slices.Concat(after...)))
			for _, d := range lcs.DiffLines(slices.Concat(before...), slices.Concat(after...)) {
				copy(removed[d.Start:], slices.Repeat([]bool{true}, d.End-d.Start))
				copy(added[d.ReplStart:], slices.Repeat([]bool{true}, d.ReplEnd-d.ReplStart))
			}
			markWords(spans[start:middle], before, removed)
			markWords(spans[middle:end], after, added)
		}
		start = max(end, start+1)
	}
	return spans
}

func tokens(lines []Line) (all [][]string) {
	for _, l := range lines {
		all = append(all, token.FindAllString(l.Text, -1))
	}
	return all
}

// markWords replaces the spans of each line, unless so much of it changed that marks would not help.
func markWords(spans [][]Span, lines [][]string, changed []bool) {
	for i, words := range lines {
		var line []Span
		same, all := 0, 0
		for j, w := range words {
			if n := len(line) - 1; n >= 0 && line[n].Changed == changed[j] {
				line[n].Text += w
			} else {
				line = append(line, Span{w, changed[j]})
			}
			if strings.TrimSpace(w) != "" {
				if all++; !changed[j] {
					same++
				}
			}
		}
		if changed = changed[len(words):]; 3*same >= all && len(line) <= maxSpans {
			spans[i] = line
		}
	}
}

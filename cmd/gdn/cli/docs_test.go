package cli_test

import (
	"bytes"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli"
)

// block is one fenced block of a document.
type block struct {
	page     string
	line     int // of the fence
	language string
	text     string
}

func readBlocks(t *testing.T, path string) []block {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var blocks []block
	open := false
	number := 0
	for line := range strings.Lines(string(text)) {
		number++
		switch language, fence := strings.CutPrefix(line, "```"); {
		case fence && open:
			open = false
		case fence:
			open = true
			blocks = append(blocks, block{page: path, line: number, language: strings.TrimSpace(language)})
		case open:
			blocks[len(blocks)-1].text += line
		}
	}
	return blocks
}

// matches compares output with what a document shows: … stands for the rest of a line, or, alone on a line,
// for any lines. Spaces at the ends of lines do not count.
func matches(want, got string) bool {
	var pattern strings.Builder
	pattern.WriteString(`\A`)
	for line := range strings.Lines(want) {
		if line == "…\n" {
			pattern.WriteString(`(.*\n)*?`)
			continue
		}
		parts := strings.Split(strings.TrimRight(line, " \n"), "…")
		for i := range parts {
			parts[i] = regexp.QuoteMeta(parts[i])
		}
		pattern.WriteString(strings.Join(parts, `.*`) + ` *\n`)
	}
	pattern.WriteString(`\z`)
	return regexp.MustCompile(pattern.String()).MatchString(got)
}

func TestMatches(t *testing.T) {
	tests := []struct {
		name, want, got string
		ok              bool
	}{
		{"same", "a\nb\n", "a\nb\n", true},
		{"other", "a\n", "b\n", false},
		{"more", "a\n", "a\nb\n", false},
		{"rest of a line", "a (…)\n", "a (b)\n", true},
		{"any lines", "a\n…\nd\n", "a\nb\nc\nd\n", true},
		{"no lines", "a\n…\n", "a\n", true},
		{"nothing shown, something printed", "", "a\n", false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := matches(tt.want, tt.got); got != tt.ok {
				t.Errorf("matches(%q, %q) = %v", tt.want, tt.got, got)
			}
		})
	}
}

func TestCommandReferenceIsCurrent(t *testing.T) {
	want, err := os.ReadFile("../../../docs/reference/commands.md")
	if err != nil {
		t.Fatal(err)
	}
	var got bytes.Buffer
	if err := cli.WriteReference(&got); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(want, got.Bytes()) {
		t.Error("docs/reference/commands.md is not what the commands say: run make docs")
	}
}

package strictyaml

import (
	"bytes"
	"iter"
	"regexp"

	"github.com/guardyn-edge/guardyn/internal/text/newline"
	"github.com/guardyn-edge/guardyn/internal/text/textfile"
)

// Source is the text of one document of a file.
type Source struct {
	text        []byte
	linesBefore int
}

// sourceOf decodes a file. The YAML library accepts every line ending, but this package also counts
// lines and splits documents.
func sourceOf(data []byte) Source { return Source{text: newline.ToLF(textfile.Decode(data))} }

// documentStart matches the lines that can begin a document. YAML forbids "---" at the start of a line
// within a value, so finding it needs no parser.
var documentStart = regexp.MustCompile(`^(---(\s|$)|%YAML[ \t]+1\.\d\s)`)

// Split yields the documents of a file, and at least one. An empty document stays with its neighbour.
func Split(data []byte) iter.Seq[Source] {
	return func(yield func(Source) bool) {
		text := sourceOf(data).text
		var start, linesBefore int // of the current document
		next := 0                  // the start of the following one, once its marker has been seen
		hasContent := false
		for at, line := range (part{text: text}).lines() {
			if hasContent && next == 0 && documentStart.Match(line) {
				next = at
			}
			if line[0] == '%' || (line[0] != ' ' && markerLine.Match(line)) {
				continue
			}
			hasContent = true
			if next == 0 {
				continue
			}
			if !yield(Source{text[start:next], linesBefore}) {
				return
			}
			linesBefore += bytes.Count(text[start:next], []byte("\n"))
			start, next = next, 0
		}
		yield(Source{text[start:], linesBefore})
	}
}

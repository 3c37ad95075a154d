package strictyaml

import (
	"bytes"
	"fmt"
)

const (
	// MaxValues is the default limit on the scalars, sequences and mappings in a document.
	MaxValues = 2_000_000
	// maxCollections limits the documents that are decoded whole, where "{}" becomes a large struct.
	maxCollections = 100_000
	// maxMarks limits the text that is parsed as one tree, which takes up to 400 bytes for each mark.
	maxMarks = 750_000
	// Aliases may add expansionFactor times the size of the source, up to maxExpansion bytes.
	expansionFactor = 100
	maxExpansion    = 16 << 20
	// A source larger than largeSource is parsed in parts of about partSize bytes.
	largeSource = 512 << 10
	partSize    = 32 << 10
)

type limits struct{ values, expansion int }

func limitsFor(source []byte, values int) limits {
	return limits{values, expansionFactor * min(len(source), maxExpansion/expansionFactor)}
}

func (l limits) tooManyValues() Problem {
	return Problem{0, fmt.Sprintf("the file exceeds the limit of %d values or lines, which keeps it within memory; "+
		"split it, or load DNS records with gdn zone import", l.values)}
}

var tooDense = fmt.Sprintf("this part of the file exceeds the limit of %d separators and comments; "+
	"write one item on each line, without brackets or aliases", maxMarks)

// fitsTree reports whether text is small enough to parse as one tree. It counts the characters that
// can introduce nodes, so it may overestimate.
func fitsTree(text []byte) bool {
	marks := 0
	for i, c := range text {
		switch c {
		case ',', '[', '{', '?', '#', '&', '*':
			marks++
		case ':', '-':
			// Within a word, as in an IPv6 address, these are ordinary characters.
			if i == 0 || i+1 == len(text) || text[i+1] <= ' ' || text[i+1] > '~' || bytes.IndexByte([]byte(`"']} `), text[i-1]) >= 0 {
				marks++
			}
		}
	}
	if bytes.Contains(text, escapedSlash) {
		marks *= 2 // parse builds two trees
	}
	return marks <= maxMarks
}

package zone

import (
	"fmt"
	"strings"
)

// parseAlias parses the content of an ALIAS record: an optional type, A or AAAA, and a target.
func parseAlias(content string, in nameBase) (string, error) {
	words := fields(content)
	if len(words) == 1 {
		return parseNumbersAndTarget(content, in)
	}
	if len(words) != 2 || !strings.EqualFold(words[0], "A") && !strings.EqualFold(words[0], "AAAA") {
		return "", fmt.Errorf("got %d fields; expected a target, with A or AAAA before it to serve only that type", len(words))
	}
	target, err := foldTarget(words[1], in)
	return strings.ToUpper(words[0]) + " " + target, err
}

// AliasType returns TypeA or TypeAAAA for a normalised ALIAS record that is limited to that type, as
// in "A lb.example.net". It returns 0 for every other record.
func AliasType(r Record) RRType {
	switch {
	case r.Type != TypeALIAS:
	case strings.HasPrefix(r.Content, "A "):
		return TypeA
	case strings.HasPrefix(r.Content, "AAAA "):
		return TypeAAAA
	}
	return 0
}

// lastWord returns the name at the end of normalised content, in which spaces are escaped.
func lastWord(content string) string { return content[strings.LastIndexByte(content, ' ')+1:] }

package site

import (
	"errors"
	"maps"
	"net/textproto"
	"slices"
	"strings"
)

// ParseHeader parses "Name: value" into a canonical name and a value, which is empty for a removal.
// [Write] validates both.
func ParseHeader(line string) (name, value string, err error) {
	name, value, ok := strings.Cut(line, ":")
	name = strings.TrimSpace(name)
	if !ok || name == "" || strings.HasPrefix(name, "-") {
		// The text is omitted because it may contain a credential.
		return "", "", errors.New("write 'Name: value' to set a header, or 'Name:' to remove it")
	}
	return textproto.CanonicalMIMEHeaderKey(name), strings.TrimSpace(value), nil
}

// HeaderLines returns headers in the form that ParseHeader reads, by name.
func HeaderLines(headers map[string]string) (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		lines = append(lines, strings.TrimSpace(name+": "+headers[name]))
	}
	return lines
}

// Package idn converts international domain names to Unicode for display and search.
package idn

import (
	"regexp"
	"strings"

	"golang.org/x/net/idna"
	"golang.org/x/text/unicode/norm"
)

var aLabel = regexp.MustCompile(`\bxn--[a-z0-9-]+`)

// Unicode replaces the valid A-labels in text with their U-labels. Different names can look the same
// in Unicode, so show the result only beside text.
func Unicode(text string) string {
	return aLabel.ReplaceAllStringFunc(text, func(label string) string {
		if u, err := idna.Display.ToUnicode(label); err == nil {
			return u
		}
		return label
	})
}

// Contains reports whether the Unicode form of text contains part, ignoring case.
func Contains(text, part string) bool {
	return strings.Contains(strings.ToLower(Unicode(text)), strings.ToLower(norm.NFC.String(part)))
}

package mailpolicy

import (
	"regexp"
	"strings"
)

// whitespace is what may surround the parts of a tag list.
const whitespace = " \t\r\n"

// tag is an item of the list that DKIM and DMARC records consist of (RFC 6376 §3.2).
type tag struct{ name, value string }

var tagName = regexp.MustCompile(`^[A-Za-z]\w*$`)

// parseTags returns the tags of a record, and the items that are not of the form name=value. Like most
// receivers, it skips empty items.
func parseTags(text string) (tags []tag, malformed []string) {
	for item := range strings.SplitSeq(text, ";") {
		item = strings.Trim(item, whitespace)
		name, value, hasValue := strings.Cut(item, "=")
		name = strings.Trim(name, whitespace)
		switch {
		case hasValue && tagName.MatchString(name):
			tags = append(tags, tag{name, strings.Trim(value, whitespace)})
		case item != "":
			malformed = append(malformed, item)
		}
	}
	return tags, malformed
}

// tagValues returns the values of tags by name.
func tagValues(tags []tag) (map[string]string, *Fault) {
	values := map[string]string{}
	for _, t := range tags {
		if _, repeated := values[t.name]; repeated {
			return nil, unusable("the tag "+quote(t.name)+" appears twice (RFC 6376 §3.2)", "keep only one")
		}
		values[t.name] = t.value
	}
	return values, nil
}

func malformedTag(item string, severity Severity) *Fault {
	return &Fault{severity, quote(item) + " is not a tag", "write name=value, with a semicolon between tags"}
}

func withoutWhitespace(s string) string {
	return strings.Join(strings.FieldsFunc(s, func(r rune) bool { return strings.ContainsRune(whitespace, r) }), "")
}

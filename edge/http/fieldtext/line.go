package fieldtext

import (
	"errors"
	"strings"
)

// Field is a header line of HTTP/1.1. Name is the canonical form of Spelling.
type Field struct{ Name, Spelling, Value string }

var (
	errNoName = errors.New("header line has no name")
	errName   = errors.New("header name contains whitespace or an invalid character")
	errValue  = errors.New("header value contains a control character")
)

// Parse parses a header line without its CRLF (RFC 9112 §5).
func Parse(line string) (Field, error) {
	colon := strings.IndexByte(line, ':')
	if colon <= 0 {
		return Field{}, errNoName
	}
	name, valid := Canonical(line[:colon])
	if !valid {
		return Field{}, errName
	}
	value := Trim(line[colon+1:])
	if !ValidValue(value) {
		return Field{}, errValue
	}
	return Field{name, line[:colon], value}, nil
}

// Trim removes leading and trailing spaces and tabs.
func Trim(s string) string {
	for len(s) > 0 && (s[0] == ' ' || s[0] == '\t') {
		s = s[1:]
	}
	for len(s) > 0 && (s[len(s)-1] == ' ' || s[len(s)-1] == '\t') {
		s = s[:len(s)-1]
	}
	return s
}

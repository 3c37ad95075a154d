package strictyaml

import (
	"bytes"
	"strings"
	"unicode/utf8"
)

// The YAML parser counts all of lineBreaks as ending a line. Decoding has already replaced CR.
const (
	unicodeBreaks = "\u0085\u2028\u2029"
	lineBreaks    = "\n" + unicodeBreaks
)

// cursor moves forward through UTF-8 text, counting lines and columns from 1 as the parser does.
type cursor struct {
	rest         []byte
	line, column int
}

func (c *cursor) peek() rune {
	r, _ := utf8.DecodeRune(c.rest)
	return r
}

func (c *cursor) next() {
	r, size := utf8.DecodeRune(c.rest)
	c.rest = c.rest[size:]
	c.column++
	if strings.ContainsRune(lineBreaks, r) {
		c.line, c.column = c.line+1, 1
	}
}

func (c *cursor) seek(line, column int) {
	for len(c.rest) > 0 && (c.line < line || c.line == line && c.column < column) {
		c.next()
	}
}

func (c *cursor) restOfLine() []byte {
	if i := bytes.IndexAny(c.rest, lineBreaks); i >= 0 {
		return c.rest[:i]
	}
	return c.rest
}

// skipAnchor moves from the "&" of an anchor to the value that it marks.
func (c *cursor) skipAnchor(name string) {
	c.seek(c.line, c.column+1+len(name))
	for strings.ContainsRune(" \t#"+lineBreaks, c.peek()) {
		if c.peek() == '#' {
			c.seek(c.line+1, 1)
		} else {
			c.next()
		}
	}
}

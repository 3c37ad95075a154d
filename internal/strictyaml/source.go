package strictyaml

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// lineBreaks are the characters that the YAML parser counts as ending a line.
const lineBreaks = "\n\r\u0085\u2028\u2029"

// toUTF8 converts UTF-16 text to UTF-8. It leaves malformed input for the parser to reject.
func toUTF8(data []byte) []byte {
	var order binary.ByteOrder
	switch {
	case bytes.HasPrefix(data, []byte{0xFF, 0xFE}):
		order = binary.LittleEndian
	case bytes.HasPrefix(data, []byte{0xFE, 0xFF}):
		order = binary.BigEndian
	default:
		return data
	}
	units := make([]uint16, len(data)/2)
	for i := range units {
		units[i] = order.Uint16(data[2*i:])
	}
	runes := utf16.Decode(units)
	if len(data)%2 != 0 || !slices.Equal(utf16.Encode(runes), units) {
		return data
	}
	return []byte(string(runes))
}

// cursor moves forward through UTF-8 text, counting lines and columns from 1 as the parser does.
type cursor struct {
	rest         []byte
	line, column int
}

func newCursor(source []byte) cursor {
	return cursor{bytes.TrimPrefix(source, []byte("\uFEFF")), 1, 1}
}

func (c *cursor) peek() rune {
	r, _ := utf8.DecodeRune(c.rest)
	return r
}

func (c *cursor) next() {
	r, size := utf8.DecodeRune(c.rest)
	c.rest = c.rest[size:]
	c.column++
	if strings.ContainsRune(lineBreaks, r) && (r != '\r' || c.peek() != '\n') {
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

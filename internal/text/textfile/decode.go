// Package textfile reads text files as editors and shells on any platform save them.
package textfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"unicode/utf8"
)

const bom = "\uFEFF"

// sampleUnits is how many code units decide the encoding of a text without a byte order mark.
const sampleUnits = 4096

// An encoding is a form of UTF-16 or UTF-32.
type encoding struct {
	width int // bytes per code unit
	order binary.ByteOrder
}

// UTF-32 comes first, because its little-endian byte order mark starts with that of UTF-16.
var encodings = []encoding{
	{4, binary.LittleEndian}, {4, binary.BigEndian}, {2, binary.LittleEndian}, {2, binary.BigEndian},
}

// Decode returns data as UTF-8 with LF line endings and without byte order marks. It detects UTF-16
// and UTF-32 with or without a mark, and fails only if such text is damaged. In other input, octets
// that are not valid UTF-8 pass through, because a zone file may contain any octet.
//
// Decode does not modify data, but the result may share its memory.
func Decode(data []byte) ([]byte, error) {
	text, err := ToUTF8(data)
	if err != nil {
		return nil, err
	}
	// Concatenating files leaves byte order marks at the start of inner lines.
	for _, ending := range []string{"\r\n", "\r", "\n" + bom} {
		if bytes.Contains(text, []byte(ending)) {
			text = bytes.ReplaceAll(text, []byte(ending), []byte("\n"))
		}
	}
	return text, nil
}

// ToUTF8 is like Decode, but preserves line endings.
func ToUTF8(data []byte) ([]byte, error) {
	for _, e := range encodings {
		if e.matches(data) {
			var err error
			if data, err = e.decode(data); err != nil {
				return nil, err
			}
			break
		}
	}
	for bytes.HasPrefix(data, []byte(bom)) {
		data = data[len(bom):]
	}
	return data, nil
}

// HasBOM reports whether data starts with the byte order mark of UTF-16 or UTF-32.
func HasBOM(data []byte) bool {
	return slices.ContainsFunc(encodings, func(e encoding) bool { return e.hasBOM(data) })
}

func (e encoding) hasBOM(data []byte) bool { return len(data) >= e.width && e.unit(data) == '\uFEFF' }

func (e encoding) unit(data []byte) rune {
	if e.width == 2 {
		return rune(e.order.Uint16(data))
	}
	return rune(e.order.Uint32(data))
}

// matches reports whether data starts with e's byte order mark, or with units of which more than a
// quarter are ASCII text. Each such unit has a zero byte, which is rare in any 8-bit text.
func (e encoding) matches(data []byte) bool {
	if e.hasBOM(data) {
		return true
	}
	units, ascii := min(len(data)/e.width, sampleUnits), 0
	if bytes.IndexByte(data[:units*e.width], 0) < 0 { // every ASCII character would have one
		return false
	}
	for i := range units {
		switch r := e.unit(data[i*e.width:]); {
		case r >= ' ' && r <= '~', r == '\t', r == '\n', r == '\r':
			ascii++
		case r == 0:
			return false
		}
	}
	return 4*ascii > units && (ascii > 1 || len(data) == e.width)
}

func (e encoding) decode(data []byte) ([]byte, error) {
	text := make([]byte, 0, len(data)/e.width)
	for len(data) > 0 {
		r, size := e.character(data)
		if size == 0 {
			return nil, &DamagedError{8 * e.width, 1 + bytes.Count(text, []byte("\n"))}
		}
		text, data = utf8.AppendRune(text, r), data[size:]
	}
	return text, nil
}

// A DamagedError reports invalid UTF-16 or UTF-32.
type DamagedError struct{ Bits, Line int }

func (e *DamagedError) Error() string {
	return fmt.Sprintf("the UTF-%d text is damaged or truncated at line %d; save the file again as UTF-8", e.Bits, e.Line)
}

// Package testtext encodes test fixtures as different editors and shells save them.
package testtext

import (
	"encoding/binary"
	"strings"
	"unicode/utf16"
)

// Encodings returns text in each supported encoding and line ending, by name.
func Encodings(text string) map[string][]byte {
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	return map[string][]byte{
		"LF":       []byte(text),
		"CRLF":     []byte(crlf),
		"CR":       []byte(strings.ReplaceAll(text, "\n", "\r")),
		"BOM":      []byte("\uFEFF" + text),
		"UTF-16LE": encode(binary.LittleEndian, "\uFEFF"+crlf),
		"UTF-16BE": encode(binary.BigEndian, "\uFEFF"+text),
	}
}

// Unsupported returns text in the encodings that parsers refuse at the first NUL, by name.
func Unsupported(text string) map[string][]byte {
	utf32LE, _ := binary.Append(nil, binary.LittleEndian, []rune("\uFEFF"+text))
	utf32BE, _ := binary.Append(nil, binary.BigEndian, []rune("\uFEFF"+text))
	return map[string][]byte{
		"UTF-16LE without BOM": encode(binary.LittleEndian, text),
		"UTF-16BE without BOM": encode(binary.BigEndian, text),
		"UTF-32LE":             utf32LE,
		"UTF-32BE":             utf32BE,
	}
}

func encode(order binary.AppendByteOrder, text string) (data []byte) {
	for _, unit := range utf16.Encode([]rune(text)) {
		data = order.AppendUint16(data, unit)
	}
	return data
}

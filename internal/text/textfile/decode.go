// Package textfile reads files up to a size limit, and turns their bytes into UTF-8.
package textfile

import (
	"bytes"
	"errors"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Mark is the byte order mark in decoded text.
const Mark = "\uFEFF"

// Parsers report these characters, which decoding leaves in a file of an unsupported form.
var (
	// ErrNUL is for UTF-32, and for UTF-16 without a mark.
	ErrNUL = errors.New("found a NUL character; save the file as UTF-8")
	// ErrMark is for files that each had a mark, and were then joined.
	ErrMark = errors.New("found a byte order mark inside the file; remove it")
)

// Check returns ErrNUL or ErrMark for decoded text that has one, for readers without a parser that would.
func Check(text []byte) error {
	if bytes.IndexByte(text, 0) >= 0 {
		return ErrNUL
	}
	if bytes.Contains(text, []byte("\n"+Mark)) || bytes.Contains(text, []byte("\r"+Mark)) {
		return ErrMark
	}
	return nil
}

// NewReader removes a leading byte order mark from r, and converts UTF-16 that has one. Any other
// bytes pass through, because a zone file or a log may contain any octet.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// Decode is like NewReader for data in memory.
func Decode(data []byte) []byte {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), data) // these transformers reject nothing
	return text
}

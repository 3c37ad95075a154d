// Package newline lets a parser end a line at CR, LF or CRLF, by giving it LF for each.
package newline

import (
	"bytes"
	"io"
)

// ToLF returns text with every line ending as LF. It does not modify text.
func ToLF[T string | []byte](text T) T {
	if bytes.IndexByte([]byte(text), '\r') < 0 {
		return text
	}
	converted, _ := io.ReadAll(NewReader(bytes.NewReader([]byte(text)))) // only the source could fail
	return T(converted)
}

// NewReader is like ToLF for a stream.
func NewReader(r io.Reader) io.Reader { return &reader{in: r} }

type reader struct {
	in      io.Reader
	afterCR bool // a CRLF can span two reads
}

func (r *reader) Read(p []byte) (int, error) {
	n, err := r.in.Read(p)
	kept := 0
	for _, c := range p[:n] {
		endsCRLF := r.afterCR && c == '\n'
		r.afterCR = c == '\r'
		if endsCRLF {
			continue
		}
		if c == '\r' {
			c = '\n'
		}
		p[kept] = c
		kept++
	}
	return kept, err
}

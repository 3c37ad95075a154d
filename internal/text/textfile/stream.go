package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"unicode/utf16"
	"unicode/utf8"
)

// NewReader returns a reader of the text that Decode would return for the contents of r. It uses a
// fixed amount of memory. Damaged text causes a *DamagedError.
func NewReader(r io.Reader) io.Reader {
	return &stream{in: bufio.NewReaderSize(r, 4*sampleUnits), line: 1, lineStart: true}
}

type stream struct {
	in       *bufio.Reader
	started  bool
	encoding encoding // zero for UTF-8
	out      bytes.Buffer
	err      error

	line               int
	lineStart, afterCR bool
}

func (s *stream) Read(p []byte) (int, error) {
	for s.out.Len() == 0 {
		if s.err != nil {
			return 0, s.err
		}
		s.fill()
	}
	return s.out.Read(p)
}

// fill decodes one buffer of input.
func (s *stream) fill() {
	var data []byte
	data, s.err = s.in.Peek(s.in.Size())
	for _, e := range encodings {
		if !s.started && s.encoding.width == 0 && e.matches(data) {
			s.encoding = e
		}
	}
	s.started = true
	end := len(data)
	if s.err == nil {
		end -= utf8.UTFMax // so that no character is cut
	} else if !errors.Is(s.err, io.EOF) {
		return
	}
	at := 0
	for at < end {
		text, size := s.character(data[at:])
		if size == 0 {
			s.err = &DamagedError{8 * s.encoding.width, s.line}
			return
		}
		at += size
		s.write(text)
	}
	_, _ = s.in.Discard(at) // they are buffered
}

// character returns the UTF-8 form of the first character and its size in data, which is 0 if it
// is damaged. In 8-bit text, any octet is a character.
func (s *stream) character(data []byte) (text []byte, size int) {
	if s.encoding.width == 0 {
		if size = 1; bytes.HasPrefix(data, []byte(bom)) {
			size = len(bom)
		}
		return data[:size], size
	}
	r, size := s.encoding.character(data)
	return utf8.AppendRune(s.out.AvailableBuffer(), r), size
}

func (s *stream) write(text []byte) {
	afterCR := s.afterCR
	switch s.afterCR = text[0] == '\r'; {
	case text[0] == '\n' && afterCR, s.lineStart && string(text) == bom:
	case text[0] == '\n', s.afterCR:
		s.out.WriteByte('\n')
		s.line, s.lineStart = s.line+1, true
	default:
		s.out.Write(text)
		s.lineStart = false
	}
}

// character returns the first character of data and its size, which is 0 if it is damaged.
func (e encoding) character(data []byte) (r rune, size int) {
	if len(data) < e.width {
		return 0, 0
	}
	r, size = e.unit(data), e.width
	if e.width == 2 && utf16.IsSurrogate(r) && len(data) >= 4 {
		if pair := utf16.DecodeRune(r, e.unit(data[2:])); pair != utf8.RuneError {
			r, size = pair, 4
		}
	}
	if !utf8.ValidRune(r) {
		return 0, 0
	}
	return r, size
}

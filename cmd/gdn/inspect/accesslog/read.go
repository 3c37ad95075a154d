// Package accesslog reads the access logs of other web servers, in their usual text and JSON formats,
// and lists of URLs. It uses a fixed amount of memory.
package accesslog

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"

	"github.com/guardyn-edge/guardyn/internal/text/newline"
	"github.com/guardyn-edge/guardyn/internal/text/textfile"
)

// maxLine allows for a Caddy entry with the largest headers that it usually accepts.
const maxLine = 256 << 10

// Kind classifies a line.
type Kind uint8

// The kinds of lines.
const (
	// Unreadable is a line in no known format.
	Unreadable Kind = iota
	// Other is a valid line without a request for a path, such as a failed handshake or a server's message.
	Other
	// Request is a line with a request.
	Request
)

// Entry is one line of a log.
type Entry struct {
	Line int // counts from 1
	Kind Kind
	// HasNUL marks an unreadable line that may be in an unsupported encoding.
	HasNUL bool
	// Host is in lower case and has no port. It is empty if the format has none.
	Host   string
	Method string
	// Target is the path and query as the client sent them, with any bytes outside ASCII escaped.
	Target    string
	UserAgent string
	Status    int // 0 if it is unknown, as in a list of URLs
}

// Reader reads the entries of one log.
type Reader struct {
	text *bufio.Reader
	line int
}

// unsupported lists the compressors that logrotate is often set to use, by the start of their output.
var unsupported = map[string]string{"\x28\xb5\x2f\xfd": "zstd", "\xfd7zXZ\x00": "xz", "BZh": "bzip2"}

// NewReader returns a reader of a log, which may be compressed with gzip.
func NewReader(r io.Reader) (*Reader, error) {
	buffered := bufio.NewReader(r)
	start, err := buffered.Peek(6)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	for magic, program := range unsupported {
		if bytes.HasPrefix(start, []byte(magic)) {
			return nil, fmt.Errorf("the log is compressed with %s; pipe it through %[1]s -dc, and read standard input", program)
		}
	}
	r = buffered
	if bytes.HasPrefix(start, []byte("\x1f\x8b")) {
		if r, err = gzip.NewReader(buffered); err != nil {
			return nil, fmt.Errorf("read the gzip header: %w", err)
		}
	}
	text := newline.NewReader(textfile.NewReader(r))
	return &Reader{text: bufio.NewReaderSize(text, maxLine)}, nil
}

// Next returns the entry of the next line that is not blank, or io.EOF.
func (r *Reader) Next() (Entry, error) {
	for {
		r.line++
		line, err := r.text.ReadSlice('\n')
		tooLong := errors.Is(err, bufio.ErrBufferFull)
		for errors.Is(err, bufio.ErrBufferFull) {
			_, err = r.text.ReadSlice('\n')
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return Entry{}, fmt.Errorf("line %d: %w", r.line, err)
		}
		if tooLong {
			return Entry{Line: r.line}, nil
		}
		// A file that was truncated while its server wrote to it begins with zeros.
		line = bytes.Trim(line, " \t\n\x00")
		if len(line) > 0 {
			e := parse(string(line))
			e.Line = r.line
			e.HasNUL = e.Kind == Unreadable && bytes.IndexByte(line, 0) >= 0
			return e, nil
		}
		if err != nil {
			return Entry{}, err
		}
	}
}

package cgi

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// maxStderr limits the error output that is retained of one response. It holds a message and the start
// of its stack trace.
const maxStderr = 2 << 10

// The content of an END_REQUEST record (§5.5).
const (
	endRequestSize       = 8
	protocolStatusOffset = 4
	requestComplete      = 0
)

var errNotFastCGI = errors.New("it is not FastCGI")

// Decoder extracts a script's output from the records of a response. The zero value is ready to use.
//
// Only END_REQUEST ends a response. An empty STDOUT record means nothing, because PHP-FPM omits it at
// the end, and can send one when its buffer is full.
type Decoder struct {
	// Stderr holds the start of the error output.
	Stderr []byte

	header [HeaderSize]byte
	filled int // bytes of header
	// These describe what remains of the record once its header is complete.
	kind             recordType
	content, padding int

	ended bool
}

// Ended reports whether the response is complete.
func (d *Decoder) Ended() bool { return d.ended }

// Decode consumes the next bytes of a response, which may end anywhere in a record. It moves the output
// among them to b[:n]. It must not be called after an error.
func (d *Decoder) Decode(b []byte) (n int, err error) {
	for rest := b; len(rest) > 0 && !d.ended; {
		var used int
		switch {
		case d.content > 0:
			used = min(d.content, len(rest))
			switch piece := rest[:used]; d.kind {
			case typeStdout:
				n += copy(b[n:], piece)
			case typeStderr:
				space := maxStderr - len(d.Stderr)
				d.Stderr = append(d.Stderr, piece[:min(used, space)]...)
			default:
				err = d.readEnd(piece)
			}
			d.content -= used
		case d.padding > 0:
			used = min(d.padding, len(rest))
			d.padding -= used
		default:
			used = copy(d.header[d.filled:], rest)
			d.filled += used
			if d.filled == HeaderSize {
				err = d.beginRecord()
			}
		}
		if err != nil {
			return n, err
		}
		rest = rest[used:]
	}
	return n, nil
}

func (d *Decoder) beginRecord() error {
	d.filled = 0
	d.kind = recordType(d.header[1])
	id := binary.BigEndian.Uint16(d.header[2:])
	d.content = int(binary.BigEndian.Uint16(d.header[4:]))
	d.padding = int(d.header[6])
	switch {
	case d.header[0] != version:
		return errNotFastCGI
	case id != requestID:
		return fmt.Errorf("a FastCGI record belongs to request %d, which was not sent", id)
	case d.kind == typeStdout, d.kind == typeStderr, d.kind == typeEndRequest && d.content == endRequestSize:
		return nil
	}
	return fmt.Errorf("unexpected FastCGI record of type %d and length %d", d.kind, d.content)
}

// readEnd consumes a piece of the END_REQUEST record.
func (d *Decoder) readEnd(piece []byte) error {
	offset := endRequestSize - d.content
	for i, value := range piece {
		if offset+i == protocolStatusOffset && value != requestComplete {
			return fmt.Errorf("the server rejected the request with FastCGI status %d", value)
		}
	}
	d.ended = len(piece) == d.content
	return nil
}

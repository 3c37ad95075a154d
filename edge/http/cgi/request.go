package cgi

import (
	"encoding/binary"
	"errors"
)

// This file encodes the requests and decodes the responses of a FastCGI 1.0 responder, with one
// request on each connection. Section numbers refer to the FastCGI specification.

const (
	version   = 1
	requestID = 1
	responder = 1 // the role

	// HeaderSize is the size of a record's header (§3.3).
	HeaderSize = 8
	// maxContent is the most that the length field of a record can express.
	maxContent = 1<<16 - 1
)

type recordType byte

const (
	typeBeginRequest recordType = 1
	typeEndRequest   recordType = 3
	typeParams       recordType = 4
	typeStdin        recordType = 5
	typeStdout       recordType = 6
	typeStderr       recordType = 7
)

func appendHeader(b []byte, kind recordType, length int) []byte {
	return append(b, version, byte(kind), 0, requestID, byte(length>>8), byte(length), 0, 0)
}

// AppendStdinHeader appends what precedes length bytes of the request body, which must be under 64 KiB.
// A length of 0 ends the body.
func AppendStdinHeader(b []byte, length int) []byte { return appendHeader(b, typeStdin, length) }

// ErrTooLarge reports a variable that does not fit in one record.
var ErrTooLarge = errors.New("a header or the URL exceeds FastCGI's limit of 64 KiB")

// Params builds the records that precede the request body.
//
// The specification lets a variable continue in the next record, but PHP-FPM parses each record
// separately. If a header were split, a visitor could inject variables. Params never splits one.
type Params struct {
	out    []byte
	record int // the offset of the open record's content
	err    error
}

// Begin starts a request at the end of b. It asks the server to close the connection afterwards.
//
// The worker then waits until the node closes it too. FCGI_KEEP_CONN and a further record would save that
// wait, but PHP-FPM's status page would count each request twice, and ever more workers as active.
func Begin(b []byte) Params {
	body := [8]byte{1: responder}
	b = appendHeader(b, typeBeginRequest, len(body))
	p := Params{out: append(b, body[:]...)}
	p.openRecord()
	return p
}

func (p *Params) openRecord() {
	p.out = appendHeader(p.out, typeParams, 0)
	p.record = len(p.out)
}

// nextRecord fills in the length of the open record, and opens another.
func (p *Params) nextRecord() {
	header := p.out[p.record-HeaderSize:]
	binary.BigEndian.PutUint16(header[4:], uint16(len(p.out)-p.record))
	p.openRecord()
}

// Add appends a variable, whose value is the concatenation of parts (§3.4).
func (p *Params) Add(name string, parts ...string) {
	length := 0
	for _, part := range parts {
		length += len(part)
	}
	const twoLongLengths = 8
	size := twoLongLengths + len(name) + length
	if size > maxContent {
		p.err = ErrTooLarge
		return
	}
	if len(p.out)-p.record+size > maxContent {
		p.nextRecord()
	}
	out := appendLength(p.out, len(name))
	out = appendLength(out, length)
	out = append(out, name...)
	for _, part := range parts {
		out = append(out, part...)
	}
	p.out = out
}

func appendLength(b []byte, n int) []byte {
	if n < 1<<7 {
		return append(b, byte(n))
	}
	return binary.BigEndian.AppendUint32(b, uint32(n)|1<<31)
}

// End returns the records, or ErrTooLarge. At least one variable must have been added.
func (p *Params) End() ([]byte, error) {
	p.nextRecord() // an empty record ends the stream
	return p.out, p.err
}

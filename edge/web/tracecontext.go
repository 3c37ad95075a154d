package web

import (
	"net/http"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/http/http1"
)

// W3C Trace Context header names in canonical form.
const (
	traceparentField = "Traceparent"
	tracestateField  = "Tracestate"
)

const (
	traceparentLen = len("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01")
	// maxTracestate limits the forwarded tracestate in bytes (W3C Trace Context §3.3.1.5). Entries
	// longer than longStateMember are dropped first to meet it. maxStateMembers limits the number
	// of entries.
	maxTracestate   = 512
	maxStateMembers = 32
	longStateMember = 128
)

// traceparent flags (W3C Trace Context §3.2.2.5). flagRandom is defined in Level 2.
const (
	flagSampled = 1 << iota
	flagRandom
)

// traceContext is a parsed traceparent header.
type traceContext struct {
	trace  [16]byte
	parent [8]byte
	flags  byte
}

// parseTraceparent parses traceparent (W3C Trace Context §3.2, §4.3). Version 00 must match
// exactly. Extra fields in later versions are ignored.
func parseTraceparent(values []string) (c traceContext, ok bool) {
	if len(values) != 1 || len(values[0]) < traceparentLen {
		return c, false
	}
	s := values[0]
	var version, flags [1]byte
	ok = s[2] == '-' && s[35] == '-' && s[52] == '-' &&
		unhex(version[:], s[:2]) && unhex(c.trace[:], s[3:35]) && unhex(c.parent[:], s[36:52]) && unhex(flags[:], s[53:55]) &&
		version[0] != 0xff && c.trace != [16]byte{} && c.parent != [8]byte{} &&
		(len(s) == traceparentLen || version[0] != 0 && s[traceparentLen] == '-')
	c.flags = flags[0]
	return c, ok
}

// unhex decodes lower-case hex digits into dst and reports whether they were valid.
func unhex(dst []byte, digits string) bool {
	for i := range dst {
		high, low := hexDigit(digits[2*i]), hexDigit(digits[2*i+1])
		if high > 15 || low > 15 {
			return false
		}
		dst[i] = high<<4 | low
	}
	return true
}

func hexDigit(c byte) byte {
	switch {
	case '0' <= c && c <= '9':
		return c - '0'
	case 'a' <= c && c <= 'f':
		return c - 'a' + 10
	}
	return 16
}

// String formats c as a version 00 traceparent, clearing unknown flags.
func (c traceContext) String() string {
	b := append(make([]byte, 0, traceparentLen), "00-"...)
	b = append(appendHex(b, c.trace[:]), '-')
	b = append(appendHex(b, c.parent[:]), '-')
	return string(appendHex(b, []byte{c.flags & (flagSampled | flagRandom)}))
}

func appendHex(b, octets []byte) []byte {
	const digits = "0123456789abcdef"
	for _, o := range octets {
		b = append(b, digits[o>>4], digits[o&15])
	}
	return b
}

// readTraceContext returns the caller's trace context and removes invalid trace headers from h. An
// invalid tracestate does not affect traceparent (W3C Trace Context §3.3.1). A tracestate without a
// valid traceparent is removed.
func readTraceContext(h http.Header) (c traceContext, ok bool) {
	if values, is := h[traceparentField]; is {
		if c, ok = parseTraceparent(values); !ok {
			delete(h, traceparentField)
		}
	}
	if values, is := h[tracestateField]; is {
		var kept []string
		if ok {
			kept = keptTracestate(values)
		}
		if kept == nil {
			delete(h, tracestateField)
		} else {
			h[tracestateField] = kept
		}
	}
	return c, ok
}

// keptTracestate returns the tracestate to forward, truncated if necessary. It returns nil if
// values is malformed or empty.
func keptTracestate(values []string) []string {
	members, size := 0, -1
	for _, v := range values {
		size += len(v) + 1
		for part := range strings.SplitSeq(v, ",") {
			part = http1.Trim(part)
			if part == "" {
				continue
			}
			if members++; members > maxStateMembers || !isStateMember(part) {
				return nil
			}
		}
	}
	switch {
	case members == 0:
		return nil
	case size <= maxTracestate:
		return values
	}
	list := make([]string, 0, members)
	size = -1
	for _, v := range values {
		for part := range strings.SplitSeq(v, ",") {
			if part = http1.Trim(part); part != "" {
				list = append(list, part)
				size += len(part) + 1
			}
		}
	}
	// Drop long entries first, then the oldest, which are at the end (W3C Trace Context §3.3.1.5).
	for _, longer := range []int{longStateMember, 0} {
		for i := len(list) - 1; i >= 0 && size > maxTracestate; i-- {
			if len(list[i]) > longer {
				size -= len(list[i]) + 1
				list = append(list[:i], list[i+1:]...)
			}
		}
	}
	if len(list) == 0 {
		return nil
	}
	return []string{strings.Join(list, ",")}
}

// isStateMember reports whether s is a valid tracestate entry, using the wider Level 2 syntax (W3C
// Trace Context §3.3.1.3).
func isStateMember(s string) bool {
	key, value, found := strings.Cut(s, "=")
	if !found || key == "" || len(key) > 256 || value == "" || len(value) > 256 {
		return false
	}
	for i := range len(key) {
		switch c := key[i]; {
		case 'a' <= c && c <= 'z', '0' <= c && c <= '9':
		case i > 0 && (c == '_' || c == '-' || c == '*' || c == '/' || c == '@'):
		default:
			return false
		}
	}
	for i := range len(value) {
		if c := value[i]; c < ' ' || c > '~' || c == '=' {
			return false
		}
	}
	return true
}

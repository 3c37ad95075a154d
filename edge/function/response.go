package function

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/textproto"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"
)

// Response is the HTTP response produced by a function.
type Response struct {
	// Status is from 200 to 599.
	Status int
	// Header holds the function's headers except Status and Content-Length. It may include
	// hop-by-hop headers.
	Header http.Header
	Body   []byte
	Usage  Usage

	release func()
}

// Close releases the memory reserved for the body. Call it once, when the body is no longer needed.
func (r *Response) Close() { r.release() }

// Usage reports the resources used by a call.
type Usage struct {
	Time   time.Duration // includes waiting
	Memory int64         // final memory size in bytes
	Output int           // bytes on standard output
	// Stderr holds the last 4 KiB written to standard error.
	Stderr []byte
}

// Limits on the response header section.
const (
	maxHead   = 64 << 10
	maxFields = 256
)

var errNoHead = errors.New("output must start with headers, including Status, Content-Type or Location, followed " +
	"by an empty line")

// parseAnswer parses a CGI response (RFC 3875 §6) with LF or CRLF line endings. The returned body
// aliases out.
func parseAnswer(out []byte) (*Response, error) {
	r := &Response{Header: make(http.Header, 4)}
	cgi, fields := false, 0
	for at := 0; ; {
		end := bytes.IndexByte(out[at:min(len(out), maxHead)], '\n')
		if end < 0 {
			if len(out) > maxHead {
				return nil, fmt.Errorf("response headers exceed %d bytes", maxHead)
			}
			return nil, errNoHead
		}
		line := string(bytes.TrimSuffix(out[at:at+end], []byte{'\r'}))
		if at += end + 1; line == "" {
			r.Body = out[at:]
			break
		}
		name, value, ok := strings.Cut(line, ":")
		if !ok || !httpguts.ValidHeaderFieldName(name) {
			return nil, errNoHead
		}
		if value = textproto.TrimString(value); !httpguts.ValidHeaderFieldValue(value) {
			return nil, fmt.Errorf("response header %s has an invalid value", strconv.Quote(name))
		}
		if fields++; fields > maxFields {
			return nil, fmt.Errorf("response has more than %d headers", maxFields)
		}
		switch name = http.CanonicalHeaderKey(name); name {
		case "Status":
			if r.Status != 0 {
				return nil, errors.New("response has more than one Status header")
			}
			code, _, _ := strings.Cut(value, " ")
			status, err := strconv.Atoi(code)
			if err != nil || len(code) != 3 || status < 200 || status > 599 {
				return nil, fmt.Errorf("response status must be between 200 and 599, got %s", strconv.Quote(value))
			}
			r.Status, cgi = status, true
			continue
		case "Content-Length":
			continue // the actual body length is used instead
		case "Content-Type", "Location":
			if len(r.Header[name]) > 0 {
				return nil, fmt.Errorf("response has more than one %s header", name)
			}
			cgi = true
		}
		r.Header[name] = append(r.Header[name], value)
	}
	if !cgi {
		return nil, errNoHead
	}
	if r.Status == 0 {
		if r.Status = http.StatusOK; len(r.Header["Location"]) > 0 {
			r.Status = http.StatusFound
		}
	}
	return r, nil
}

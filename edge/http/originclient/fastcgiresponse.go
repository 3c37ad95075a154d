package originclient

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"

	"github.com/guardyn-edge/guardyn/edge/http/cgi"
	"github.com/guardyn-edge/guardyn/edge/http/http1"
)

// scriptOutput reads what a script writes. It returns io.EOF only after a complete response.
type scriptOutput struct {
	conn     *conn
	decoder  cgi.Decoder
	received bool // any bytes have arrived
}

// Read implements io.Reader. It can resume after a timeout.
func (o *scriptOutput) Read(p []byte) (int, error) {
	for !o.decoder.Ended() {
		n, err := o.conn.Read(p)
		if n == 0 && err != nil {
			return 0, unexpectedEOF(err)
		}
		o.received = true
		n, err = o.decoder.Decode(p[:n])
		if err != nil {
			return 0, malformed(err.Error())
		}
		if o.decoder.Ended() {
			// The worker waits for this, so it must not depend on how fast the visitor reads.
			o.conn.tcp.Close()
		}
		if n > 0 {
			return n, nil
		}
	}
	return 0, io.EOF
}

// Stderr returns the start of what the script of c has written to its error output.
func Stderr(c *Call) []byte { return c.output.decoder.Stderr }

// ErrScriptUnknown reports that PHP-FPM cannot find or open a file that the node has found.
var ErrScriptUnknown = errors.New("PHP-FPM cannot see the script")

// lacksScript reports whether a response comes from PHP-FPM itself, because it could not start the script.
// Its text is the only sign of that. Scripts log what visitors send, but after the words "PHP message".
func lacksScript(status int, stderr, body []byte) bool {
	if status != http.StatusNotFound && status != http.StatusForbidden {
		return false
	}
	if bytes.HasPrefix(stderr, []byte("Primary script unknown")) {
		return true
	}
	// Permissions and open_basedir can cause a warning first, so the body must confirm this message.
	isOwnPage := string(body) == "Access denied.\n" || string(body) == "No input file specified.\n"
	return isOwnPage && bytes.Contains(stderr, []byte("Unable to open primary script"))
}

// impliedStatusLine turns the header section of a CGI response into that of an HTTP response.
const impliedStatusLine = "HTTP/1.1 200 OK\r\n"

// readScriptHead is like readHead for FastCGI.
func (c *Call) readScriptHead(conn *conn) (received bool, err error) {
	c.output = scriptOutput{conn: conn}
	in := append(c.in[:0], impliedStatusLine...)
	in, n, err := c.readSection(conn, &c.output, in)
	if err != nil {
		return c.output.received, err
	}
	h, rest := &c.Head, in[n:]
	if err := h.parseCGI(string(in[:n])); err != nil {
		return true, err
	}
	if s := c.Request.Script; lacksScript(h.Status, Stderr(c), rest) {
		return true, fmt.Errorf("%w %s%s", ErrScriptUnknown, s.Root, s.Name)
	}
	ended := c.output.decoder.Ended()
	if ended && !h.forbidsBody(c.Request.Method) {
		if err := h.fitLength(rest); err != nil {
			return true, err
		}
	}
	c.awaitBody(conn, !ended)
	c.body.begin(&c.output, h, c.Request.Method, c.in, rest)
	c.body.announce, c.body.conn = true, conn
	return true, nil
}

// parseCGI parses the header section of a script (RFC 3875 §6.3), which follows impliedStatusLine.
func (h *Head) parseCGI(head string) error {
	if err := h.parse(head); err != nil {
		return err
	}
	if h.repaired && len(h.Fields) == 0 {
		return malformed("the script's output has no headers")
	}
	// Records frame the body, even if a script has copied Transfer-Encoding from another response.
	h.Chunked, h.keepAlive = false, false

	isStatus := func(f Field) bool { return f.Name == "Status" }
	first := slices.IndexFunc(h.Fields, isStatus)
	if first < 0 {
		// The visitor also follows a local redirect (§6.2.2), so that the target's password applies.
		if h.Get("Location") != "" {
			h.Status, h.Reason = http.StatusFound, "Found"
		}
		return nil
	}
	value := h.Fields[first].Value
	status, _, err := parseStatusLine("HTTP/1.1 " + value)
	if err != nil || status < http.StatusOK {
		return malformed("the Status header has no final status code")
	}
	h.Status, h.Reason = status, http1.Trim(value[len("200"):])
	if h.Reason == "" {
		h.Reason = http.StatusText(status)
	}
	h.Fields = slices.DeleteFunc(h.Fields, isStatus)
	return nil
}

// fitLength checks Content-Length against the whole body, or adds that header.
func (h *Head) fitLength(body []byte) error {
	switch size := int64(len(body)); {
	case h.Length < 0:
		h.Length = size
		h.Fields = append(h.Fields, Field{"Content-Length", strconv.Itoa(len(body))})
	case h.Length > size:
		return malformed("the body is shorter than its Content-Length")
	}
	return checkExcess(body[h.Length:])
}

// checkExcess examines output beyond Content-Length. White space is harmless, and common after a final
// "?>". Other output is an error, because the visitor would get a truncated body.
func checkExcess(excess []byte) error {
	if len(bytes.TrimLeft(excess, " \t\r\n")) > 0 {
		return malformed("the body is longer than its Content-Length")
	}
	return nil
}

// nextOfScript is like bodyReader.next, but a body with a length also needs its END_REQUEST record.
func (c *Call) nextOfScript() ([]byte, error) {
	b := &c.body
	if c.output.decoder.Ended() {
		b.announce = false // nothing is left to wait for
	}
	p, err := b.next()
	if b.state != bodyEnded || c.Head.forbidsBody(c.Request.Method) {
		return p, err
	}
	for {
		if err := checkExcess(b.in); err != nil {
			return nil, err
		}
		b.in = nil
		if len(p) > 0 {
			return p, nil // the script may work for a long time after its last byte
		}
		if err := b.fill(); err != nil {
			return nil, err
		}
	}
}

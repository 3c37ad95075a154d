package web

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/edge/http1"
	"github.com/guardyn-edge/guardyn/internal/fieldname"
)

// errBrokenOff is wrapped by errors for truncated origin responses.
var errBrokenOff = errors.New("the origin response was truncated")

// relay sends the response in t to the client. It returns false if only part of it could be sent.
func (x *exchange) relay(c *originConn, t *transit) bool {
	if x.early {
		x.closeConnection()
	}
	announced := x.answerHeader(&t.head)
	b := &t.body
	x.cache.whole = b.state == bodyEnded || b.state == bodyCounted && b.left <= int64(len(b.in))
	x.respond(t.head.status)
	if b.state == bodyToTheEnd || b.state == bodyChunkSize {
		// A body of unknown length may be an event stream, so flush before waiting for more data.
		pending := true
		b.waits = func() {
			if pending {
				x.w.flush()
				pending = false
			}
		}
		return x.relayBody(b, &pending) && x.relayTrailer(b.trailer, announced)
	}
	return x.relayBody(b, nil)
}

// relayBody copies the body to the client. If pending is not nil, it is set after each write.
func (x *exchange) relayBody(b *originBody, pending *bool) bool {
	if b.state == bodyEnded {
		return true
	}
	if b.state != bodyCounted || b.left > int64(len(b.in)) {
		buf := x.server.buffers.Get()
		defer x.server.buffers.Put(buf)
		b.buf = buf
	}
	for {
		p, err := b.next()
		if len(p) > 0 {
			if _, err := x.w.Write(p); err != nil {
				return false // the client disconnected
			}
			if pending != nil {
				*pending = true
			}
		}
		switch {
		case err == io.EOF:
			if len(b.in) == 0 {
				b.in = nil // it points into the pooled buffer
			}
			return true
		case err != nil:
			x.brokenOff(err)
			return false
		}
	}
}

// brokenOff records a truncated response as an origin error, unless the client caused it. It
// flushes buffered data, which aborting would otherwise discard.
func (x *exchange) brokenOff(err error) {
	if !x.left() && (x.body == nil || x.body.failure() == nil) {
		x.result.Err = err
		x.originErr = fmt.Errorf("%w after %d bytes: %w", errBrokenOff, max(x.w.bytes, x.w.sunk), err)
		x.tryFailed(x.originErr)
		x.server.counters.originErrors.Add(1)
	}
	x.w.flush()
}

// respond sends the origin's headers, which must already be in x.w.Header(), or hands the response
// to the cache. Either way, the caller then writes the body to x.w.
func (x *exchange) respond(status int) {
	x.came(status)
	if x.cache.on && x.cacheAnswer(status) {
		return
	}
	x.begin(status)
}

// begin runs the response phase rules and writes the status and headers.
func (x *exchange) begin(status int) {
	x.runResponsePhases()
	if h := x.w.Header(); len(h["Content-Type"]) == 0 {
		h["Content-Type"] = nil // disable net/http's content sniffing on HTTP/2
	}
	x.w.WriteHeader(status)
}

// came records the status and latency of an origin response.
func (x *exchange) came(status int) {
	now := time.Now()
	x.result.Status, x.result.Latency = status, now.Sub(x.sent)
	x.meters.firstByte.Observe(now.Sub(x.asked))
	x.tryAnswered(status, now)
}

// runResponsePhases applies rules to the response headers and adds the sticky session cookie.
func (x *exchange) runResponsePhases() {
	h := x.w.Header()
	s := x.server
	for i := range s.phases {
		if p := &s.phases[i]; p.response != nil && x.zone.Rules != nil && !x.skipped[p.name] {
			p.response(x, p.name, h)
		}
	}
	if x.sticky != "" {
		h["Set-Cookie"] = append(h["Set-Cookie"], x.sticky)
	}
}

// answerHeader copies the origin's headers to the response, except hop-by-hop headers and those
// reserved for the node. It returns the declared trailer names.
func (x *exchange) answerHeader(a *answerHead) (announced []string) {
	h := x.w.Header()
	x.connection = a.connection
	values := make([]string, len(a.fields))
	for i := range a.fields {
		f := &a.fields[i]
		switch {
		case f.name == "Trailer" && a.chunked:
			announced = x.appendAnnounced(announced, f.value)
			continue
		case f.name == "Content-Length":
			if a.status == http.StatusNoContent || len(h[f.name]) > 0 {
				continue
			}
		case f.name == "Upgrade" && x.tellsUpgrade(a.status):
		case fieldname.HopByHop(f.name) || fieldname.Node(f.name) || listed(a.connection, f.name):
			continue
		}
		if v, ok := h[f.name]; ok {
			h[f.name] = append(v, f.value)
			continue
		}
		values[i] = f.value
		h[f.name] = values[i : i+1 : i+1]
	}
	if len(announced) > 0 {
		h["Trailer"] = []string{strings.Join(announced, ", ")}
	}
	return announced
}

// tellsUpgrade reports whether to forward the Upgrade header of a 426 response. If so, it adds the
// matching Connection option (RFC 9110 §7.8, §15.5.22).
func (x *exchange) tellsUpgrade(status int) bool {
	tells := status == http.StatusUpgradeRequired && x.r.ProtoMajor == 1 // HTTP/2 forbids Upgrade (RFC 9113 §8.2.2)
	if h := x.w.Header(); tells && !http1.Lists(h["Connection"], "upgrade") {
		h["Connection"] = append(h["Connection"], "Upgrade")
	}
	return tells
}

// listed reports whether the Connection header lists name.
func listed(connection []string, name string) bool {
	return len(connection) > 0 && http1.Lists(connection, name)
}

// appendAnnounced appends the forwardable names in a Trailer header value (RFC 9110 §6.6.2).
func (x *exchange) appendAnnounced(names []string, value string) []string {
	for part := range strings.SplitSeq(value, ",") {
		if name := http.CanonicalHeaderKey(http1.Trim(part)); x.trailerPasses(name) {
			names = append(names, name)
		}
	}
	return names
}

// trailerPasses reports whether a trailer may be forwarded. Framing headers, reserved headers and
// those listed in Connection may not.
func (x *exchange) trailerPasses(name string) bool {
	return fieldname.SettableInRequest(name) && !listed(x.connection, name)
}

// relayTrailer forwards the response trailers.
func (x *exchange) relayTrailer(trailer []field, announced []string) bool {
	if len(trailer) == 0 && len(announced) == 0 {
		return true
	}
	if x.w.sink != nil {
		if len(trailer) == 0 {
			return true
		}
		if toClient, left := x.trailed(); left || !toClient {
			return !left
		}
	}
	x.w.flush() // otherwise net/http adds Content-Length to a short HTTP/2 body
	h := x.w.Header()
	for _, name := range announced {
		delete(h, name) // remove any header with the same name
	}
	for _, f := range trailer {
		if !x.trailerPasses(f.name) {
			continue
		}
		name := http.TrailerPrefix + f.name
		for _, a := range announced {
			if a == f.name {
				name = f.name
			}
		}
		h[name] = append(h[name], f.value)
	}
	return true
}

// interim forwards a 1xx response other than 100 Continue (RFC 9110 §15.2).
func (x *exchange) interim(a *answerHead) {
	if a.status == http.StatusContinue {
		// The client gets its own 100 Continue when the body is first read.
		if x.pump != nil {
			x.pump.continued()
		}
		return
	}
	h := x.w.Header()
	before := maps.Clone(h)
	clear(h)
	x.answerHeader(a)
	delete(h, "Content-Length")
	x.w.WriteHeader(a.status)
	clear(h)
	maps.Copy(h, before)
}

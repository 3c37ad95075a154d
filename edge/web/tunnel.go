package web

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"

	"github.com/guardyn-edge/guardyn/edge/http/http1"
	"github.com/guardyn-edge/guardyn/edge/http/originclient"
)

// tunnel completes a protocol upgrade (RFC 9110 §7.8) and relays data until either side fails or
// both close. Response phase rules apply to the 101 response.
func (x *exchange) tunnel(call *originclient.Call) {
	a := &call.Head
	if !x.tunnelSlot || !validSwitch(x.r.Header["Upgrade"], a) {
		x.originFailed(call, fmt.Errorf("%w: invalid or unrequested protocol upgrade", originclient.ErrMalformed))
		return
	}
	// An HTTP/3 client has sent no key, so the node must check the reply to its own (RFC 6455 §4.1).
	if x.r.ProtoMajor == 3 && a.Get(webSocketAcceptHeader) != webSocketAccept(x.rule.Header.Get(webSocketKeyHeader)) {
		x.originFailed(call, fmt.Errorf("%w: Sec-WebSocket-Accept does not match the key", originclient.ErrMalformed))
		return
	}
	t, ok := call.Tunnel()
	defer t.Close()
	if !ok {
		x.originFailed(call, errors.New("the request ended before the protocol upgrade"))
		return
	}
	h := x.w.Header()
	x.answerHeader(a)
	delete(h, "Content-Length")
	x.recordResponse(call)
	if f := x.visit.Fingerprint; f != nil {
		f.Head(a.Status, h)
		f.Await()
		t.OnData = f.Await
	}
	x.runResponsePhases(a.Status)
	client, open := x.hijack(a)
	if client == nil {
		x.originFailed(call, fmt.Errorf("%w: cannot upgrade an HTTP/2 client connection", originclient.ErrMalformed))
		return
	}
	defer client.Close()
	// The origin closes first, because closing a TLS connection can wait for its client.
	end := func() {
		t.Close()
		client.Close()
	}
	stop := x.becomeTunnel(end)
	defer stop()
	// The next process cannot serve HTTP/3 while a WebSocket holds the UDP port.
	if x.r.ProtoMajor == 3 {
		disarm := context.AfterFunc(x.server.http3.draining, end)
		defer disarm()
	}
	x.w.status = http.StatusSwitchingProtocols
	if err := open(t.Buffered); err != nil {
		return
	}
	x.endTrace(x.server.config.Now()) // a tunnel may last for days
	// A view holds every zone, so each tunnel would keep a whole old configuration in memory.
	x.view, x.cache.View = nil, nil
	x.w.bytes += int64(len(t.Buffered))
	x.w.bytes += t.Join(client)
}

// hijack takes over the client's connection or stream, or returns nil if its protocol has no upgrades.
// open sends the response headers, and then the data that arrived with those of the origin.
func (x *exchange) hijack(a *originclient.Head) (client net.Conn, open func(data []byte) error) {
	switch w := x.w.ResponseWriter.(type) {
	case *http3Writer:
		x.w.addNodeHeaders()
		w.conn.flow.setAccount(x.windows())
		stream := w.hijack()
		return stream, stream.open
	case *http1.Response:
		h := w.Header()
		h["Connection"], h["Upgrade"] = []string{"Upgrade"}, []string{a.Get("Upgrade")}
		x.w.addNodeHeaders()
		conn := w.Hijack()
		return conn, func(data []byte) error {
			_, err := conn.Write(append(switchingHead(h, a.Spellings), data...))
			return err
		}
	}
	return nil, nil
}

// switchingHead returns the status line and headers of a 101 response.
func switchingHead(h http.Header, spellings http1.Spellings) []byte {
	head := append(make([]byte, 0, 1024), "HTTP/1.1 101 Switching Protocols\r\n"...)
	for name, values := range h {
		for _, v := range values {
			head = originclient.AppendField(head, spellings.Of(name), v)
		}
	}
	return append(head, "\r\n"...)
}

// relayEvents is like relay for an event stream, which counts as a tunnel. Its origin connection is not
// reused.
func (x *exchange) relayEvents(call *originclient.Call) {
	if !x.tunnelSlot && !x.admitTunnel() {
		x.result.Status = call.Head.Status // the origin has done nothing wrong
		return
	}
	stop := x.becomeTunnel(call.Interrupter())
	defer stop()
	if !x.relay(call) {
		x.cache.Abort()
	}
}

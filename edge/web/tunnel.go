package web

import (
	"errors"
	"fmt"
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
	h["Connection"], h["Upgrade"] = []string{"Upgrade"}, []string{a.Get("Upgrade")}
	w, ok := x.w.ResponseWriter.(*http1.Response)
	if !ok {
		x.originFailed(call, fmt.Errorf("%w: cannot upgrade an HTTP/2 client connection", originclient.ErrMalformed))
		return
	}
	x.w.addNodeHeaders()
	client := w.Hijack()
	defer client.Close()
	// The origin closes first, because closing a TLS connection can wait for its client.
	stop := x.becomeTunnel(func() {
		t.Close()
		client.Close()
	})
	defer stop()
	x.w.status = http.StatusSwitchingProtocols
	head := append(make([]byte, 0, 1024), "HTTP/1.1 101 Switching Protocols\r\n"...)
	for name, values := range h {
		for _, v := range values {
			head = originclient.AppendField(head, a.Spellings.Of(name), v)
		}
	}
	head = append(append(head, "\r\n"...), t.Buffered...)
	if _, err := client.Write(head); err != nil {
		return
	}
	x.endTrace(x.server.config.Now()) // a tunnel may last for days
	// A view holds every zone, so each tunnel would keep a whole old configuration in memory.
	x.view, x.cache.View = nil, nil
	x.w.bytes += int64(len(t.Buffered))
	x.w.bytes += t.Join(client)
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

package web

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/http1"
	"github.com/guardyn-edge/guardyn/edge/internal/originclient"
)

// tunnel completes a WebSocket upgrade (RFC 6455 §4) and relays data until either side fails or
// both close. Response phase rules apply to the 101 response.
func (x *exchange) tunnel(call *originclient.Call) {
	t, ok := call.Tunnel()
	defer t.Close()
	if !ok {
		x.clientLeft()
	}
	a := &call.Head
	upgrade := a.Get("Upgrade")
	if len(x.r.Header["Upgrade"]) == 0 || !strings.EqualFold(upgrade, "websocket") ||
		!http1.Lists(a.Connection, "upgrade") || http1.Lists(a.Connection, "close") || a.Chunked || a.Length > 0 {
		x.originFailed(call, fmt.Errorf("%w: invalid or unrequested protocol upgrade", originclient.ErrMalformed))
		return
	}
	h := x.w.Header()
	x.answerHeader(a)
	delete(h, "Content-Length")
	x.recordResponse(call)
	x.runResponsePhases()
	h["Connection"], h["Upgrade"] = []string{"Upgrade"}, []string{upgrade}
	w, ok := x.w.ResponseWriter.(*http1.Response)
	if !ok {
		x.originFailed(call, fmt.Errorf("%w: cannot upgrade an HTTP/2 client connection", originclient.ErrMalformed))
		return
	}
	client := w.Hijack()
	defer client.Close()
	x.w.status = http.StatusSwitchingProtocols
	if x.w.version != "" {
		h[versionHeader] = []string{x.w.version}
	}
	head := append(make([]byte, 0, 1024), "HTTP/1.1 101 Switching Protocols\r\n"...)
	for name, values := range h {
		for _, v := range values {
			head = originclient.AppendField(head, name, v)
		}
	}
	head = append(append(head, "\r\n"...), t.Buffered...)
	if _, err := client.Write(head); err != nil {
		return
	}
	x.endTrace(x.server.config.Now()) // a WebSocket may last for days
	x.w.bytes += int64(len(t.Buffered))
	x.w.bytes += t.Join(client)
}

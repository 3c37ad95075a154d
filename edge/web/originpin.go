package web

import (
	"net"

	"github.com/guardyn-edge/guardyn/edge/http/originclient"
)

// pinsOf returns the pins of a connection that one of the server's listeners accepted, or nil.
func pinsOf(conn net.Conn) *originclient.PinSet {
	if c := clientConnOf(conn); c != nil {
		return &c.pins
	}
	return nil
}

// findPin sets x.pin if this request or an earlier one of the client used connection-bound
// authentication. It must run once, before the cache lookup, so that the cache and the choice of
// connection agree even if a concurrent HTTP/2 stream logs in.
func (x *exchange) findPin() {
	var s *originclient.PinSet
	if client := x.w.client; client != nil {
		s = pinsOf(client.NetConn())
	}
	if stream, ok := x.w.ResponseWriter.(*http3Writer); ok {
		s = &stream.conn.pins
	}
	x.pin = x.server.origins.FindPin(s, x.rule.Client, x.rule.Host, x.r.Header)
}

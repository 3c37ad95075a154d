package web

import (
	"context"
	"crypto/tls"
	"net"

	"github.com/guardyn-edge/guardyn/edge/internal/originclient"
)

// pinsOf returns the pins of a connection that one of the server's listeners accepted, or nil.
func pinsOf(conn net.Conn) *originclient.PinSet {
	switch c := conn.(type) {
	case *clientConn:
		return &c.pins
	case *handshakeConn:
		return &c.pins
	case *tls.Conn:
		return pinsOf(c.NetConn())
	}
	return nil
}

type pinsKey struct{}

// withPins makes the pins of an HTTP/2 connection available to its requests.
func withPins(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, pinsKey{}, pinsOf(conn))
}

// findPin sets x.pin if this request or an earlier one of the client used connection-bound
// authentication. It must run once, before the cache lookup, so that the cache and the choice of
// connection agree even if a concurrent HTTP/2 stream logs in.
func (x *exchange) findPin() {
	var s *originclient.PinSet
	if conn := x.w.conn; conn != nil {
		s = pinsOf(conn.NetConn())
	} else {
		s, _ = x.r.Context().Value(pinsKey{}).(*originclient.PinSet)
	}
	x.pin = x.server.origins.FindPin(s, x.rule.Client, x.rule.Host, x.r.Header)
}

// Package network lets a simulation replace the operating system's network.
//
// A process receives a Network in its configuration. Exported packages have no field for it, so that
// it stays out of their API. They get it from a Listener that they adopt, or from the context of
// their Run or Serve method.
package network

import (
	"context"
	"net"
	"net/http"
)

// A Network makes stream connections. A nil Network stands for the operating system's.
type Network interface {
	// Listen binds host:port. Port 0 picks a free port.
	Listen(address string) (Listener, error)
	// DialContext connects to host:port. A "udp" connection is a stream too.
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

// A Listener belongs to a Network. Unlike a socket, it has no UDP counterpart and cannot be passed
// to another process.
type Listener interface {
	net.Listener
	// Network returns the Network that made the listener.
	Network() Network
}

type contextKey struct{}

// NewContext returns a context that carries n, or ctx if n is nil.
func NewContext(ctx context.Context, n Network) context.Context {
	if n == nil {
		return ctx
	}
	return context.WithValue(ctx, contextKey{}, n)
}

// FromContext returns the Network that ctx carries, or nil.
func FromContext(ctx context.Context) Network {
	n, _ := ctx.Value(contextKey{}).(Network)
	return n
}

// Dial connects over n, or with d if n is nil. Either way, d.Control can reject the address. Over
// a Network it receives no socket.
func Dial(ctx context.Context, n Network, d *net.Dialer, network, address string) (net.Conn, error) {
	if n == nil {
		return d.DialContext(ctx, network, address)
	}
	if d.Control != nil {
		if err := d.Control(network, address, nil); err != nil {
			return nil, &net.OpError{Op: "dial", Net: network, Err: err}
		}
	}
	return n.DialContext(ctx, network, address)
}

// Transport returns a transport over n that leaves no idle connections. If n is nil it returns nil,
// which selects the default transport of an http.Client.
func Transport(n Network) http.RoundTripper {
	if n == nil {
		return nil
	}
	return &http.Transport{DialContext: n.DialContext, DisableKeepAlives: true}
}

package mqtt

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/coder/websocket"

	"github.com/guardyn-edge/guardyn/bridge/clientconn"
	"github.com/guardyn-edge/guardyn/internal/sys/socket"
)

// dialer opens connections to one broker.
type dialer struct {
	url *url.URL
	tls *tls.Config
}

func (d dialer) dial(ctx context.Context) (net.Conn, error) {
	switch d.url.Scheme {
	case "mqtt":
		c, err := clientconn.Dialer(0).DialContext(ctx, "tcp", d.url.Host)
		if err != nil {
			return nil, err
		}
		return socket.Direct(c), nil
	case "mqtts":
		c, err := (&tls.Dialer{NetDialer: clientconn.Dialer(0), Config: d.tls}).DialContext(ctx, "tcp", d.url.Host)
		if err != nil {
			return nil, err
		}
		return tlsConn{c.(*tls.Conn)}, nil
	case "ws", "wss":
		return d.webSocket(ctx)
	}
	return nil, fmt.Errorf("unsupported MQTT URL scheme %s", d.url.Scheme)
}

// webSocket dials MQTT over WebSocket (MQTT 5.0 §6).
func (d dialer) webSocket(ctx context.Context) (net.Conn, error) {
	transport := &http.Transport{
		TLSClientConfig: d.tls, DisableKeepAlives: true, Proxy: http.ProxyFromEnvironment, DialContext: clientconn.Dialer(0).DialContext,
	}
	u := *d.url
	if u.Path == "" {
		u.Path = "/mqtt"
	}
	c, _, err := websocket.Dial(ctx, u.String(), &websocket.DialOptions{
		HTTPClient: &http.Client{Transport: transport}, Subprotocols: []string{"mqtt"},
	})
	var request *url.Error
	if errors.As(err, &request) { // its text includes the query, which may hold a signature
		return nil, fmt.Errorf("WebSocket handshake: %w", request.Err)
	}
	if err != nil {
		return nil, err
	}
	if c.Subprotocol() != "mqtt" {
		return nil, errors.Join(errors.New("the server does not support MQTT over WebSocket"), c.CloseNow())
	}
	c.SetReadLimit(-1) // frames are streamed, and the codec limits what it stores
	// The connection must outlive the dial context. Only Close ends it.
	return webSocketConn{websocket.NetConn(context.WithoutCancel(ctx), c, websocket.MessageBinary), c}, nil
}

// tlsConn limits Close to disconnectTimeout. Otherwise crypto/tls waits five seconds to send its
// closing alert to a broker that has stopped reading.
type tlsConn struct{ *tls.Conn }

func (t tlsConn) Close() error {
	force := time.AfterFunc(disconnectTimeout, func() { _ = t.NetConn().Close() })
	defer force.Stop()
	return t.Conn.Close()
}

// webSocketConn skips the WebSocket closing handshake. Waiting for an unreachable broker could keep
// a session from stopping in time after it loses its lease.
type webSocketConn struct {
	net.Conn
	c *websocket.Conn
}

func (w webSocketConn) Close() error { return w.c.CloseNow() }

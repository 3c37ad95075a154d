package web

import (
	"context"
	"crypto/tls"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/edge/pool"
)

// origins is the HTTP client for origins. Its connections persist across configuration changes.
type origins struct {
	dialer        *dialer
	idle          idleConns
	headerTimeout time.Duration // response header timeout
	connects      pool.Histogram
	writeStall    time.Duration
	transits      sync.Pool // of *transit
	http2         *http2Conns
}

func newOrigins(c *Config, d *dialer) *origins {
	return &origins{
		dialer: d, headerTimeout: c.OriginHeaderTimeout, writeStall: c.WriteStall,
		idle:  idleConns{max: c.MaxIdleOriginConns, perKey: c.MaxIdleConnsPerOrigin, timeout: c.OriginIdleTimeout},
		http2: newHTTP2Conns(c),
	}
}

// close closes the pooled connections. HTTP/1.1 connections in use are closed when their exchange
// ends.
func (o *origins) close() {
	o.idle.close()
	o.http2.close()
}

// dial connects to t, performing a TLS handshake for https. It offers protocols through ALPN (RFC
// 7301) and returns the negotiated protocol, if any.
func (o *origins) dial(ctx context.Context, t *target, protocols []string) (c *originConn, protocol string, err error) {
	begun := time.Now()
	tcp, err := o.dialer.dialTarget(ctx, t)
	if err != nil {
		return nil, "", err
	}
	if !t.secure() {
		o.connects.Observe(time.Since(begun))
		return newOriginConn(tcp, tcp, t.key, o.writeStall), "", nil
	}
	config := o.dialer.tls.Clone()
	config.ServerName, config.NextProtos = strings.Trim(t.sni, "[]"), protocols
	secured := tls.Client(tcp, config)
	ctx, cancel := context.WithTimeout(ctx, o.dialer.wait)
	defer cancel()
	if err := secured.HandshakeContext(ctx); err != nil {
		tcp.Close()
		return nil, "", fmt.Errorf("TLS handshake with server name %s: %w", strconv.Quote(config.ServerName), err)
	}
	o.connects.Observe(time.Since(begun))
	return newOriginConn(secured, tcp, t.key, o.writeStall), secured.ConnectionState().NegotiatedProtocol, nil
}

// transit holds the pooled buffers for one origin request.
type transit struct {
	out []byte // request headers, followed by a small body
	// length is the request body size in bytes, noBody or chunkedBody. small is the number of body
	// bytes at the end of out.
	length int64
	small  int
	in     []byte // response headers and any data read with them
	head   answerHead
	body   originBody
}

const (
	// smallTransit is the initial size of each transit buffer. Larger headers grow it temporarily,
	// up to maxHeaderBytes.
	smallTransit = 4 << 10
	// maxSmallBody is the largest request body sent in the same write as the headers.
	maxSmallBody = 8 << 10
)

func (o *origins) transit() *transit {
	if t, ok := o.transits.Get().(*transit); ok {
		return t
	}
	return &transit{out: make([]byte, 0, smallTransit), in: make([]byte, smallTransit)}
}

// done returns t to the pool, unless its buffers have grown too large.
func (o *origins) done(t *transit) {
	if cap(t.out) > smallTransit+maxSmallBody || len(t.in) > 2*smallTransit {
		return
	}
	clear(t.head.fields) // drop references to the header text
	clear(t.head.connection)
	t.head = answerHead{fields: t.head.fields[:0], connection: t.head.connection[:0]}
	t.body = originBody{}
	o.transits.Put(t)
}

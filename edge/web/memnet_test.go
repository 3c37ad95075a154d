package web

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/test/support/memnet"
)

// memoryTest is a test whose context carries an in-memory network. The helpers that start nodes and
// origins use that network instead of sockets.
type memoryTest struct {
	testing.TB
	host *memnet.Host
}

func (t memoryTest) Context() context.Context { return network.NewContext(t.TB.Context(), t.host) }

// inMemory runs f in virtual time, on an in-memory network.
func inMemory(t *testing.T, f func(testing.TB)) {
	synctest.Test(t, func(t *testing.T) { f(memoryTest{t, memnet.New(64 << 10).Host("127.0.0.1")}) })
}

// memoryNode is a node with in-memory connections. It works in virtual time and needs no file
// descriptors.
type memoryNode struct {
	*node
	net    *memnet.Net
	host   *memnet.Host
	origin net.Listener // at memoryOrigin
}

const (
	// memoryOrigin is never dialled on the real network.
	memoryOrigin = "127.0.0.1:443"
	// Nothing listens at refusingOrigin on an in-memory network.
	refusingOrigin = "127.0.0.1:1"
	// Connections to unreachableOrigin time out.
	unreachableOrigin = "127.0.0.2:1"
)

func startMemoryNode(t *testing.T, bufferSize int, configure ...func(*Config)) *memoryNode {
	links := memnet.New(bufferSize)
	host := links.Host("127.0.0.1")
	origin, err := host.Listen(memoryOrigin)
	if err != nil {
		t.Fatal(err)
	}
	defaultGrace := func(c *Config) { c.Grace = 0 }
	n := startNode(memoryTest{t, host}, append([]func(*Config){defaultGrace}, configure...)...)
	context.AfterFunc(t.Context(), n.stop)
	return &memoryNode{node: n, net: links, host: host, origin: origin}
}

// serveOrigin serves HTTP/1.1 and h2c, or HTTPS if config is not nil.
func (n *memoryNode) serveOrigin(config *tls.Config, h http.HandlerFunc) {
	s := &http.Server{Handler: h, Protocols: new(http.Protocols), ErrorLog: silent}
	s.Protocols.SetHTTP1(true)
	s.Protocols.SetUnencryptedHTTP2(true)
	l := n.origin
	if config != nil {
		l = tls.NewListener(l, config)
	}
	go s.Serve(l)
	n.t.Cleanup(func() { s.Close() })
}

// send writes a raw request on a new connection.
func (n *memoryNode) send(request string) net.Conn {
	n.t.Helper()
	c, err := n.host.DialContext(n.t.Context(), "tcp", n.Addr().String())
	if err == nil {
		_, err = c.Write([]byte(request))
	}
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { c.Close() })
	return c
}

func (n *memoryNode) get(path string) reply {
	n.t.Helper()
	return readReplies(n.t, n.send("GET "+path+" HTTP/1.1\r\nHost: www.example.com\r\nConnection: close\r\n\r\n"))[0]
}

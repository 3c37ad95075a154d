package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"
)

// uploadLink delays bytes or datagrams, and loses none. Only QUIC sees the delay in its congestion
// control, so only QUIC has a slow start.
var uploadLink = link{delay: 50 * time.Millisecond, rate: 12_500_000}

const uploadSize = 32 << 20

func (b *bench) uploadRow() (row, error) {
	r := row{title: "upload at 100 ms, HTTP/2", unit: "MB/s", load: uploadHTTP2}
	return b.httpRow(r, "https", plainHost, only("nginx", b.proxies(true)))
}

// http3UploadRow compares the node's HTTP/3 with nginx's HTTP/2.
func (b *bench) http3UploadRow() (row, error) {
	if err := b.enableHTTP3(); err != nil {
		return row{}, err
	}
	r, err := b.uploadRow()
	r.title = "upload at 100 ms, HTTP/3"
	r.load = func(s server) (load, error) {
		if s.process == b.node {
			return uploadHTTP3(s)
		}
		return uploadHTTP2(s)
	}
	return r, err
}

// dialDelayed connects to a server through uploadLink.
func dialDelayed(network, address string) (net.Conn, error) {
	remote, err := net.Dial(network, address)
	if err != nil {
		return nil, err
	}
	near, far := net.Pipe()
	go uploadLink.carry(remote, far)
	go uploadLink.carry(far, remote)
	return near, nil
}

// clientTLS accepts the certificate that was made for this run.
func clientTLS(s server, protocol string) *tls.Config {
	return &tls.Config{ServerName: s.host, InsecureSkipVerify: true, NextProtos: []string{protocol}} //nolint:gosec // on loopback
}

// transportTo returns a transport for one protocol, whose connections come from dial.
func transportTo(s server, protocol string, dial func(network, address string) (net.Conn, error)) *http.Transport {
	return &http.Transport{
		TLSClientConfig: clientTLS(s, protocol), ForceAttemptHTTP2: protocol == "h2",
		DialContext: func(context.Context, string, string) (net.Conn, error) { return dial("tcp", s.addr) },
	}
}

func uploadHTTP2(s server) (load, error) {
	transport := transportTo(s, "h2", dialDelayed)
	defer transport.CloseIdleConnections()
	return upload(s, transport)
}

// datagrams is a net.PacketConn with one peer.
type datagrams struct{ net.Conn }

func (d datagrams) WriteTo(p []byte, _ net.Addr) (int, error) { return d.Write(p) }

func (d datagrams) ReadFrom(p []byte) (int, net.Addr, error) {
	n, err := d.Read(p)
	return n, d.RemoteAddr(), err
}

func uploadHTTP3(s server) (load, error) {
	link, err := dialDelayed("udp", s.addr)
	if err != nil {
		return load{}, err
	}
	defer link.Close()
	conn, err := quic.Dial(context.Background(), datagrams{link}, link.RemoteAddr(), clientTLS(s, http3.NextProtoH3), nil)
	if err != nil {
		return load{}, err
	}
	defer conn.CloseWithError(quic.ApplicationErrorCode(http3.ErrCodeNoError), "") //nolint:errcheck // the round is over
	return upload(s, new(http3.Transport).NewClientConn(conn))
}

// upload times one POST, after a request that opens the connection.
func upload(s server, transport http.RoundTripper) (load, error) {
	if err := request(s, transport, nil); err != nil {
		return load{}, err
	}
	began := time.Now()
	err := request(s, transport, make([]byte, uploadSize))
	return load{answered: 1, figure: uploadSize / 1e6 / time.Since(began).Seconds()}, err
}

// request sends a browser's GET, or a POST of content, and reads the response.
func request(s server, transport http.RoundTripper, content []byte) error {
	method := http.MethodGet
	if content != nil {
		method = http.MethodPost
	}
	req, err := http.NewRequest(method, "https://"+s.host+"/", bytes.NewReader(content))
	if err != nil {
		return err
	}
	addBrowserHeaders(req.Header)
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	n, err := io.Copy(io.Discard, resp.Body)
	if err == nil && (resp.StatusCode != http.StatusOK || n != int64(len(body))) {
		err = fmt.Errorf("%s with %d bytes instead of the origin's page", resp.Status, n)
	}
	return err
}

package web

import (
	"bufio"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/net/http2"

	"github.com/guardyn-edge/guardyn/test/support/testwait"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestHTTP2CanBeDisabled(t *testing.T) {
	a, o := newAuthority(t), startOrigin(t)
	n := startNode(t, withTLS, func(c *Config) { c.DisableHTTP2 = true })
	n.publish(site(o.address(), tlsHost("www.example.com", a.issue(false, "www.example.com"))))
	if res, _ := n.fetch(n.client(a, true), "https://www.example.com/", ""); res.StatusCode != 200 || res.ProtoMajor != 1 {
		t.Errorf("got %s over %s", res.Status, res.Proto)
	}
	if _, err := n.shake(a, "www.example.com", func(c *tls.Config) { c.NextProtos = []string{"h2"} }); err == nil {
		t.Error("a client that offers only HTTP/2 connected")
	}
}

func TestOriginAnswersExpectOverHTTP2(t *testing.T) {
	a := newAuthority(t)
	o := scriptedOrigin(t, func(_ int, c net.Conn, b *bufio.Reader) {
		if r, err := http.ReadRequest(b); err == nil && r.Header.Get("Expect") == "100-continue" {
			io.WriteString(c, "HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n")
		}
	})
	n := startNode(t, withTLS)
	n.publish(site(o, tlsHost("www.example.com", a.issue(false, "www.example.com"))))
	c := n.http2(a)
	defer c.conn.Close()
	if got := c.outcome(c.request(false, pseudo("expect: 100-continue", "content-length: 100000")...)); got != "403" {
		t.Errorf("got %s before the origin's response", got)
	}
}

func TestClosedHTTP2ConnectionsAreReported(t *testing.T) {
	var log logBuffer
	a := newAuthority(t)
	n := startNode(t, withTLS, func(c *Config) { c.AccessLog = slog.New(slog.NewTextHandler(&log, nil)) })
	n.publish(site("192.0.2.1:80", tlsHost("www.example.com", a.issue(false, "www.example.com"))))
	flooding, broken := n.http2(a, make([]http2.Setting, 101)...), n.http2(a)
	defer flooding.conn.Close()
	defer broken.conn.Close()
	broken.WriteRSTStream(1, http2.ErrCodeCancel)
	testwait.Until(t, "both are logged", func() bool { return len(log.lines()) == 2 })
	logged := strings.Join(log.lines(), "\n")
	for _, want := range []string{"client=127.0.0.1", "more than 100 settings", "RST_STREAM on an idle stream"} {
		if !strings.Contains(logged, want) {
			t.Errorf("the log lacks %q: %s", want, logged)
		}
	}
	if m := n.Metrics(); m.HTTP2Errors != 1 || m.HTTP2Floods != 1 {
		t.Errorf("%d errors and %d floods", m.HTTP2Errors, m.HTTP2Floods)
	}
}

func TestCacheHitHasTheSameHeadersOverHTTP2(t *testing.T) {
	a := newAuthority(t)
	o := startOrigin(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header()["cache-CONTROL"], w.Header()["X-List"], w.Header()["X-Empty"] = []string{"max-age=60"}, []string{"a: b", "c"}, []string{""}
		io.WriteString(w, "body")
	})
	n := startNode(t, append(withCache(0), withTLS)...)
	n.publish(site(o.address(), tlsHost("www.example.com", a.issue(false, "www.example.com")),
		settings(func(s *zone.Settings) { s.VersionHeader, s.HSTS = true, zone.Duration(time.Hour) })))
	var headers []http.Header
	for _, h2 := range []bool{false, false, true} {
		res, body := n.fetch(n.client(a, h2), "https://www.example.com/", "")
		if len(headers) > 0 && (ownCacheStatus(res.Header) != "hit" || res.Header["Age"] == nil) || body != "body" {
			t.Fatalf("got %q with %v", body, res.Header)
		}
		delete(res.Header, "Age")
		delete(res.Header, "Cache-Status")
		headers = append(headers, res.Header)
	}
	if diff := cmp.Diff(headers[1], headers[2]); diff != "" || headers[2].Get("Strict-Transport-Security") == "" {
		t.Errorf("%v: %s", headers[2], diff)
	}
}

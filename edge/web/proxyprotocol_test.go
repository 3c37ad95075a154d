package web

import (
	"io"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"
)

func TestProxyProtocolTrust(t *testing.T) {
	const header = "PROXY TCP4 198.51.100.7 192.0.2.1 9 80\r\n"
	for _, tc := range []struct {
		trusted, sent, client string
		errors                uint64
	}{
		{"127.0.0.0/8", header, "198.51.100.7", 0},
		{"127.0.0.0/8", "PROXY UNKNOWN\r\n", "127.0.0.1", 0},
		{"127.0.0.0/8", "", "", 1},
		{"0.0.0.0/0", header + header, "", 0},
		{"192.0.2.0/24", header, "", 0},
		{"192.0.2.0/24", "", "127.0.0.1", 0},
	} {
		o := startOrigin(t)
		var log logBuffer
		n := startNode(t, func(c *Config) {
			c.ProxyProtocolFrom = []netip.Prefix{netip.MustParsePrefix(tc.trusted)}
			c.AccessLog = slog.New(slog.NewJSONHandler(&log, nil))
		})
		n.publish(site(o.address()))
		n.exchangeRaw(tc.sent + "GET / HTTP/1.1\r\nHost: www.example.com\r\nConnection: close\r\n\r\n")
		client := ""
		for _, r := range o.take() {
			client = r.header.Get("X-Forwarded-For")
		}
		if got := n.Metrics().ProxyProtocolErrors; client != tc.client || got != tc.errors {
			t.Errorf("%+v: the origin saw client %q, with %d errors", tc, client, got)
		}
		const record = `"client":"127.0.0.1","status":400,"error":"missing or invalid PROXY header`
		if got := strings.Join(log.lines(), "\n"); uint64(strings.Count(got, record)) != tc.errors {
			t.Errorf("%+v: the access log has %s", tc, got)
		}
	}
}

func TestProxyHeaderTimesOut(t *testing.T) { inMemory(t, testProxyHeaderTimesOut) }

func testProxyHeaderTimesOut(t testing.TB) {
	n := startNode(t, func(c *Config) { c.ProxyProtocolFrom, c.HeaderTimeout = loopback, 20*time.Millisecond })
	if got, err := io.ReadAll(n.dial()); err != nil || len(got) > 0 {
		t.Errorf("got %q, %v, want a closed connection", got, err)
	}
}

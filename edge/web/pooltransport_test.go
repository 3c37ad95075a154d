package web

import (
	"crypto/tls"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/zone"
)

func withTimeouts(t zone.PoolTimeouts) func(*zone.Zone) {
	return mainPool(func(p *zone.Pool) { p.Timeouts = t })
}

func TestPoolTimeouts(t *testing.T) {
	const second = zone.Duration(time.Second)
	for _, tc := range []struct {
		address, path   string
		timeouts        zone.PoolTimeouts
		status, seconds int
	}{
		{memoryOrigin, "/", zone.PoolTimeouts{}, 504, 60},
		{memoryOrigin, "/", zone.PoolTimeouts{ResponseHeader: 2 * second}, 504, 2},
		{memoryOrigin, "/", zone.PoolTimeouts{ResponseHeader: 900 * second}, 200, 600},
		{memoryOrigin, "/stream", zone.PoolTimeouts{StreamIdle: 3 * second}, 200, 3},
		{memoryOrigin, "/stream", zone.PoolTimeouts{StreamIdle: 900 * second}, 200, 600},
		{unreachableOrigin, "/", zone.PoolTimeouts{Connect: 20 * second}, 504, 20},
	} {
		for _, s := range []zone.Scheme{zone.SchemeHTTP, zone.SchemeH2C} {
			synctest.Test(t, func(t *testing.T) {
				n := startMemoryNode(t, 4096)
				n.serveOrigin(nil, func(w http.ResponseWriter, r *http.Request) {
					if r.URL.Path == "/stream" {
						w.(http.Flusher).Flush()
					}
					select {
					case <-time.After(600 * time.Second):
					case <-r.Context().Done():
					}
				})
				n.publish(site(tc.address, scheme(s), withTimeouts(tc.timeouts)))
				start := time.Now()
				if got := n.get(tc.path); got.status != tc.status || int(time.Since(start).Seconds()) != tc.seconds {
					t.Errorf("%s %+v: got %d after %s", s, tc, got.status, time.Since(start))
				}
			})
		}
	}
}

func TestRequestsWaitForARestartingOrigin(t *testing.T) {
	const down = 3 * time.Second
	for retry, want := range map[time.Duration]string{0: "502 after 0s", 2 * time.Second: "502 after 2s", time.Minute: "200 after 3s"} {
		for _, s := range []zone.Scheme{zone.SchemeHTTP, zone.SchemeH2C} {
			synctest.Test(t, func(t *testing.T) {
				n := startMemoryNode(t, 4096)
				n.publish(site(refusingOrigin, scheme(s), withTimeouts(zone.PoolTimeouts{Retry: zone.Duration(retry)})))
				restarted := make(chan error, 1)
				time.AfterFunc(down, func() {
					var err error
					if n.origin, err = n.host.Listen(refusingOrigin); err == nil {
						n.serveOrigin(nil, func(w http.ResponseWriter, r *http.Request) { io.Copy(w, r.Body) })
					}
					restarted <- err
				})
				start := time.Now()
				c := n.send("POST / HTTP/1.1\r\nHost: www.example.com\r\nConnection: close\r\nContent-Length: 5\r\n\r\norder")
				reply := readReplies(t, c)[0]
				got := strconv.Itoa(reply.status) + " after " + time.Since(start).Truncate(time.Second).String()
				if got != want || reply.status == 200 && reply.body != "order" {
					t.Errorf("%s with retry %s: got %s and body %q, want %s", s, retry, got, reply.body, want)
				}
				if err := <-restarted; err != nil {
					t.Fatal(err)
				}
			})
		}
	}
}

func TestAccessLogNamesTheTimeout(t *testing.T) {
	for size, want := range map[int]string{
		0:        "timed out waiting for the origin's response headers",
		16 << 10: "timed out waiting for the origin's response headers",
		1 << 20:  "timed out writing to the origin",
	} {
		synctest.Test(t, func(t *testing.T) {
			var log logBuffer
			n := startMemoryNode(t, 64<<10, func(c *Config) { c.AccessLog = slog.New(slog.NewJSONHandler(&log, nil)) })
			n.serveOrigin(nil, func(http.ResponseWriter, *http.Request) {
				<-t.Context().Done()
				panic(http.ErrAbortHandler) // close at once, despite the unread body
			})
			n.publish(site(memoryOrigin))
			c := n.send("POST / HTTP/1.1\r\nHost: www.example.com\r\nConnection: close\r\nContent-Length: " + strconv.Itoa(size) + "\r\n\r\n")
			go c.Write(make([]byte, size))
			status := readReplies(t, c)[0].status
			synctest.Wait()
			if got := strings.Join(log.lines(), "\n"); status != 504 || !strings.Contains(got, want) {
				t.Errorf("body of %d bytes: status %d, log %s, want %q", size, status, got, want)
			}
		})
	}
}

func TestIdleTimeOfOriginConnections(t *testing.T) {
	for _, tc := range []struct {
		hint        string
		pool, pause time.Duration
		connections uint64
	}{
		{"timeout=1", 0, 400 * time.Millisecond, 1},
		{"timeout=1", 0, 900 * time.Millisecond, 2},
		{`max=9, Timeout="5"`, 0, 4500 * time.Millisecond, 2},
		{"timeout=0", 0, 0, 2},
		{"timeout=soon, max=1", 0, 45 * time.Second, 1},
		{"timeout=999999999999999999", 0, 45 * time.Second, 1},
		{"timeout=60", 2 * time.Second, 3 * time.Second, 2},
		{"", 10 * time.Minute, 9 * time.Minute, 1},
		{"", 90 * time.Second, 70 * time.Second, 2}, // renewed
	} {
		synctest.Test(t, func(t *testing.T) {
			n := startMemoryNode(t, 4096)
			n.serveOrigin(nil, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Keep-Alive", tc.hint) })
			n.publish(site(memoryOrigin, withTimeouts(zone.PoolTimeouts{KeepAlive: zone.Duration(tc.pool)})))
			n.get("/")
			<-time.After(tc.pause)
			n.get("/")
			if got := n.Metrics().OriginConnect.Count; got != tc.connections {
				t.Errorf("%+v: %d connections", tc, got)
			}
		})
	}
}

// serveIdentity starts an HTTPS origin that responds with the name in the client's certificate.
func (n *memoryNode) serveIdentity(server zone.TLSHost) {
	key, _ := testSecrets{}.Unseal(server.SealedKey)
	pair, err := tls.X509KeyPair([]byte(server.Certificate), key)
	if err != nil {
		n.t.Fatal(err)
	}
	n.serveOrigin(&tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequestClientCert}, func(w http.ResponseWriter, r *http.Request) {
		for _, c := range r.TLS.PeerCertificates {
			io.WriteString(w, c.Subject.CommonName)
		}
	})
}

func TestTLSIdentitiesShareNoConnectionsOrSessions(t *testing.T) {
	a, n := newAuthority(t), startMemoryNode(t, 1<<16)
	n.serveIdentity(a.issue(false, "www.example.com"))
	options := func(ca *authority, client zone.TLSHost) zone.OriginTLS {
		root := ca.CertPEM
		return zone.OriginTLS{CA: string(root), Certificate: client.Certificate, SealedKey: client.SealedKey}
	}
	first := options(a, a.issue(false, "first"))
	for i, tc := range []struct {
		options     zone.OriginTLS
		status      int
		identity    string
		connections uint64
	}{
		{first, 200, "first", 1},
		{first, 200, "first", 1},
		{options(a, a.issue(false, "second")), 200, "second", 2},
		{options(a, zone.TLSHost{}), 200, "", 3},
		{options(newAuthority(t), zone.TLSHost{}), 502, "", 3},
		{zone.OriginTLS{}, 502, "", 3},
	} {
		n.publish(site(memoryOrigin, scheme(zone.SchemeHTTPS), mainPool(func(p *zone.Pool) { p.TLS, p.Origins[0].Weight = tc.options, i+1 })))
		got := n.get("/")
		if count := n.Metrics().OriginConnect.Count; got.status != tc.status || got.status == 200 && got.body != tc.identity || count != tc.connections {
			t.Errorf("step %d: got %d %q after %d connections", i, got.status, got.body, count)
		}
	}
}

func TestOriginHTTPSVerifiesTheRequestHost(t *testing.T) {
	for name, want := range map[string]int{"www.example.com": 200, "other.example.com": 502} {
		a := newAuthority(t)
		n := startMemoryNode(t, 1<<16, func(c *Config) { c.OriginRoots = a.roots })
		n.serveIdentity(a.issue(false, name))
		n.publish(&zone.Zone{
			Name: zone.MustName("example.com"), Records: []zone.Record{record("www.example.com", "127.0.0.1")},
			Settings: zone.Settings{OriginHTTPS: true},
		})
		if got := n.get("/"); got.status != want {
			t.Errorf("certificate for %s: got %d, want %d", name, got.status, want)
		}
	}
}

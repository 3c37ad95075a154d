package web

import (
	"bytes"
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/edge/http/flow"
	"github.com/guardyn-edge/guardyn/zone"
)

// pattern returns the same size bytes on each call.
func pattern(size int) io.Reader { return io.LimitReader(rand.NewChaCha8([32]byte{}), int64(size)) }

// digest describes what r returns.
func digest(r io.Reader) string {
	sum := crc32.NewIEEE()
	n, err := io.Copy(sum, r)
	return fmt.Sprintf("%d bytes, checksum %x, error %v", n, sum.Sum32(), err)
}

// paced reads at most rate bytes a second, unless that is 0.
type paced struct {
	io.Reader
	rate int
}

func (p paced) Read(b []byte) (int, error) {
	n, err := p.Reader.Read(b[:min(len(b), 32<<10)])
	if p.rate > 0 {
		time.Sleep(time.Duration(n) * time.Second / time.Duration(p.rate))
	}
	return n, err
}

// transferOrigin sends the digest of the request body in a header, and then a pattern.
func transferOrigin(w http.ResponseWriter, r *http.Request) {
	size, _ := strconv.Atoi(r.URL.Query().Get("size"))
	rate, _ := strconv.Atoi(r.URL.Query().Get("rate"))
	w.Header().Set("Received", digest(paced{r.Body, rate}))
	io.Copy(w, paced{pattern(size), rate})
}

// distantClient returns a client of an HTTP version at a round trip of 100 ms. The rate applies to TCP.
func (n *quicNode) distantClient(version, rate int) http.RoundTripper {
	const delay = 50 * time.Millisecond
	if version == 3 {
		n.network.delay = delay - packetDelay
		c, _ := n.connect()
		return c
	}
	host := n.net.Host("198.51.100.7")
	host.Shape(n.host, delay, rate)
	return n.overTCPFrom(host, version == 2)
}

// transfer is an upload followed by a download. Rates are in bytes a second, or 0 for no limit.
type transfer struct {
	up, down               int
	clientRate, originRate int
	// pause is how long the client waits before it reads the response's body.
	pause time.Duration
}

func (x transfer) run(t *testing.T, n *quicNode, c http.RoundTripper) {
	t.Helper()
	url := fmt.Sprintf("%s/?size=%d&rate=%d", quicURL, x.down, x.originRate)
	res, err := n.start(c, "POST", url, paced{pattern(x.up), x.clientRate})
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if got, want := res.Header.Get("Received"), digest(pattern(x.up)); got != want {
		t.Errorf("status %d; the origin received %s, want %s", res.StatusCode, got, want)
	}
	time.Sleep(x.pause)
	if got, want := digest(paced{res.Body, x.clientRate}), digest(pattern(x.down)); got != want {
		t.Errorf("the client received %s, want %s", got, want)
	}
}

// Each transfer takes longer than the timeouts for reads, writes and idle connections. An upload
// fits in the link's buffer, because Go's HTTP/2 client stops virtual time if it blocks in a write.
func TestTransfersThatProgressArriveWhole(t *testing.T) {
	const size, slow = 400_000, 5000
	for _, c := range []struct {
		name     string
		linkRate int
		transfer
	}{
		{"slow link", slow, transfer{up: size, down: 2 * size}},
		{"slow client", 0, transfer{up: size, down: size, clientRate: slow}},
		{"slow origin", 0, transfer{up: size / 2, down: size, originRate: slow}},
	} {
		for version := 1; version <= 3; version++ {
			for _, origin := range []zone.Scheme{zone.SchemeHTTP, zone.SchemeH2C} {
				for _, restart := range []bool{false, true} {
					t.Run(fmt.Sprintf("%s/HTTP%d/%s/restart=%t", c.name, version, origin, restart), func(t *testing.T) {
						testQUICWithBuffers(t, 512<<10, transferOrigin, func(t *testing.T, n *quicNode) {
							n.publishSite(scheme(origin))
							client := n.distantClient(version, c.linkRate)
							if restart {
								n.restartAfter(3 * time.Second)
							}
							c.run(t, n, client)
						})
					})
				}
			}
		}
	}
}

// restartAfter drains the node and then closes it, as its process does when another has taken over.
func (n *quicNode) restartAfter(d time.Duration) {
	time.AfterFunc(d, func() {
		n.Drain(n.t.Context())
		n.Close()
	})
}

func TestSiteWriteTimeoutOutlastsTheOthers(t *testing.T) {
	patient := siteOptions(func(b *zone.LoadBalancer) { b.Timeouts.Write = zone.Duration(20 * time.Minute) })
	for version := 1; version <= 3; version++ {
		t.Run(fmt.Sprint("HTTP", version), func(t *testing.T) {
			testQUIC(t, transferOrigin, func(t *testing.T, n *quicNode) {
				n.publishSite(patient, scheme(zone.SchemeH2C))
				c := n.distantClient(version, 0)
				// An HTTP/2 client reads from its connection by itself, so only the link can stop it.
				host := n.net.Host("198.51.100.7")
				time.AfterFunc(600*time.Millisecond, func() { host.Disconnect(n.host) })
				time.AfterFunc(7*time.Minute, func() { host.Reconnect(n.host) })
				transfer{down: 1 << 20, pause: 7 * time.Minute}.run(t, n, c)
			})
		})
	}
}

func TestUploadWindowsGrow(t *testing.T) {
	for version, roundTrips := range map[int]time.Duration{2: 7, 3: 20} { // QUIC has its own slow start
		t.Run(fmt.Sprint("HTTP", version), func(t *testing.T) {
			testQUICWithBuffers(t, 8<<20, transferOrigin, func(t *testing.T, n *quicNode) {
				c, began := n.distantClient(version, 0), time.Now()
				transfer{up: 6 << 20}.run(t, n, c)
				if took := time.Since(began); took > roundTrips*100*time.Millisecond {
					t.Errorf("the upload took %s", took)
				}
				time.Sleep(2 * n.config.IdleTimeout)
				n.wantNoWindows()
			})
		})
	}
}

func (n *quicNode) wantNoWindows() {
	n.t.Helper()
	synctest.Wait()
	if held := n.Metrics().Windows; held != 0 {
		n.t.Errorf("%d bytes of windows are still charged", held)
	}
}

// distantOrigin publishes the site with an origin at a round trip of 100 ms.
func (n *quicNode) distantOrigin(s zone.Scheme, rate int, h http.HandlerFunc) {
	const address = "127.0.0.9:443"
	host := n.net.Host("127.0.0.9")
	host.Shape(n.host, 50*time.Millisecond, rate)
	var err error
	if n.origin, err = host.Listen(address); err != nil {
		n.t.Fatal(err)
	}
	n.serveOrigin(nil, h)
	n.publish(site(address, scheme(s), tlsHost(quicHost, n.ca.issue(false, quicHost))))
}

func TestSlowLinkToTheOrigin(t *testing.T) {
	for _, s := range []zone.Scheme{zone.SchemeHTTP, zone.SchemeH2C} {
		t.Run(string(s), func(t *testing.T) {
			testQUICWithBuffers(t, 256<<10, nil, func(t *testing.T, n *quicNode) {
				n.distantOrigin(s, 5000, transferOrigin)
				transfer{up: 200_000, down: 2 << 20}.run(t, n, n.overTCP(true))
			})
		})
	}
}

func TestWideWindowsOfDistantOriginsStayWithinTheBudget(t *testing.T) {
	testQUICWithBuffers(t, 8<<20, nil, func(t *testing.T, n *quicNode) {
		n.windows = flow.NewBudget(36 << 20) // two wide windows leave too little for a third
		n.distantOrigin(zone.SchemeH2C, 0, transferOrigin)
		c := n.overTCP(false)
		download := func() time.Duration {
			began := time.Now()
			transfer{down: 2 << 20}.run(t, n, c)
			return time.Since(began)
		}
		var stalled []io.Closer
		for range 5 {
			res, err := n.start(c, "GET", quicURL+"/?size=1000000000&rate=100000", nil)
			if err != nil {
				t.Fatal(err)
			}
			stalled = append(stalled, res.Body)
		}
		if held, took := n.Metrics().Windows, download(); held < 4<<20 || held > 8<<20 || took < time.Second {
			t.Errorf("%d bytes are charged, and a further download took %s", held, took)
		}
		for _, body := range stalled {
			body.Close()
		}
		time.Sleep(time.Second)
		if took := download(); took > 300*time.Millisecond {
			t.Errorf("with a free budget, a download took %s", took)
		}
		n.wantNoWindows()
	})
}

// Chromium reads a response only once it has sent the whole request.
func TestRefusedHTTP3UploadCanFinish(t *testing.T) {
	testQUIC(t, sayHello, func(t *testing.T, n *quicNode) {
		n.publishSite(func(z *zone.Zone) { z.Ceilings.RequestBody = 1024 })
		c, _ := n.connect()
		for _, rate := range []int{0, 10_000} {
			body := make([]byte, 1<<20)
			r, _ := http.NewRequest("POST", quicURL, http.NoBody)
			done := make(chan error, 1)
			from, to := io.Pipe()
			r.Body, r.ContentLength = from, int64(len(body))
			go func() {
				_, err := io.Copy(to, paced{bytes.NewReader(body), rate})
				to.Close()
				done <- err
			}()
			res, err := c.RoundTrip(r)
			if err != nil || res.StatusCode != http.StatusRequestEntityTooLarge {
				t.Fatalf("got %v, %v", res, err)
			}
			// The slow upload would outlast the limit on discarding.
			if err := <-done; (err == nil) != (rate == 0) {
				t.Errorf("at %d bytes a second, the upload ended with %v", rate, err)
			}
			res.Body.Close()
		}
	})
}

func TestConnectStreamIsNotBuffered(t *testing.T) {
	origin := func(w http.ResponseWriter, r *http.Request) { io.CopyN(w, r.Body, 5) }
	testQUIC(t, origin, func(t *testing.T, n *quicNode) {
		n.publishSite(buffering, scheme(zone.SchemeH2C))
		from, to := io.Pipe()
		context.AfterFunc(t.Context(), func() { to.Close() })
		go io.Copy(to, strings.NewReader("first"))
		if r := n.do(n.overTCP(true), "POST", quicURL, from, "Content-Type", "application/connect+proto"); r.body != "first" {
			t.Errorf("got %d %q", r.status, r.body)
		}
	})
}

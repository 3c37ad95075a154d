package h2server

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/memnet"
	"github.com/guardyn-edge/guardyn/test/support/testcert"
)

// script is one generated exchange. The client and the handler both derive it from its number.
type script struct {
	method                        string
	header, responseHeader        http.Header
	upload                        []byte
	sized, expects                bool
	status                        int
	writes                        [][]byte
	flushes, hints, responseSized bool
	declared, undeclared          bool // trailers
	aborts, cancels               bool
	start, pause                  time.Duration
}

func newScript(number uint64) script {
	r := rand.New(rand.NewPCG(number, 2))
	chance := func(n int) bool { return r.IntN(n) == 0 }
	text := func(size int) []byte {
		b := make([]byte, r.IntN(size+1))
		for i := range b {
			b[i] = byte('!' + (i*7+len(b))%90)
		}
		return b
	}
	size := func() int { return []int{0, 10, 1000, 1000, 40_000, 400_000}[r.IntN(6)] }
	headers := func() http.Header {
		h := http.Header{}
		for range r.IntN(8) {
			h.Add([]string{"Accept", "X-One", "X-Two", "Link"}[r.IntN(4)], string(text([]int{5, 5, 200, 8000}[r.IntN(4)])))
		}
		return h
	}
	s := script{
		method: []string{"GET", "GET", "HEAD", "POST", "PUT"}[r.IntN(5)], header: headers(), responseHeader: headers(),
		status: []int{200, 200, 200, 204, 304, 404, 503}[r.IntN(7)], flushes: chance(2), hints: chance(6), responseSized: chance(2),
		start: time.Duration(r.IntN(50)) * time.Second / 10, pause: time.Duration(r.IntN(3)) * time.Second,
	}
	if chance(2) {
		s.header.Set("Cookie", "a=1; b=2; c=3")
	}
	if s.method[0] == 'P' {
		s.upload, s.sized, s.expects = text(size()), chance(2), chance(4)
	}
	if s.method != "HEAD" && s.status != 204 && s.status != 304 {
		for range r.IntN(4) {
			s.writes = append(s.writes, text(size()))
		}
		s.declared, s.undeclared, s.aborts = chance(4), chance(4), chance(8)
		s.cancels = !s.aborts && chance(8)
	}
	return s
}

// serveScript reports the request in a header, and sends the script's response.
func serveScript(w http.ResponseWriter, r *http.Request, awaitGone func()) {
	number, _ := strconv.ParseUint(strings.TrimPrefix(r.RequestURI, "/?"), 10, 64)
	s, h := newScript(number), w.Header()
	body, err := io.ReadAll(r.Body)
	delete(r.Header, "Expect") // as net/http does
	if s.hints {
		h.Set("Link", "</a.css>")
		w.WriteHeader(http.StatusEarlyHints)
		clear(h)
	}
	maps.Copy(h, s.responseHeader)
	h.Set("Request", fmt.Sprintf("%s %s %s %d %x %v", r.Method, r.Host, r.Proto, r.ContentLength, sha256.Sum256(fmt.Append(body, r.Header)), err))
	h["Content-Type"], h["Content-Length"] = nil, nil // net/http would add them
	if s.responseSized && s.writes != nil && !s.cancels {
		h.Set("Content-Length", strconv.Itoa(len(bytes.Join(s.writes, nil))))
	}
	if s.declared {
		h.Set("Trailer", "Declared")
	}
	w.WriteHeader(s.status)
	for _, p := range s.writes {
		if w.Write(p); s.flushes {
			w.(http.Flusher).Flush()
		}
	}
	if s.cancels || s.aborts {
		w.(http.Flusher).Flush()
	}
	if time.Sleep(s.pause + time.Second); s.aborts {
		panic(http.ErrAbortHandler)
	}
	if s.cancels {
		awaitGone()
	}
	if s.declared {
		h.Set("Declared", "1")
	}
	if s.undeclared {
		h[http.TrailerPrefix+"Undeclared"] = []string{"2", "3"}
	}
}

// request performs a script and describes the result.
func request(client *http.Client, number uint64) string {
	s := newScript(number)
	time.Sleep(s.start)
	var hints atomic.Int32
	ctx, cancel := context.WithCancel(httptrace.WithClientTrace(context.Background(), &httptrace.ClientTrace{
		Got1xxResponse: func(status int, _ textproto.MIMEHeader) error { hints.Add(int32(status)); return nil },
	}))
	defer cancel()
	r, _ := http.NewRequestWithContext(ctx, s.method, "https://example.com/?"+strconv.FormatUint(number, 10), bytes.NewReader(s.upload))
	if r.Header = s.header; !s.sized && len(s.upload) > 0 {
		r.ContentLength = -1
	}
	if s.expects && len(s.upload) > 0 {
		r.Header.Set("Expect", "100-continue")
	}
	response, err := client.Do(r)
	if err != nil {
		return "failed: " + err.Error()
	}
	defer response.Body.Close()
	var body []byte
	if !s.cancels {
		body, err = io.ReadAll(response.Body)
	}
	dated := response.Header["Date"] != nil
	delete(response.Header, "Date")
	return fmt.Sprintf("%d after %d, dated %v, %d bytes %x, aborted %v, trailers %v, headers %v",
		response.StatusCode, hints.Load(), dated, len(body), sha256.Sum256(body), err != nil, response.Trailer, response.Header)
}

var certificate = sync.OnceValue(func() tls.Certificate {
	p := testcert.SelfSigned("example.com")
	return tls.Certificate{Certificate: [][]byte{p.Leaf.Raw}, PrivateKey: p.Key}
})

// A starter serves scripts over TLS on l. stop shuts the server down gracefully.
type starter func(t *testing.T, l net.Listener) (stop func() error)

func serverTLS() *tls.Config {
	return &tls.Config{Certificates: []tls.Certificate{certificate()}, NextProtos: []string{"h2"}}
}

func startReference(_ *testing.T, l net.Listener) func() error {
	s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		serveScript(w, r, func() { <-r.Context().Done() })
	})}
	go s.Serve(tls.NewListener(l, serverTLS()))
	return func() error { return s.Shutdown(context.Background()) }
}

func startOwn(t *testing.T, l net.Listener) func() error {
	return serveTLS(t, l, func(w *Stream, r *http.Request) { serveScript(w, r, func() { untilGone(w, r) }) })
}

func serveTLS(t *testing.T, l net.Listener, handler func(*Stream, *http.Request)) (stop func() error) {
	s := newServer(t, handler)
	go func() {
		for {
			nc, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				c := tls.Server(nc, serverTLS())
				c.Handshake() // ServeConn sees the error again
				s.ServeConn(c)
			}()
		}
	}()
	return func() error {
		l.Close()
		return s.Shutdown(context.Background())
	}
}

// runScripts sends concurrent requests with net/http's client, and replaces the server among them.
func runScripts(t *testing.T, seed uint64, start starter) []string {
	results := make([]string, 24)
	synctest.Test(t, func(t *testing.T) {
		r := rand.New(rand.NewPCG(seed, 1))
		host := memnet.New(16 << 10 << r.IntN(5)).Host("192.0.2.1")
		var address atomic.Value
		listen := func(a string) func() error {
			l, err := host.Listen(a)
			if err != nil {
				t.Fatal(err)
			}
			address.Store(a)
			return start(t, l)
		}
		stop := listen("192.0.2.1:1")
		transport := &http.Transport{
			ForceAttemptHTTP2: true, ExpectContinueTimeout: time.Hour, TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
			DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
				return host.DialContext(ctx, network, address.Load().(string))
			},
			HTTP2: &http.HTTP2Config{
				MaxReceiveBufferPerStream: []int{1000, 20_000, 1 << 22}[r.IntN(3)], MaxReceiveBufferPerConnection: 64 << 10 << r.IntN(6),
				MaxDecoderHeaderTableSize: 4096 << r.IntN(3),
			},
		}
		var running sync.WaitGroup
		for i := range results {
			running.Go(func() { results[i] = request(&http.Client{Transport: transport}, seed*100+uint64(i)) })
		}
		time.Sleep(2550 * time.Millisecond)
		stopNext := listen("192.0.2.1:2")
		err := stop()
		running.Wait()
		if err != nil || stopNext() != nil {
			t.Errorf("the shutdown failed: %v", err)
		}
		transport.CloseIdleConnections()
		time.Sleep(time.Minute) // net/http's last timers
	})
	return results
}

func TestSameResultsAsNetHTTP(t *testing.T) {
	seeds := uint64(30)
	if os.Getenv("GUARDYN_TEST_SOAK") != "" {
		seeds = 1000
	} else if testing.Short() {
		seeds = 3
	}
	for seed := range seeds {
		want := runScripts(t, seed, startReference)
		for i, got := range runScripts(t, seed, startOwn) {
			if got != want[i] || strings.HasPrefix(got, "failed") {
				t.Errorf("seed %d, script %d:\ngot  %.500s\nwant %.500s", seed, i, got, want[i])
			}
		}
	}
}

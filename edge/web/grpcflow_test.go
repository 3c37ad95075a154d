package web

import (
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/guardyn-edge/guardyn/zone"
)

func invoke(t *testing.T, conn *grpc.ClientConn, method string, timeout time.Duration) codes.Code {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	return status.Code(conn.Invoke(ctx, "/test.Service/"+method, wrapperspb.Bytes([]byte("x")), new(wrapperspb.BytesValue)))
}

func TestBlockedUploadsDoNotBlockTheirConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startMemoryNode(t, 1<<16)
		n.serveGRPC()
		conn := n.dialGRPC()
		for range 20 {
			go sendMessages(n.startCall(conn, "Busy"), 20, 100_000)
		}
		synctest.Wait()
		if code := invoke(t, conn, "Once", 5*time.Second); code != codes.OK {
			t.Errorf("got %s", code)
		}
	})
}

// endless counts what an origin has sent to clients that read nothing.
func endless(sent *atomic.Int64) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		piece := make([]byte, 16<<10)
		for {
			if _, err := w.Write(piece); err != nil {
				return
			}
			sent.Add(int64(len(piece)))
		}
	}
}

func TestSlowReaderHoldsBackItsHTTP2Origin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startMemoryNode(t, 16<<10)
		var sent atomic.Int64
		n.serveOrigin(nil, endless(&sent))
		n.publish(site(memoryOrigin, scheme(zone.SchemeH2C)))
		const readers = 10
		for range readers {
			n.send("GET / HTTP/1.1\r\nHost: www.example.com\r\n\r\n")
		}
		synctest.Wait()
		if each := sent.Load() / readers; each == 0 || each > 256<<10 {
			t.Errorf("the node has taken %d bytes for each reader", each)
		}
	})
}

// afterData plays an HTTP/2 origin until a request's first DATA frame, and then calls react.
func afterData(c net.Conn, react func(f *http2.Framer, stream uint32)) {
	defer c.Close()
	io.CopyN(io.Discard, c, int64(len(http2.ClientPreface)))
	f := http2.NewFramer(c, c)
	f.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 1 << 20})
	f.WriteWindowUpdate(0, 1<<20)
	var once sync.Once
	for {
		frame, err := f.ReadFrame()
		if err != nil {
			return
		}
		if h := frame.Header(); h.Type == http2.FrameData {
			once.Do(func() { react(f, h.StreamID) })
		}
	}
}

// retiringListener gives its first connections to an origin that sends GOAWAY during a request.
type retiringListener struct {
	net.Listener
	// processed makes the GOAWAY cover that request, and then drops the connection.
	processed      bool
	count, retired int
}

func (l *retiringListener) Accept() (net.Conn, error) {
	for ; ; l.retired++ {
		c, err := l.Listener.Accept()
		if err != nil || l.retired == l.count {
			return c, err
		}
		go afterData(c, func(f *http2.Framer, stream uint32) {
			time.Sleep(time.Second) // until the node waits for more of the body
			if !l.processed {
				f.WriteGoAway(0, http2.ErrCodeNo, nil)
				return
			}
			f.WriteGoAway(stream, http2.ErrCodeNo, nil)
			c.Close()
		})
	}
}

func TestUnprocessedRequestIsRetried(t *testing.T) {
	for name, c := range map[string]struct {
		buffer, processed         bool
		size, retirements, status int
	}{
		"buffered":         {buffer: true, size: 200_000, retirements: 4, status: 200},
		"streamed":         {size: 30_000, retirements: 2, status: 200},
		"streamed too far": {size: 200_000, retirements: 1, status: 502},
		"always retired":   {size: 10, retirements: 6, status: 502},
		"maybe processed":  {buffer: true, processed: true, size: 10, retirements: 1, status: 502},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &quicNode{memoryNode: startMemoryNode(t, 1<<20), ca: newAuthority(t)}
				origin := &retiringListener{Listener: n.origin, processed: c.processed, count: c.retirements}
				n.origin = origin
				n.serveOrigin(nil, transferOrigin)
				n.publishSite(scheme(zone.SchemeH2C), siteOptions(func(b *zone.LoadBalancer) { b.Buffer = c.buffer }))
				r := n.do(n.overTCP(true), "POST", quicURL, pattern(c.size))
				whole := r.header.Get("Received") == digest(pattern(c.size))
				if r.status != c.status || whole != (c.status == 200) {
					t.Errorf("got %d; the origin received %s", r.status, r.header.Get("Received"))
				}
			})
		})
	}
	t.Run("open gRPC stream", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			n := startMemoryNode(t, 1<<16)
			n.origin = &retiringListener{Listener: n.origin, count: 2}
			n.serveGRPC()
			stream := n.callGRPC("Echo")
			sendMessages(stream, 2, 100)
			time.Sleep(time.Minute)
			sendMessages(stream, 1, 100_000)
			stream.CloseSend()
			wantGRPC(t, stream, 3, codes.OK)
		})
	})
}

func TestOriginThatEnforcesADeadlineIsNotBlamed(t *testing.T) {
	for timeout, want := range map[string]string{"1S": "4", "1M": "14"} {
		synctest.Test(t, func(t *testing.T) {
			n := &quicNode{memoryNode: startMemoryNode(t, 1<<16), ca: newAuthority(t)}
			go func() {
				c, _ := n.origin.Accept()
				afterData(c, func(f *http2.Framer, stream uint32) {
					time.Sleep(time.Second)
					f.WriteRSTStream(stream, http2.ErrCodeCancel)
				})
			}()
			n.publishSite(scheme(zone.SchemeH2C))
			r := n.do(n.overTCP(true), "POST", quicURL, pattern(5), "Content-Type", "application/grpc", "Grpc-Timeout", timeout)
			blamed := n.counters.originErrors.Load() > 0
			if got := r.header.Get("Grpc-Status"); got != want || blamed != (want == "14") {
				t.Errorf("with a timeout of %s: status %s, want %s; blamed: %t", timeout, got, want, blamed)
			}
		})
	}
}

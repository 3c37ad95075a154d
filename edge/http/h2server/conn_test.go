package h2server

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
)

func TestSmallResponseIsTwoFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := connect(t, newServer(t, echo))
		c.open(false)
		c.expect("1: headers 200, 1: data 2 end")
	})
}

func TestTimeouts(t *testing.T) {
	for name, tc := range map[string]struct {
		begin func(c *client)
		lasts time.Duration
	}{
		"no preface":  {func(*client) {}, headerTimeout},
		"no settings": {func(c *client) { io.WriteString(c.nc, http2.ClientPreface) }, headerTimeout},
		"unfinished header block": {func(c *client) {
			c.greet()
			time.Sleep(3 * time.Second)
			c.WriteHeaders(http2.HeadersFrameParam{StreamID: 1})
			time.Sleep(headerTimeout - time.Second)
			c.WriteContinuation(1, false, nil)
		}, 3*time.Second + headerTimeout},
		"unfinished HEADERS frame": {func(c *client) {
			c.greet()
			c.nc.Write([]byte{0, 0, 9, byte(http2.FrameHeaders), byte(http2.FlagHeadersEndHeaders), 0, 0, 0, 1})
		}, headerTimeout},
		"pings without requests": {func(c *client) {
			c.greet()
			for c.WritePing(false, [8]byte{}) == nil {
				time.Sleep(time.Second / 3)
			}
		}, idleTimeout + farewell + linger},
		"protocol error during a shutdown": {func(c *client) {
			c.greet()
			c.open(false)
			c.WriteGoAway(0, http2.ErrCodeNo, nil)
			c.WriteData(0, false, nil)
		}, farewell},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, start := dial(t, newServer(t, untilGone)), time.Now()
				go c.listen()
				tc.begin(c)
				if <-c.served; time.Since(start).Round(time.Second) != tc.lasts {
					t.Errorf("the connection lasted %s, want %s", time.Since(start), tc.lasts)
				}
			})
		})
	}
}

func TestQuietStreamStaysOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := connect(t, newServer(t, untilGone))
		c.open(false)
		time.Sleep(time.Hour)
		c.expect("")
	})
}

func TestShutdownServesRequestsInTransit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, echo)
		c := connect(t, s)
		ended := make(chan error)
		go func() { ended <- s.Shutdown(t.Context()) }()
		c.expect("goaway 2147483647 NO_ERROR, ping")
		c.open(true) // sent before the client saw that
		c.WritePing(true, closingPing)
		c.expect("goaway 1 NO_ERROR")
		c.WriteData(c.open(true), true, []byte("too late"))
		c.WriteData(1, true, []byte("abc"))
		c.expect("1: headers 200, 1: data 3 end")
		c.nc.Close()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		<-dial(t, s).served
	})
}

func TestShutdownGivesUpWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, untilGone)
		c := connect(t, s)
		c.open(false)
		c.expect("")
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := s.Shutdown(ctx); err != context.DeadlineExceeded {
			t.Errorf("got %v", err)
		}
		s.Close()
		c.expect("goaway 2147483647 NO_ERROR, ping, goaway 1 NO_ERROR, closed")
	})
}

func TestDisabledKeepAlivesWaitForARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, untilGone)
		c := connect(t, s)
		s.DisableKeepAlives()
		c.expect("")
		c.open(false)
		c.expect("goaway 2147483647 NO_ERROR, ping")
	})
}

func TestStreamsShareTheConnectionWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := connect(t, newServer(t, func(w *Stream, _ *http.Request) { w.Write(make([]byte, 1<<20)) }), window(1<<30))
		for range 4 {
			c.open(false)
			synctest.Wait()
		}
		clear(c.received)
		for range 20 {
			c.WriteWindowUpdate(0, maxFrame)
			synctest.Wait()
		}
		for id := uint32(1); id < c.next; id += 2 {
			if got := c.received[id]; got != 5*maxFrame {
				t.Errorf("stream %d got %d bytes", id, got)
			}
		}
	})
}

func TestBlockedStreamDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := connect(t, newServer(t, echo), window(2))
		c.WriteData(c.open(true), true, []byte("abcde"))
		c.expect("1: headers 200, 1: data 2")
		c.open(false)
		c.expect("3: headers 200, 3: data 2 end")
		c.WriteSettings(window(0), window(1)) // the stream's window is now -1
		c.WriteWindowUpdate(1, 2)
		c.expect("settings, 1: data 1")
		c.WriteSettings(window(100))
		// The acknowledgement of the settings can flush the data before the handler has returned.
		if got := c.take(); got != "settings, 1: data 2 end" && got != "settings, 1: data 2, 1: data 0 end" {
			t.Errorf("got %s, want the last two bytes and the end", got)
		}
	})
}

func TestEarlyResponseEndsTheUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := connect(t, newServer(t, func(w *Stream, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
		c.open(true, "expect", "100-continue")
		c.expect("1: headers 403 end")
		c.WriteData(1, false, []byte("in transit"))
		c.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: c.encode("a", "b"), EndHeaders: true, EndStream: true})
		c.expect("")
		c.open(true)
		c.expect("3: headers 403 end")
		c.open(true)
		c.expect("5: headers 403 end")
		c.WriteRSTStream(3, http2.ErrCodeCancel)
		time.Sleep(stopUploadAfter)
		c.expect("1: reset NO_ERROR, 5: reset NO_ERROR")
	})
}

func TestReadingSendsContinue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := connect(t, newServer(t, echo))
		c.open(true, "expect", "100-Continue")
		c.expect("1: headers 100")
		c.WriteData(1, true, []byte("abc"))
		c.expect("1: headers 200, 1: data 3 end")
	})
}

func TestClosingTheBodyInterruptsARead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := connect(t, newServer(t, func(w *Stream, r *http.Request) {
			body := r.Body
			time.AfterFunc(time.Second, func() { body.Close() })
			if _, err := io.ReadAll(body); err != nil && !w.Gone() {
				w.WriteHeader(http.StatusRequestTimeout)
			}
		}))
		c.open(true)
		time.Sleep(time.Second)
		c.expect("1: headers 408 end")
	})
}

func TestShortBodyIsReset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := connect(t, newServer(t, func(w *Stream, _ *http.Request) {
			w.Header().Set("Content-Length", "3")
			if _, err := w.Write([]byte("abcd")); err != http.ErrContentLength {
				t.Errorf("a long write returned %v", err)
			}
			w.Write([]byte("ab"))
		}))
		c.open(false)
		c.expect("1: headers 200, 1: data 2, 1: reset INTERNAL_ERROR")
	})
}

func TestResponseOmitsForbiddenHeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(t, newServer(t, func(w *Stream, _ *http.Request) {
			for name, value := range map[string]string{
				"Connection": "close", "keep-alive": "1", "Upgrade": "h2c", "Transfer-Encoding": "chunked", "Content-Length": "-1",
				"Bad Name": "x", ":path": "/", "Split": "a\r\nb: c", "Padded": " x\t",
			} {
				w.Header()[name] = []string{value}
			}
			w.Header()["Date"] = nil
		}))
		c.greet()
		c.open(false)
		for {
			f, err := c.ReadFrame()
			if err != nil {
				t.Fatal(err)
			}
			if f, ok := f.(*http2.MetaHeadersFrame); ok {
				var got []string
				for _, field := range f.Fields {
					got = append(got, field.Name+"="+field.Value)
				}
				if got := strings.Join(got, " "); got != ":status=200 padded=x" {
					t.Errorf("got %s", got)
				}
				return
			}
		}
	})
}

func TestConnectionCloseSendsGoAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := connect(t, newServer(t, func(w *Stream, _ *http.Request) { w.Header().Set("Connection", "close") }))
		c.open(false)
		c.expect("1: headers 200 end, goaway 2147483647 NO_ERROR, ping")
	})
}

// Each stream waits longer than the write timeout for its turn.
func TestManyStreamsShareASlowConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := connect(t, newServer(t, func(w *Stream, _ *http.Request) { w.Write(make([]byte, 2*maxFrame)) }), window(1<<30))
		for range 40 {
			c.open(false)
		}
		for range 80 {
			time.Sleep(time.Second)
			c.WriteWindowUpdate(0, maxFrame)
		}
		if got := c.take(); strings.Count(got, " end") != 40 {
			t.Errorf("%d streams were reset", strings.Count(got, "reset"))
		}
	})
}

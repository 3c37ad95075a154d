package h2server

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"

	"github.com/guardyn-edge/guardyn/edge/http/http1"
)

// Each flood ends its own connection after a bounded number of frames, and no other.
func TestFloodsAreCutOff(t *testing.T) {
	const frames, streams = initialBudget + 2*maxStreams, initialBudget/streamCost + 2*maxStreams
	for _, flood := range []struct {
		name  string
		limit int
		step  func(c *client, i int)
	}{
		{"rapid reset", streams, func(c *client, _ int) { c.WriteRSTStream(c.open(false), http2.ErrCodeCancel) }},
		{"malformed requests", streams, func(c *client, _ int) { c.open(false, "Upper", "x") }},
		{"resets by a zero window update", streams, func(c *client, _ int) { c.WriteWindowUpdate(c.open(true), 0) }},
		{"resets by a window overflow", streams, func(c *client, _ int) { c.WriteWindowUpdate(c.open(true), 1<<31-1) }},
		{"resets by data after the end", streams, func(c *client, _ int) { c.WriteData(c.open(false), false, []byte("x")) }},
		{"resets by a wrong length", streams, func(c *client, _ int) { c.WriteData(c.open(true, "content-length", "2"), true, nil) }},
		{"refused streams", streams, func(c *client, _ int) { c.open(false) }},
		{"SETTINGS", streams, func(c *client, i int) { c.WriteSettings(window(uint32(i))) }},
		{"SETTINGS acknowledgements", frames, func(c *client, _ int) { c.WriteSettingsAck() }},
		{"PING", frames, func(c *client, _ int) { c.WritePing(false, [8]byte{}) }},
		{"PRIORITY", frames, func(c *client, i int) {
			c.WritePriority(uint32(2*i+3), http2.PriorityParam{StreamDep: uint32(2*i + 1)})
		}},
		{"PRIORITY_UPDATE", frames, func(c *client, _ int) { c.WritePriorityUpdate(1, "u=1") }},
		{"unknown frames", frames, func(c *client, i int) { c.WriteRawFrame(http2.FrameType(0xa+i%6), 0, 0, nil) }},
		{"WINDOW_UPDATE", frames, func(c *client, _ int) { c.WriteWindowUpdate(0, 1) }},
		{"resets of a closed stream", frames, func(c *client, _ int) { c.WriteRSTStream(1, http2.ErrCodeCancel) }},
		{"empty DATA", frames, func(c *client, _ int) { c.WriteData(1, false, nil) }},
		{"padding", frames, func(c *client, _ int) { c.WriteDataPadded(1, false, nil, make([]byte, 8)) }},
		{"empty CONTINUATION", frames, func(c *client, i int) { continueHeaders(c, i, 0) }},
		{"full CONTINUATION", headLimit(http1.MaxHead).encoded()/maxFrame + 2, func(c *client, i int) { continueHeaders(c, i, maxFrame) }},
		{"a long SETTINGS frame", 1, func(c *client, _ int) { c.WriteSettings(slices.Repeat([]http2.Setting{window(1)}, maxSettings+1)...) }},
	} {
		t.Run(flood.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newServer(t, func(w *Stream, r *http.Request) {
					if r.Header["Visitor"] == nil {
						untilGone(w, r)
					}
				})
				c, visitor := connect(t, s), connect(t, s)
				c.open(true)
				for i := range flood.limit {
					if flood.step(c, i); i%100 == 0 {
						synctest.Wait() // the replies are read
					}
				}
				visitor.open(false, "visitor", "1")
				visitor.expect("1: headers 200 end")
				time.Sleep(farewell)
				if got := c.take(); !strings.HasSuffix(got, "ENHANCE_YOUR_CALM, closed") {
					t.Fatalf("the flood ends with %q", got[max(0, len(got)-100):])
				}
				<-c.served
			})
		})
	}
}

func continueHeaders(c *client, i, size int) {
	if i == 0 {
		c.WriteHeaders(http2.HeadersFrameParam{StreamID: 3})
	}
	c.WriteContinuation(3, false, make([]byte, size))
}

// Clients that get responses never run out of budget, however long and fast they go on.
func TestBusyClientsAreNotCutOff(t *testing.T) {
	for name, step := range map[string]func(c *client){
		"cancels every second request": func(c *client) {
			c.WriteRSTStream(c.open(true), http2.ErrCodeCancel)
			c.open(false)
		},
		"pings and updates windows after each response": func(c *client) {
			stream := c.open(false)
			c.WritePriorityUpdate(stream, "u=0")
			synctest.Wait()
			c.WritePing(false, [8]byte{})
			c.WriteWindowUpdate(0, 2)
			c.WriteWindowUpdate(stream, 2)
			c.WriteRSTStream(stream, http2.ErrCodeCancel)
		},
		"pings a hundred times a second": func(c *client) {
			if c.next += 2; c.next%1000 == 1 {
				c.open(false)
			}
			for range 10 {
				c.WritePing(false, [8]byte{})
			}
			time.Sleep(100 * time.Millisecond)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := connect(t, newServer(t, echo))
				for range 3 * initialBudget / streamCost {
					step(c)
					if got := c.take(); strings.Contains(got, "goaway") {
						t.Fatal(got)
					}
				}
			})
		})
	}
}

func TestResetDoesNotFreeItsHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var started atomic.Int32
		release := make(chan struct{})
		c := connect(t, newServer(t, func(*Stream, *http.Request) { started.Add(1); <-release }))
		for range 3 * maxStreams {
			c.WriteRSTStream(c.open(false), http2.ErrCodeCancel)
		}
		last := c.open(false)
		if c.expect(""); started.Load() != maxStreams {
			t.Errorf("%d handlers run", started.Load())
		}
		close(release)
		if c.expect(fmt.Sprint(last, ": headers 200 end")); started.Load() != maxStreams+1 {
			t.Errorf("%d handlers ran, so some served a cancelled request", started.Load())
		}
	})
}

func TestUnreadAcknowledgementsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, echo)
		c := dial(t, s)
		c.greet()
		synctest.Wait()
		for range maxReplies + 1 {
			c.WritePing(false, [8]byte{})
		}
		time.Sleep(farewell)
		synctest.Wait()
		select {
		case <-c.served:
		default:
			t.Error("the connection is still open")
		}
	})
}

func TestHeadersCannotExpandWithoutBound(t *testing.T) {
	entry := strings.Repeat("x", 4000) // sent once, and then as one byte
	for name, tc := range map[string]struct {
		fields    []string
		oversized bool
	}{
		"the most headers": {slices.Repeat([]string{"a", entry[:http1.MaxHead/http1.MaxFields-33]}, http1.MaxFields), false},
		"a repeated entry": {slices.Repeat([]string{"a", entry}, 10_000), true},
		"repeated cookies": {slices.Repeat([]string{"cookie", entry}, 10_000), true},
		"empty cookies":    {slices.Repeat([]string{"cookie", ""}, 10_000), true},
		"too many headers": {slices.Repeat([]string{"a", ""}, http1.MaxFields+1), true},
		"and a cookie":     {append(slices.Repeat([]string{"a", ""}, http1.MaxFields), "cookie", "b=c"), true},
		"one long value":   {[]string{"a", strings.Repeat(entry, 25)}, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := connect(t, newServer(t, func(w *Stream, r *http.Request) {
					var size countingWriter
					if r.Header.Write(&size); int(size) > headLimit(http1.MaxHead).decoded() {
						t.Errorf("the handler got %d bytes of headers", size)
					}
					if w.Oversized() {
						w.WriteHeader(http.StatusRequestHeaderFieldsTooLarge)
					}
				}))
				c.open(false, tc.fields...)
				c.expect(map[bool]string{false: "1: headers 200 end", true: "1: headers 431 end"}[tc.oversized])
				c.open(false, tc.fields[0], tc.fields[1][:min(len(tc.fields[1]), len(entry))])
				c.expect("3: headers 200 end") // both sides still have the same table
			})
		})
	}
	t.Run("across streams", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			c := connect(t, newServer(t, untilGone))
			cookies := slices.Repeat([]string{"cookie", entry}, 16)
			for range maxHeaderMemory / (16 * 4050) {
				c.open(false, cookies...)
			}
			c.expect("")
			c.expect(fmt.Sprint(c.open(false, cookies...), ": reset REFUSED_STREAM"))
			c.WriteRSTStream(1, http2.ErrCodeCancel)
			c.expect("")
			c.open(false, cookies...)
			c.expect("")
		})
	})
}

type countingWriter int

func (w *countingWriter) Write(p []byte) (int, error) {
	*w += countingWriter(len(p))
	return len(p), nil
}

func TestWithheldWindowsTimeOut(t *testing.T) {
	for name, tc := range map[string]struct {
		perSecond uint32
		completes bool
	}{
		"no window":         {0, false},
		"one byte a second": {1, false},
		"a slow link":       {minProgress / 10, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var written atomic.Bool
				c := connect(t, newServer(t, func(w *Stream, _ *http.Request) {
					_, err := w.Write(make([]byte, 4*minProgress))
					written.Store(err == nil && !w.Gone())
				}), window(0))
				c.open(false)
				for range 3 * writeStall / time.Second {
					time.Sleep(time.Second)
					if c.WritePing(false, [8]byte{}); tc.perSecond > 0 {
						c.WriteWindowUpdate(1, tc.perSecond)
					}
				}
				if reset := strings.Contains(c.take(), "1: reset INTERNAL_ERROR"); reset == tc.completes || written.Load() != tc.completes {
					t.Errorf("reset: %v, written: %v", reset, written.Load())
				}
			})
		})
	}
}

// A client opens its windows but never reads from the connection.
func TestUnreadOutputIsBounded(t *testing.T) {
	large := strings.Repeat("x", http1.MaxHead)
	for name, handler := range map[string]func(*Stream, *http.Request){
		"bodies": func(w *Stream, _ *http.Request) { w.Write(make([]byte, 1<<20)) },
		"headers": func(w *Stream, _ *http.Request) {
			w.Header().Set("Large", large)
			w.WriteHeader(http.StatusOK)
		},
		"interim responses": func(w *Stream, _ *http.Request) {
			for w.Header().Set("Large", large); !w.Gone(); {
				w.WriteHeader(http.StatusEarlyHints)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newServer(t, handler)
				c := dial(t, s)
				c.greet(window(1 << 30))
				c.WriteWindowUpdate(0, 1<<30)
				for range 2 * maxStreams {
					c.open(false)
					synctest.Wait()
				}
				inspect(s, func(c *conn) {
					if n := c.out.len(); n < outputSize || n > maxBacklog+2*len(large) {
						t.Errorf("%d bytes are queued", n)
					}
				})
				// The blocked write does not stop the server from reading.
				for id := uint32(1); id < c.next; id += 2 {
					c.WriteRSTStream(id, http2.ErrCodeCancel)
				}
				inspect(s, func(c *conn) {
					if c.handlers != 0 || c.headerMemory != 0 {
						t.Errorf("%d handlers and %d bytes of headers remain", c.handlers, c.headerMemory)
					}
				})
				start := time.Now()
				if <-c.served; time.Since(start) > writeStall {
					t.Errorf("the connection lasted %s", time.Since(start))
				}
			})
		})
	}
}

func TestUploadsStayWithinTheirWindows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, untilGone)
		c := connect(t, s)
		fill := func() (stream uint32) {
			stream = c.open(true)
			for range streamWindow / maxFrame {
				c.WriteData(stream, false, make([]byte, maxFrame))
			}
			return stream
		}
		c.WriteData(fill(), false, []byte("x"))
		c.expect("1: reset FLOW_CONTROL_ERROR")
		for range maxStreams {
			fill()
		}
		c.expect("")
	})
}

func TestBodiesWithoutAHandlerAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := connect(t, newServer(t, func(*Stream, *http.Request) { <-t.Context().Done() }))
		for range maxStreams {
			c.WriteRSTStream(c.open(false), http2.ErrCodeCancel)
		}
		for range maxWaitingBodies / maxFrame {
			c.WriteData(c.open(true), false, make([]byte, maxFrame))
		}
		c.expect("")
		last := c.open(true)
		c.WriteData(last, false, []byte("x"))
		c.expect(fmt.Sprint(last, ": reset REFUSED_STREAM"))
	})
}

func TestInvalidSettingsCloseTheConnection(t *testing.T) {
	for setting, want := range map[http2.Setting]string{
		{ID: http2.SettingMaxFrameSize, Val: 0}: "goaway 0 PROTOCOL_ERROR",
		{ID: http2.SettingEnablePush, Val: 2}:   "goaway 0 PROTOCOL_ERROR",
		window(1 << 31):                         "goaway 0 FLOW_CONTROL_ERROR",
	} {
		synctest.Test(t, func(t *testing.T) {
			c := connect(t, newServer(t, echo))
			c.WriteSettings(window(1), setting)
			c.expect(want)
		})
	}
}

func TestExpiredDeadlinesAreNoFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := connect(t, newServer(t, untilGone))
		for range 30 {
			first := c.next
			for range 100 {
				c.open(false)
			}
			time.Sleep(50 * time.Millisecond)
			for stream := first; stream < c.next; stream += 2 {
				c.WriteRSTStream(stream, http2.ErrCodeCancel)
			}
			c.expect("")
		}
	})
}

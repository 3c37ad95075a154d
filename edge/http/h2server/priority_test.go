package h2server

import (
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
)

// sized responds with as many full frames as the Frames header says, and never ends without one.
func sized(w *Stream, r *http.Request) {
	frames, err := strconv.Atoi(r.Header.Get("Frames"))
	if err != nil {
		w.Flush()
		untilGone(w, r)
		return
	}
	w.Write(make([]byte, frames*maxFrame))
}

// congested returns a client whose stream 1 has used up the connection's window.
func congested(t *testing.T, handler func(*Stream, *http.Request)) *client {
	c := connect(t, newServer(t, handler), window(1<<30))
	c.request(4)
	c.WriteWindowUpdate(0, 1)
	c.take()
	return c
}

// request opens a stream, and lets its handler run until it blocks.
func (c *client) request(frames int, fields ...string) uint32 {
	stream := c.open(false, append(fields, "frames", strconv.Itoa(frames))...)
	synctest.Wait()
	return stream
}

// order admits n frames, one at a time, and returns the streams that sent them.
func (c *client) order(n int) string {
	var streams []string
	for range n {
		c.take()
		c.WriteWindowUpdate(0, maxFrame)
		stream, _, _ := strings.Cut(c.take(), ": data")
		streams = append(streams, stream)
	}
	return strings.Join(streams, " ")
}

func (c *client) expectOrder(want string) {
	c.t.Helper()
	if got := c.order(len(strings.Fields(want))); got != want {
		c.t.Fatalf("frames came from streams %s, want %s", got, want)
	}
}

func TestResponsesFollowTheirPriorities(t *testing.T) {
	for name, test := range map[string]struct {
		priorities []string // of streams 3, 5 and so on; empty for none
		also       []string // further headers of each request
		want       string
	}{
		"urgency":           {priorities: []string{"u=5", "u=0", "u=3"}, want: "5 5 7 7 3 3"},
		"one after another": {priorities: []string{"u=2", "u=2"}, want: "3 3 5 5"},
		"incremental":       {priorities: []string{"u=2, i", "i,u=2"}, want: "3 5 3 5"},
		"both kinds":        {priorities: []string{"u=2", "u=2", "u=2, i", "u=5, i"}, want: "3 7 3 5 7 5 9 9"},
		"no priority":       {priorities: []string{"", "", ""}, want: "3 5 7 3 5 7"},
		"default urgency":   {priorities: []string{"u=4", "", "u=2"}, want: "7 7 5 5 3 3"},
		"invalid":           {priorities: []string{"", "u=0;;", "u=0, "}, want: "3 5 7 3 5 7"},
		"behind a proxy":    {priorities: []string{"u=5", "u=0"}, also: []string{"via", "2 front"}, want: "3 5 3 5"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := congested(t, sized)
				c.useFullWrites()
				for _, value := range test.priorities {
					fields := slices.Clone(test.also)
					if value != "" {
						fields = append(fields, "priority", value)
					}
					c.request(2, fields...)
				}
				c.expectOrder(test.want)
			})
		})
	}
}

// useFullWrites skips the small first write of a connection with priorities, which would split a frame.
func (c *client) useFullWrites() {
	inspect(c.server, func(conn *conn) { conn.pace.size.Store(outputSize) })
}

func TestPriorityUpdateChangesTheOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := congested(t, sized)
		c.useFullWrites()
		c.request(9, "priority", "u=2")
		c.request(9, "priority", "u=7")
		c.expectOrder("3 3")
		c.WritePriorityUpdate(5, "u=1")
		c.expectOrder("5 5")

		c.WritePriorityUpdate(5, "u=7;;") // invalid
		c.WritePriorityUpdate(1, "u=0")   // closed
		c.expectOrder("5 5")
		c.WritePriorityUpdate(5, "") // the defaults
		c.expectOrder("3 3")

		c.WritePriorityUpdate(7, "u=6")
		c.WritePriorityUpdate(7, "u=0")
		c.request(2, "priority", "u=7")
		c.expectOrder("7 7 3")
	})
}

func TestStreamThatCannotSendBlocksNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := connect(t, newServer(t, sized), window(maxFrame))
		c.open(false, "priority", "u=0") // waits for its origin
		c.request(2, "priority", "u=0")  // waits for its window
		last := c.request(1, "priority", "u=7")
		if got := c.bytesOf(last); got != maxFrame {
			t.Errorf("the least urgent stream has sent %d bytes", got)
		}
	})
}

func TestUnflushedWriteBlocksNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := congested(t, func(w *Stream, r *http.Request) {
			if r.Header.Get("Priority") != "u=0" {
				sized(w, r)
				return
			}
			w.Write(make([]byte, smallestWrite-frameHeaderSize)) // fills the buffer exactly
			untilGone(w, r)
		})
		c.request(0, "priority", "u=0")
		other := c.request(1, "priority", "u=7")
		c.WriteWindowUpdate(0, 1<<20)
		if got := c.bytesOf(other); got != maxFrame {
			t.Errorf("the other stream has sent %d bytes", got)
		}
	})
}

func (c *client) bytesOf(stream uint32) int {
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.received[stream]
}

func TestOvertakenStreamNeitherStarvesNorTimesOut(t *testing.T) {
	for _, second := range []string{"u=7", "u=1"} {
		synctest.Test(t, func(t *testing.T) {
			c := congested(t, func(w *Stream, r *http.Request) {
				w.SetWriteStall(patience / 4)
				sized(w, r)
			})
			c.useFullWrites()
			c.request(50, "priority", "u=1")
			c.request(50, "priority", second)
			c.expectOrder("3")
			for range patience / time.Second {
				time.Sleep(time.Second)
				c.expectOrder("3")
			}
			c.expectOrder("5 3 5 3")
			c.request(2, "priority", "u=0")
			c.expectOrder("7 7 5 3")
		})
	}
}

func TestLargeResponseOvertakesNobody(t *testing.T) {
	for _, download := range []string{"u=0, i", "u=1"} {
		synctest.Test(t, func(t *testing.T) {
			c := congested(t, sized)
			c.useFullWrites()
			c.request(100, "priority", download)
			c.request(2, "priority", "u=5, i")
			c.expectOrder(strings.Repeat("3 ", 64) + "5 3 5 3") // 1 MiB, and then turns

			// Smaller responses keep their order, and an update gives no new head start.
			c.WritePriorityUpdate(3, "u=0")
			c.request(2, "priority", "u=4")
			c.request(2, "priority", "u=1")
			c.request(2, "priority", "u=1")
			c.expectOrder("3 9 9 11 11 7 3 7 3")
		})
	}
}

func TestLargeScriptOvertakesOnlyImages(t *testing.T) {
	for _, destination := range []string{"script", "style"} {
		synctest.Test(t, func(t *testing.T) {
			c := congested(t, sized)
			c.useFullWrites()
			c.request(100, "priority", "u=1", "sec-fetch-dest", destination)
			c.request(2, "priority", "u=5, i", "sec-fetch-dest", "image")
			c.expectOrder(strings.Repeat("3 ", 69) + "3") // over 1 MiB

			c.request(2, "priority", "u=1", "sec-fetch-dest", "script")
			c.expectOrder("3 3 7 3 7 3")
			c.request(2, "priority", "u=4", "sec-fetch-dest", "script")
			c.expectOrder("3 3 9 3 9 3")
			c.request(2, "priority", "u=4, i", "sec-fetch-dest", "empty")
			c.expectOrder("3 3 11 3 11 3")

			time.Sleep(patience)
			c.expectOrder("3 5 3 5")
		})
	}
}

func TestImageBehindALargeScriptDelaysNoOtherResponse(t *testing.T) {
	for _, video := range []string{"u=0", "u=3, i"} {
		synctest.Test(t, func(t *testing.T) {
			c := congested(t, sized)
			c.useFullWrites()
			c.request(200, "priority", video, "sec-fetch-dest", "video")
			c.order(70)
			c.request(200, "priority", "u=1", "sec-fetch-dest", "script")
			c.request(2, "priority", "u=5, i", "sec-fetch-dest", "image")
			c.order(70)
			got := c.order(20)
			if strings.Count(got, "3") != 10 || strings.Count(got, "5") != 10 {
				t.Errorf("beside a video with %s: frames came from streams %s, want half from 3 and half from 5", video, got)
			}
		})
	}
}

func TestLargeResponsesShareTheLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := congested(t, sized)
		c.useFullWrites()
		c.request(200, "priority", "u=0, i")
		c.request(200, "priority", "u=4")
		c.order(64)
		c.expectOrder(strings.Repeat("5 3 ", 80) + "5")
	})
}

func TestPrioritySignalsAreLimited(t *testing.T) {
	for name, test := range map[string]struct {
		send func(*client)
		want string
	}{
		"flood": {func(c *client) {
			for i := range initialBudget + 1 {
				c.WritePriorityUpdate(1, fmt.Sprint("u=", i%8))
			}
		}, "goaway 1 ENHANCE_YOUR_CALM"},
		"as many idle streams as can open": {func(c *client) {
			c.prioritizeIdle(maxStreams - 1)
			c.prioritizeIdle(maxStreams - 1)
		}, ""},
		"one more": {func(c *client) { c.prioritizeIdle(maxStreams) }, "goaway 1 PROTOCOL_ERROR"},
		"skipped streams do not count": {func(c *client) {
			c.prioritizeIdle(maxStreams - 1)
			c.next = 1001
			c.request(0)
			c.prioritizeIdle(maxStreams - 1)
		}, "1001: headers 200 end"},
		"pushed stream": {func(c *client) { c.WritePriorityUpdate(2, "u=1") }, "goaway 1 PROTOCOL_ERROR"},
		"stream 0":      {func(c *client) { c.WritePriorityUpdate(0, "u=1") }, "goaway 1 PROTOCOL_ERROR"},
		"invalid setting": {func(c *client) {
			c.WriteSettings(http2.Setting{ID: http2.SettingNoRFC7540Priorities, Val: 2})
		}, "goaway 1 PROTOCOL_ERROR"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := connect(t, newServer(t, sized))
				c.open(false)
				c.take()
				test.send(c)
				c.expect(test.want)
			})
		})
	}
}

// prioritizeIdle sends an update for each of the next n streams.
func (c *client) prioritizeIdle(n uint32) {
	for i := range n {
		c.WritePriorityUpdate(c.next+2*i, "u=1")
	}
}

func TestParsePriority(t *testing.T) {
	for value, want := range map[string]priority{
		"":               {3, false},
		"u=0, i":         {0, true},
		"i=?1,u=6;a=b,x": {6, true},
		"u=1, i=?0, u=2": {2, false},
		"u=8, i":         {3, true},
		"u=-1, i=1":      {3, false},
		"u=1.0, i=(?1)":  {3, false},
	} {
		if got, ok := parsePriority(value); !ok || got != want {
			t.Errorf("%q: got %v, %t, want %v", value, got, ok, want)
		}
	}
	for _, value := range []string{"U=1", "u=", "u=1, " + strings.Repeat("x", maxPriorityValue)} {
		if _, ok := parsePriority(value); ok {
			t.Errorf("%q is accepted", value)
		}
	}
}

func FuzzParsePriority(f *testing.F) {
	for _, value := range []string{"u=1, i", "u=@", "u=%", `u=%"%c3"`, "u=:YQ==:;a", `i=(1 "a");b=-`} {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		if p, _ := parsePriority(value); p.urgency > leastUrgency {
			t.Errorf("urgency %d", p.urgency)
		}
	})
}

// slowConn is the server's end of a link that carries rate bytes a second.
type slowConn struct {
	net.Conn
	rate    int64
	largest int // write
}

func (c *slowConn) SendRate() int64 { return c.rate }

func (c *slowConn) Write(p []byte) (int, error) {
	c.largest = max(c.largest, len(p))
	<-time.After(time.Duration(len(p)) * time.Second / time.Duration(c.rate))
	return c.Conn.Write(p)
}

func TestWritesFollowTheRateOfTheLink(t *testing.T) {
	for name, test := range map[string]struct {
		rate    int64
		headers []string
		want    int
	}{
		"slowest":       {50_000, []string{"priority", "i"}, smallestWrite},
		"slow":          {625_000, []string{"priority", "i"}, 5000},
		"fast":          {12_500_000, []string{"priority", "i"}, outputSize},
		"no priorities": {625_000, nil, outputSize},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				near, far := net.Pipe()
				link := &slowConn{Conn: far, rate: test.rate}
				c := dialOver(t, newServer(t, sized), near, link)
				go c.listen()
				c.greet(window(1 << 30))
				c.WriteWindowUpdate(0, 1<<30)
				stream := c.request(20, test.headers...)
				time.Sleep(writeStall)
				if got := c.bytesOf(stream); got != 20*maxFrame {
					t.Errorf("received %d bytes", got)
				}
				if link.largest != test.want {
					t.Errorf("the largest write had %d bytes, want %d", link.largest, test.want)
				}
			})
		})
	}
}

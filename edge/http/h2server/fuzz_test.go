package h2server

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"

	"github.com/guardyn-edge/guardyn/edge/http/flow"
	"github.com/guardyn-edge/guardyn/protocol/fair"
)

// fuzzHandlers are the ways in which a handler can treat a stream.
var fuzzHandlers = []func(*Stream, *http.Request){
	echo, untilGone,
	func(*Stream, *http.Request) {},
	func(*Stream, *http.Request) { panic(http.ErrAbortHandler) },
	func(w *Stream, _ *http.Request) { w.Write(make([]byte, 100_000)) },
	func(w *Stream, r *http.Request) { r.Body.Close(); untilGone(w, r) },
	func(w *Stream, r *http.Request) {
		w.WriteHeader(http.StatusEarlyHints)
		w.Flush()
		io.Copy(w, r.Body)
		w.Header().Set(http.TrailerPrefix+"Done", "1")
	},
}

// FuzzStateMachine reads its input as steps of three bytes: an action, a stream and an argument. After
// each, the connection's accounts must balance. The server's frames must form valid responses, and all
// its goroutines must end with the connection.
func FuzzStateMachine(f *testing.F) {
	f.Add([]byte{0, 0, 0, 2, 0, 9, 3, 0, 1})
	f.Add([]byte{1, 0, 4, 5, 0, 200, 6, 0, 200, 7, 0, 0, 4, 0, 0})
	f.Add([]byte{0, 0, 6, 2, 0, 255, 8, 0, 0, 10, 0, 0, 11, 0, 0, 1, 0, 0, 9, 0, 90})
	f.Add([]byte{0, 0, 5, 2, 0, 255, 2, 0, 255, 2, 0, 255, 12, 0, 1, 13, 0, 0, 12, 1, 9})
	f.Add([]byte{15, 0, 1, 1, 0, 4, 1, 0, 4, 1, 0, 4, 15, 2, 0, 6, 0, 200, 4, 0, 0, 6, 0, 200})
	f.Fuzz(func(t *testing.T, steps []byte) {
		synctest.Test(t, func(t *testing.T) {
			windows := flow.NewBudget(flow.NodeBudget)
			s := newServer(t, func(w *Stream, r *http.Request) {
				w.SetAccount(windows.Account(fair.Owner{}))
				i, _ := strconv.Atoi(r.Header.Get("Handler"))
				fuzzHandlers[i%len(fuzzHandlers)](w, r)
			})
			c := connect(t, s)
			for steps = steps[:min(len(steps), 600)]; len(steps) >= 3; steps = steps[3:] {
				fuzzStep(s, c, steps[0], c.next-2*uint32(steps[1]%8+1), int(steps[2]))
				inspect(s, func(c *conn) { checkAccounts(t, c, windows) })
			}
			checkResponses(t, c.take())
			c.nc.Close()
			<-c.served
			if windows.Used() != 0 {
				t.Errorf("%d bytes of windows remain", windows.Used())
			}
		})
	})
}

func fuzzStep(s *Server, c *client, action byte, stream uint32, n int) {
	stream &= 1<<31 - 1
	switch action %= 16; action {
	case 0, 1:
		c.open(action == 0, "handler", strconv.Itoa(n))
	case 2, 3:
		c.WriteDataPadded(stream, action == 3, make([]byte, n*63), make([]byte, n%3))
	case 4:
		c.WriteRSTStream(stream, http2.ErrCodeCancel)
	case 5:
		c.WriteWindowUpdate(stream, uint32(n*n*n*128))
	case 6:
		c.WriteWindowUpdate(0, uint32(n*n))
	case 7:
		c.WriteSettings(window(uint32(n*n)), http2.Setting{ID: http2.SettingHeaderTableSize, Val: uint32(n * 16)})
	case 8:
		c.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: c.encode("a", "b"), EndHeaders: n%8 != 7, EndStream: n%2 == 0})
	case 9:
		time.Sleep(time.Duration(n) * time.Second / 4)
	case 10:
		c.WriteGoAway(0, http2.ErrCodeNo, nil)
	case 11:
		c.WritePing(n%2 == 0, closingPing)
	case 12:
		c.WriteRawFrame(http2.FrameType(n%18), http2.Flags(n), stream, make([]byte, n/18))
	case 13:
		c.open(true, "content-length", strconv.Itoa(n*63), "expect", "100-continue")
	case 14:
		s.DisableKeepAlives()
	case 15:
		c.WritePriorityUpdate(stream+4, "u="+strconv.Itoa(n%9)+", i=?"+strconv.Itoa(n%2))
	}
}

func checkAccounts(t *testing.T, c *conn, windows *flow.Budget) {
	grown, headers, waiting := 0, 0, 0
	for _, s := range c.streams {
		headers += s.headerSize
		if s.inTurn {
			waiting++
		}
		if s.blocked && s.window() > 0 && c.room() > 0 {
			t.Errorf("stream %d waits although it can send", s.id)
		}
		if b := s.body; b != nil {
			promised := -b.read
			if b.err == nil {
				promised += b.inflow.left + b.inflow.owed
			}
			for _, chunk := range b.buffered {
				promised += len(chunk)
			}
			grown += max(promised-streamWindow, 0)
		}
	}
	// Every handler of a closed stream has returned, because all of them notice that.
	if c.handlers != len(c.streams) && len(c.streams) < maxStreams || headers != c.headerMemory || waiting != len(c.senders.waiting) {
		t.Errorf("%d handlers for %d streams, %d of %d header bytes, %d of %d senders", c.handlers, len(c.streams), headers, c.headerMemory, waiting, len(c.senders.waiting))
	}
	if int64(grown) > windows.Used() || c.sendWindow < 0 {
		t.Errorf("the windows have grown by %d with %d charged, and the send window is %d", grown, windows.Used(), c.sendWindow)
	}
}

// checkResponses verifies the order of each stream's frames.
func checkResponses(t *testing.T, events string) {
	responded, ended := map[string]bool{}, map[string]bool{}
	for event := range strings.SplitSeq(events, ", ") {
		stream, frame, _ := strings.Cut(event, ": ")
		switch kind, _, _ := strings.Cut(frame, " "); {
		case kind == "reset":
			ended[stream] = true
		case kind != "headers" && kind != "data":
		case ended[stream] || responded[stream] != (kind == "data" || frame == "headers  end"):
			t.Fatalf("%q is out of order in %s", event, events)
		default:
			responded[stream], ended[stream] = !strings.HasPrefix(frame, "headers 1"), strings.HasSuffix(frame, " end")
		}
	}
}

package http1

import (
	"bufio"
	"io"
	"net/http"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
	"weak"
)

func TestIdleConnectionReleasesItsBuffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var buffer weak.Pointer[byte]
		_, c := connectInMemory(t, func(w *Response, r *http.Request) {
			buffer = weak.Make(&w.Conn().in[0])
			echo(w, r)
		})
		io.WriteString(c, get+"\r\n")
		time.Sleep(2 * pauseAfter)
		synctest.Wait()
		runtime.GC()
		if buffer.Value() != nil {
			t.Error("the idle connection holds its read buffer")
		}
	})
}

// The pauses fall before, on and after the moment at which the connection releases its buffers.
func TestRequestsAfterPausesAreServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, c := connectInMemory(t, echo)
		responses := bufio.NewReader(c)
		for pause := time.Duration(0); pause < 2*pauseAfter; pause += pauseAfter / 8 {
			time.Sleep(pause)
			io.WriteString(c, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\n\r\nbody")
			res, err := http.ReadResponse(responses, nil)
			if err != nil {
				t.Fatalf("after a pause of %s: %v", pause, err)
			}
			if got, _ := io.ReadAll(res.Body); string(got) != "POST a / body" {
				t.Fatalf("after a pause of %s: got %q", pause, got)
			}
		}
		idleSince := time.Now()
		io.Copy(io.Discard, responses)
		if idle := time.Since(idleSince); idle.Round(time.Second) != 10*time.Second {
			t.Errorf("the connection was closed after %s, want the idle timeout", idle)
		}
	})
}

package web

import (
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/edge/http1"
)

// pump streams a request body to the origin on its own goroutine, because the response may arrive
// before the body ends. The exchange waits for it before finishing.
type pump struct {
	x       *exchange
	conn    *originConn
	chunked bool
	// proceed is closed when the origin sends 100 Continue. It is nil without Expect: 100-continue
	// (RFC 9110 §10.1.1).
	proceed   chan struct{}
	continues bool // proceed is closed; used only by the exchange goroutine
	stop      chan struct{}
	done      chan struct{}

	mu       sync.Mutex
	answered bool  // the response headers have arrived
	err      error // sending the body failed

	whole bool // the whole body was sent; valid after done is closed
}

// expectWait is how long to wait for 100 Continue before sending the body anyway.
const expectWait = time.Second

func (x *exchange) startPump(c *originConn, chunked bool) {
	p := &pump{x: x, conn: c, chunked: chunked, stop: make(chan struct{}), done: make(chan struct{})}
	if http1.Lists(x.r.Header["Expect"], "100-continue") {
		p.proceed = make(chan struct{})
	}
	// Otherwise net/http would consume the rest of the body before sending a response.
	http.NewResponseController(x.w.ResponseWriter).EnableFullDuplex() //nolint:errcheck // HTTP/2 always is
	x.pump, x.stopBody = p, func() { p.end() }
	go p.run()
}

func (p *pump) run() {
	defer close(p.done)
	defer p.await()
	if p.proceed != nil {
		timer := time.NewTimer(expectWait)
		defer timer.Stop()
		select {
		case <-p.proceed:
		case <-timer.C:
		case <-p.stop:
			return
		}
	}
	const room = 8 // space for the chunk-size line
	buf := p.x.server.buffers.Get()
	defer p.x.server.buffers.Put(buf)
	for {
		n, err := p.x.body.Read(buf[room : len(buf)-2])
		if n > 0 {
			piece := buf[room : room+n]
			if p.chunked {
				piece = chunk(buf, room, n)
			}
			if !p.write(piece) {
				return
			}
		}
		if p.x.body.ended.Load() {
			break
		}
		if err != nil {
			p.conn.release() // the origin must not treat a partial body as complete
			return
		}
	}
	p.whole = !p.chunked || p.write([]byte("0\r\n\r\n"))
}

// write sends part of the body. It closes the connection only on timeout, because after other
// errors a response may still be readable.
func (p *pump) write(piece []byte) bool {
	_, err := p.conn.Write(piece)
	if err == nil {
		return true
	}
	p.mu.Lock()
	p.err = err
	p.mu.Unlock()
	if timedOut(err) {
		p.conn.release()
	}
	return false
}

// failure returns the error from sending the body, if any.
func (p *pump) failure() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err
}

// chunk frames buf[room:room+n] as a chunk in place (RFC 9112 §7.1). It uses the space before the
// data and 2 bytes after it.
func chunk(buf []byte, room, n int) []byte {
	var line [16]byte
	head := append(strconv.AppendInt(line[:0], int64(n), 16), "\r\n"...)
	at := room - len(head)
	copy(buf[at:], head)
	copy(buf[room+n:], "\r\n")
	return buf[at : room+n+2]
}

// await starts the response header timeout.
func (p *pump) await() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.answered {
		p.conn.SetReadDeadline(time.Now().Add(p.x.server.origins.headerTimeout)) //nolint:errcheck // a closed connection ends the read too
	}
}

// continued records that the origin sent 100 Continue.
func (p *pump) continued() {
	if p.proceed != nil && !p.continues {
		close(p.proceed)
		p.continues = true
	}
}

// answer records that the response headers arrived, and reports whether the request body is still
// incomplete.
func (p *pump) answer() (early bool) {
	p.mu.Lock()
	p.answered = true
	p.mu.Unlock()
	return !p.x.body.ended.Load()
}

// drainWait is how long an origin that has responded may take to accept the last body write before
// its connection is closed.
const drainWait = 50 * time.Millisecond

// end stops the pump if necessary and waits for it. It reports whether the whole body was sent.
func (p *pump) end() (whole bool) {
	if p.x.body.ended.Load() {
		timer := time.NewTimer(drainWait)
		defer timer.Stop()
		select {
		case <-p.done:
			return p.whole
		case <-timer.C:
		}
	}
	select {
	case <-p.done:
		return p.whole
	default:
	}
	close(p.stop)
	p.conn.release()
	p.x.body.interrupt()
	<-p.done
	return false
}

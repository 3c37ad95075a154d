package originclient

import (
	"strconv"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/edge/http/cgi"
	"github.com/guardyn-edge/guardyn/edge/http/http1"
)

// upload streams a request body to the origin on its own goroutine, because the response may arrive
// before the body ends. The call waits for it before finishing.
type upload struct {
	client  *Client
	body    *RequestBody
	conn    *conn
	chunked bool
	fastCGI bool
	// proceed is closed when the origin sends 100 Continue. It is nil without Expect: 100-continue
	// (RFC 9110 §10.1.1).
	proceed   chan struct{}
	continues bool // proceed is closed; used only by the call's goroutine
	stop      chan struct{}
	done      chan struct{}

	mu       sync.Mutex
	answered bool  // the response headers have arrived
	err      error // sending the body failed

	timeout time.Duration // see Request.Timeout

	whole bool // the whole body was sent; valid after done is closed
}

// expectWait is how long to wait for 100 Continue before sending the body anyway.
const expectWait = time.Second

func startUpload(client *Client, to *conn, r *Request) *upload {
	u := &upload{
		client: client, body: r.Body, conn: to, chunked: r.ContentLength < 0, timeout: r.Timeout,
		fastCGI: r.Script != nil, stop: make(chan struct{}), done: make(chan struct{}),
	}
	if !u.fastCGI && http1.Lists(r.Header["Expect"], "100-continue") {
		u.proceed = make(chan struct{})
	}
	r.Body.enableFullDuplex()
	go u.run()
	return u
}

func (u *upload) run() {
	defer close(u.done)
	defer u.startHeaderTimeout()
	if u.proceed != nil {
		timer := time.NewTimer(expectWait)
		defer timer.Stop()
		select {
		case <-u.proceed:
		case <-timer.C:
		case <-u.stop:
			return
		}
	}
	const offset = cgi.HeaderSize // also enough for a chunk-size line
	buf := u.client.buffers.Get()
	defer u.client.buffers.Put(buf)
	for {
		n, err := u.body.Read(buf[offset : len(buf)-2])
		if n > 0 {
			piece := buf[offset : offset+n]
			if u.fastCGI {
				cgi.AppendStdinHeader(buf[:0], n)
				piece = buf[:offset+n]
			} else if u.chunked {
				piece = chunk(buf, offset, n)
			}
			if !u.write(piece) {
				return
			}
		}
		if u.body.ended.Load() {
			break
		}
		if err != nil {
			u.conn.release() // the origin must not treat a partial body as complete
			return
		}
	}
	if u.fastCGI {
		u.whole = u.write(cgi.AppendStdinHeader(buf[:0], 0))
		return
	}
	u.whole = !u.chunked || u.write([]byte("0\r\n\r\n"))
}

// write sends part of the body. It closes the connection only on timeout, because after other
// errors a response may still be readable.
func (u *upload) write(piece []byte) bool {
	_, err := u.conn.Write(piece)
	if err == nil {
		return true
	}
	u.mu.Lock()
	u.err = err
	u.mu.Unlock()
	if IsTimeout(err) {
		u.conn.release()
	}
	return false
}

// failure returns the error from sending the body, if any.
func (u *upload) failure() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.err
}

// chunk frames buf[offset:offset+n] as a chunk in place (RFC 9112 §7.1). It uses the space before
// the data and 2 bytes after it.
func chunk(buf []byte, offset, n int) []byte {
	var line [16]byte
	head := append(strconv.AppendInt(line[:0], int64(n), 16), "\r\n"...)
	at := offset - len(head)
	copy(buf[at:], head)
	copy(buf[offset+n:], "\r\n")
	return buf[at : offset+n+2]
}

// startHeaderTimeout starts the response header timeout.
func (u *upload) startHeaderTimeout() {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.answered {
		u.conn.SetReadDeadline(time.Now().Add(u.client.timeouts(&u.conn.key).with(u.timeout).header)) //nolint:errcheck // a closed connection ends the read too
	}
}

// continued records that the origin sent 100 Continue.
func (u *upload) continued() {
	if u.proceed != nil && !u.continues {
		close(u.proceed)
		u.continues = true
	}
}

// gotResponse records that the response headers arrived, and reports whether the request body is
// still incomplete.
func (u *upload) gotResponse() (early bool) {
	u.mu.Lock()
	u.answered = true
	u.mu.Unlock()
	return !u.body.ended.Load()
}

// drainWait is how long an origin that has responded may take to accept the last body write before
// its connection is closed.
const drainWait = 50 * time.Millisecond

// end stops the upload if necessary and waits for it. It reports whether the whole body was sent.
func (u *upload) end() (whole bool) {
	if u.body.ended.Load() {
		timer := time.NewTimer(drainWait)
		defer timer.Stop()
		select {
		case <-u.done:
			return u.whole
		case <-timer.C:
		}
	}
	select {
	case <-u.done:
		return u.whole
	default:
	}
	close(u.stop)
	u.conn.release()
	u.body.Interrupt()
	<-u.done
	return false
}

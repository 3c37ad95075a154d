package originclient

import (
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
)

const (
	// maxKept is how much of a streamed request body is kept for another attempt.
	maxKept = 64 << 10
	// fetchSize is the least that one read adds room for. Most gRPC requests are smaller.
	fetchSize = 1 << 10
)

// keptBody shares a request body between the HTTP/2 attempts of a call. It keeps the start of a
// streamed body until the response begins. Meanwhile it reads on another goroutine, so that an attempt
// can end while the client has nothing to send.
type keptBody struct {
	body *RequestBody
	grpc bool

	mu      sync.Mutex
	changed sync.Cond
	data    []byte // the start of the body
	err     error  // what follows data, if that is known
	reading bool   // a read of body is in progress
	direct  bool   // an attempt has read beyond data
}

func newKeptBody(body *RequestBody, grpc bool) *keptBody {
	k := &keptBody{body: body, grpc: grpc}
	k.changed.L = &k.mu
	return k
}

// fetch appends one read to data. The caller has set reading.
func (k *keptBody) fetch(room []byte) {
	n, err := k.body.Read(room)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.data, k.err, k.reading = k.data[:len(k.data)+n], err, false
	k.changed.Broadcast()
}

// restart reports whether another attempt can send the whole body, and prepares for that. untouched
// is set if that attempt need not use k. Every attempt must be closed. k may be nil.
func (k *keptBody) restart() (possible, untouched bool) {
	if k == nil {
		return true, true
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.body.stored == nil {
		return !k.direct, !k.direct && k.data == nil
	}
	k.awaitRead()
	k.body.rewind()
	return true, true
}

func (k *keptBody) awaitRead() {
	for k.reading {
		k.changed.Wait()
	}
}

// end interrupts and waits for any pending read. Every attempt must be closed.
func (k *keptBody) end() {
	if !k.body.Ended() {
		k.body.abandon()
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.awaitRead()
}

// http2Body is the body of one attempt, which the HTTP/2 transport reads on its own goroutine.
type http2Body struct {
	*keptBody
	ended    func() // starts the response header timeout
	answered atomic.Bool

	// The mutex guards these fields.
	offset int // in data
	closed bool
}

// Read implements io.Reader.
func (b *http2Body) Read(p []byte) (int, error) {
	n, err := b.read(p)
	if err == io.EOF && !b.grpc && !b.answered.Load() {
		b.ended()
	}
	return n, err
}

func (b *http2Body) read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for {
		keeps := b.body.stored == nil && !b.direct && !b.answered.Load() && len(b.data) < maxKept
		switch {
		case b.closed:
			return 0, http.ErrBodyReadAfterClose
		case b.offset < len(b.data) || b.err != nil:
			n := copy(p, b.data[b.offset:])
			b.offset += n
			if b.offset < len(b.data) {
				return n, nil
			}
			return n, b.err
		case b.reading:
			b.changed.Wait()
		case keeps:
			b.data = slices.Grow(b.data, min(max(len(b.data), fetchSize), maxKept-len(b.data)))
			b.reading = true
			go b.fetch(b.data[len(b.data):cap(b.data)])
		default:
			return b.readDirectly(p)
		}
	}
}

// readDirectly gives up the kept data, and releases the mutex during the read.
func (b *http2Body) readDirectly(p []byte) (int, error) {
	b.data, b.offset, b.direct, b.reading = nil, 0, true, true
	b.mu.Unlock()
	n, err := b.body.Read(p)
	b.mu.Lock()
	b.reading = false
	b.changed.Broadcast()
	return n, err
}

// Close implements io.Closer. The transport reports the end of a stream only after Read returns,
// so Close interrupts the wait for a gRPC client's next message.
func (b *http2Body) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.closed && b.grpc && b.direct && !b.body.Ended() {
		b.body.abandon()
	}
	b.closed = true
	b.changed.Broadcast()
	return nil
}

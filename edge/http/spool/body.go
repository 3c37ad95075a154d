package spool

import (
	"errors"
	"io"
	"os"
	"sync"

	"github.com/guardyn-edge/guardyn/protocol/fair"
)

// ErrUnreadable is wrapped by errors from reading a temporary file.
var ErrUnreadable = errors.New("read a temporary file")

// Body holds a whole request body, which can be read repeatedly. It is safe for concurrent use.
type Body struct {
	mu     sync.Mutex
	queue  queue
	closed bool
}

// NewBody returns an empty body that counts against the share of owner. The caller must close it.
func (s *Store) NewBody(owner fair.Owner) *Body {
	return &Body{queue: queue{store: s, owner: owner, share: fair.Share, fileLimit: s.MaxBody()}}
}

// Write implements io.Writer. It fails instead of waiting for space.
func (b *Body) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return 0, os.ErrClosed
	}
	return b.queue.append(p)
}

// OnDisk reports whether the body has a temporary file.
func (b *Body) OnDisk() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.queue.file != nil
}

// ReadAt implements io.ReaderAt.
func (b *Body) ReadAt(p []byte, offset int64) (n int, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return 0, os.ErrClosed
	}
	for n < len(p) && err == nil {
		if offset+int64(n) >= b.queue.len() {
			return n, io.EOF
		}
		var m int
		m, err = b.queue.peek(p[n:], offset+int64(n))
		n += m
	}
	return n, err
}

// Close frees the body's space. It may be called more than once.
func (b *Body) Close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	b.queue.release()
}

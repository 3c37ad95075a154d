package spool

import (
	"io"
	"sync"

	"github.com/guardyn-edge/guardyn/protocol/fair"
)

// Pipe lets one writer run ahead of one reader. When it cannot grow, the writer proceeds at the
// reader's pace. It never waits for the whole backlog, which would exceed an origin's send timeout.
type Pipe struct {
	// full receives the first reason why the pipe could not grow.
	full func(error)

	mu      sync.Mutex
	changed sync.Cond
	queue   queue
	pending []byte // the part of a blocked Write that is not in the queue
	end     error  // what Read returns after the content
	closed  bool
}

// NewPipe returns a pipe that counts against the share of owner. It calls full at most once, when
// the store or its disk cannot take more. The reader must close the pipe.
func (s *Store) NewPipe(owner fair.Owner, full func(error)) *Pipe {
	p := &Pipe{full: full, queue: queue{store: s, owner: owner, share: responseShare, fileLimit: maxReadAhead}}
	p.changed.L = &p.mu
	return p
}

// Write implements io.Writer. It fails only after Close.
func (p *Pipe) Write(data []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.pending = data; !p.closed; p.changed.Wait() {
		n, err := p.queue.append(p.pending)
		p.pending = p.pending[n:]
		p.changed.Broadcast()
		if err == nil {
			return len(data), nil
		}
		if err != ErrTooLarge && p.full != nil {
			p.full(err)
			p.full = nil
		}
	}
	return 0, io.ErrClosedPipe
}

// End makes Read return err, which must not be nil, after the content.
func (p *Pipe) End(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.end = err
	p.changed.Broadcast()
}

// Waiting reports whether Read would wait for the writer.
func (p *Pipe) Waiting() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.waiting()
}

func (p *Pipe) waiting() bool { return p.queue.len() == 0 && len(p.pending) == 0 && p.end == nil }

// Read implements io.Reader.
func (p *Pipe) Read(data []byte) (n int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.waiting() {
		p.changed.Wait()
	}
	switch {
	case p.queue.len() > 0:
		n, err = p.queue.peek(data, 0)
		p.queue.consume(n)
	case len(p.pending) > 0:
		n = copy(data, p.pending)
		p.pending = p.pending[n:]
	default:
		return 0, p.end
	}
	p.changed.Broadcast()
	return n, err
}

// Close discards the content and frees its space.
func (p *Pipe) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed, p.pending, p.end = true, nil, io.ErrClosedPipe
	p.queue.release()
	p.changed.Broadcast()
}

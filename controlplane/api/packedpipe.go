package api

import (
	"cmp"
	"io"
	"sync"
)

// sendPacked calls produce, and copies its output to w in the background. If w is slow, the unsent text
// waits in a [packedText], so produce never blocks.
func sendPacked(w io.Writer, produce func(io.Writer) error) (err error) {
	pipe := &packedPipe{written: make(chan struct{}, 1)}
	sent := make(chan error, 1)
	go func() { sent <- pipe.sendTo(w) }()
	// Wait for the sender even if produce panics, because the caller may then write to w.
	defer func() {
		pipe.close()
		err = cmp.Or(err, <-sent)
	}()
	return produce(pipe)
}

type packedPipe struct {
	mu      sync.Mutex
	unsent  packedText
	written chan struct{} // signals a change of unsent, and is closed after the last
}

func (p *packedPipe) Write(text []byte) (int, error) {
	defer p.signal()
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.unsent.Write(text)
}

func (p *packedPipe) signal() {
	select {
	case p.written <- struct{}{}:
	default: // a signal is already waiting
	}
}

func (p *packedPipe) close() {
	p.mu.Lock()
	p.unsent.close()
	p.mu.Unlock()
	p.signal()
	close(p.written)
}

// take removes the finished blocks.
func (p *packedPipe) take() *packedText {
	p.mu.Lock()
	defer p.mu.Unlock()
	finished := &packedText{blocks: p.unsent.blocks}
	p.unsent.blocks = nil
	return finished
}

func (p *packedPipe) sendTo(w io.Writer) error {
	send := func(text []byte) error {
		_, err := w.Write(text)
		return err
	}
	for range p.written {
		if err := p.take().eachBlock(send); err != nil {
			return err
		}
	}
	return nil
}

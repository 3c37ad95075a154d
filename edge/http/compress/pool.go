package compress

import (
	"bytes"
	"io"
	"runtime"
	"slices"
	"sync"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/guardyn-edge/guardyn/protocol/fair"
)

const (
	// maxStreams limits the encoders that write to clients, and maxBodies those that compress
	// cached bodies. They are separate because a slow client holds its encoder. One owner's share
	// of them is 64 and 16.
	maxStreams = 85
	maxBodies  = 21
	// windowBits sets the history of zstd and Brotli to 128 KiB, which bounds an encoder's memory.
	windowBits = 17
	// stepSize is how many bytes an encoder consumes before it lets another one run.
	stepSize = 32 << 10
)

// Pool provides a node's encoders and limits their memory and CPU use.
type Pool struct {
	streams, bodies *fair.Budget
	running         *fair.Turns[fair.Owner]
	idle            [codingCount]sync.Pool
}

// NewPool returns a pool whose encoders run on at most half of the processors.
func NewPool() *Pool {
	return &Pool{
		streams: &fair.Budget{Limit: maxStreams, BetweenZones: true},
		bodies:  &fair.Budget{Limit: maxBodies, BetweenZones: true},
		running: fair.NewTurns[fair.Owner](max(1, runtime.GOMAXPROCS(0)/2)),
	}
}

type codec interface {
	io.WriteCloser
	Flush() error
	Reset(io.Writer)
}

func newCodec(c Coding) (codec, error) {
	switch c {
	case Zstd:
		return zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedDefault), zstd.WithWindowSize(1<<windowBits),
			zstd.WithEncoderConcurrency(1), zstd.WithLowerEncoderMem(true), zstd.WithZeroFrames(true))
	case Brotli:
		return brotli.NewWriterOptions(nil, brotli.WriterOptions{Quality: 4, LGWin: windowBits}), nil
	}
	return gzip.NewWriterLevel(nil, 6)
}

// encoder compresses into a buffer, so that it never waits for dst while it counts as running.
type encoder struct {
	pool   *Pool
	coding Coding
	codec  codec
	out    bytes.Buffer
	slots  *fair.Budget
	owner  fair.Owner
	dst    io.Writer
	err    error // the first failure
}

// acquire returns an encoder that writes to dst, or nil if owner has its share of slots.
func (p *Pool) acquire(owner fair.Owner, c Coding, slots *fair.Budget, dst io.Writer) *encoder {
	if !slots.Take(owner, 1) {
		return nil
	}
	e, ok := p.idle[c].Get().(*encoder)
	if !ok {
		codec, err := newCodec(c)
		if err != nil {
			panic(err) // the options are constant
		}
		e = &encoder{pool: p, coding: c, codec: codec}
	}
	e.slots, e.owner, e.dst, e.err = slots, owner, dst, nil
	e.out.Reset()
	e.codec.Reset(&e.out)
	return e
}

func (e *encoder) release() {
	slots, owner := e.slots, e.owner
	e.dst = nil
	e.pool.idle[e.coding].Put(e)
	slots.Release(owner, 1)
}

func (e *encoder) run(operation func() error) error {
	e.pool.running.Acquire(e.owner, nil)
	defer e.pool.running.Release()
	return operation()
}

// step runs one operation of the codec and passes on its output.
func (e *encoder) step(operation func() error) {
	if e.err == nil {
		e.err = e.run(operation)
	}
	if e.err == nil {
		_, e.err = e.out.WriteTo(e.dst)
	}
}

// Write implements io.Writer.
func (e *encoder) Write(p []byte) (int, error) {
	for chunk := range slices.Chunk(p, stepSize) {
		e.step(func() error {
			_, err := e.codec.Write(chunk)
			return err
		})
	}
	if e.err != nil {
		return 0, e.err
	}
	return len(p), nil
}

// Encode writes body to dst in coding c. It returns false if no encoder is free or dst fails.
func (p *Pool) Encode(owner fair.Owner, dst io.Writer, body []byte, c Coding) bool {
	produce := func(w io.Writer) error {
		_, err := w.Write(body)
		return err
	}
	return p.EncodeFrom(owner, dst, produce, c)
}

// EncodeFrom is like Encode for the body that produce writes. It also returns false if that fails.
func (p *Pool) EncodeFrom(owner fair.Owner, dst io.Writer, produce func(io.Writer) error, c Coding) bool {
	e := p.acquire(owner, c, p.bodies, dst)
	if e == nil {
		return false
	}
	defer e.release()
	if produce(e) != nil {
		return false
	}
	e.step(e.codec.Close)
	return e.err == nil
}

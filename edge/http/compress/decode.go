package compress

import (
	"errors"
	"io"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/guardyn-edge/guardyn/protocol/fair"
)

// maxZstdWindow is the largest window that browsers accept (RFC 9659).
const maxZstdWindow = 8 << 20

// ErrBusy means that an owner already has its share of the pool.
var ErrBusy = errors.New("too many bodies are being compressed or decompressed")

// decoder counts against the same limits as an encoder of a cached body.
type decoder struct {
	pool    *Pool
	owner   fair.Owner
	coding  Coding
	src     io.Reader
	decoded io.ReadCloser // nil before the first Read
}

// NewDecoder returns the content of src as a browser would decode it. The only error is ErrBusy; Read
// reports damaged input. The caller must close the result.
func (p *Pool) NewDecoder(owner fair.Owner, src io.Reader, c Coding) (io.ReadCloser, error) {
	if !p.bodies.Take(owner, 1) {
		return nil, ErrBusy
	}
	return &decoder{pool: p, owner: owner, coding: c, src: src}, nil
}

func (d *decoder) Read(p []byte) (n int, err error) {
	d.pool.running.Acquire(d.owner, nil)
	defer d.pool.running.Release()
	if d.decoded == nil {
		if d.decoded, err = openDecoder(d.src, d.coding); err != nil {
			return 0, err
		}
	}
	return d.decoded.Read(p)
}

func (d *decoder) Close() error {
	defer d.pool.bodies.Release(d.owner, 1)
	if d.decoded == nil {
		return nil
	}
	return d.decoded.Close()
}

func openDecoder(src io.Reader, c Coding) (io.ReadCloser, error) {
	switch c {
	case Zstd:
		r, err := zstd.NewReader(src, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxZstdWindow))
		if err != nil {
			return nil, err
		}
		return r.IOReadCloser(), nil
	case Brotli:
		return io.NopCloser(brotli.NewReader(src)), nil
	}
	r, err := gzip.NewReader(src)
	if err != nil {
		return nil, err
	}
	r.Multistream(false) // browsers stop after the first member
	return r, nil
}

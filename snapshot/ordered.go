package snapshot

import (
	"runtime"
	"sync"
	"sync/atomic"
)

// chunk is the number of zones that a worker claims at a time. It balances scheduling overhead
// against buffer memory.
const chunk = 64

// each calls do for 0 to n-1 on up to GOMAXPROCS goroutines and waits for them. scratch is a
// reusable per-goroutine buffer.
func each(n int, do func(i int, scratch *[]byte)) {
	workers := min(runtime.GOMAXPROCS(0), (n+chunk-1)/chunk)
	if workers <= 1 {
		var scratch []byte
		for i := range n {
			do(i, &scratch)
		}
		return
	}
	var next atomic.Int64
	var wg sync.WaitGroup
	for range workers {
		wg.Go(func() {
			var scratch []byte
			for {
				end := int(next.Add(chunk))
				if end-chunk >= n {
					return
				}
				for i := end - chunk; i < min(end, n); i++ {
					do(i, &scratch)
				}
			}
		})
	}
	wg.Wait()
}

// ordered encodes items 0 to n-1 in parallel with part, and passes the chunks to write in order. At
// most 2*GOMAXPROCS chunks are in memory, and write must not retain its argument. ordered stops at
// the first write error and returns it.
func ordered(n int, part func(b []byte, i int) []byte, write func([]byte) error) error {
	chunks := (n + chunk - 1) / chunk
	make1 := func(b []byte, k int) []byte {
		for i := k * chunk; i < min((k+1)*chunk, n); i++ {
			b = part(b, i)
		}
		return b
	}
	workers := min(runtime.GOMAXPROCS(0), chunks)
	if workers <= 1 {
		var b []byte
		for k := range chunks {
			b = make1(b[:0], k)
			if err := write(b); err != nil {
				return err
			}
		}
		return nil
	}
	// Worker k mod workers encodes chunk k, so reading round-robin restores the order.
	type lane struct{ full, empty chan []byte }
	lanes := make([]lane, workers)
	stop := make(chan struct{})
	var wg sync.WaitGroup
	defer wg.Wait()
	defer close(stop)
	for w := range lanes {
		l := lane{full: make(chan []byte, 2), empty: make(chan []byte, 2)}
		l.empty <- nil
		l.empty <- nil
		lanes[w] = l
		wg.Go(func() {
			for k := w; k < chunks; k += workers {
				select {
				case b := <-l.empty:
					l.full <- make1(b[:0], k)
				case <-stop:
					return
				}
			}
		})
	}
	for k := range chunks {
		l := lanes[k%workers]
		b := <-l.full
		if err := write(b); err != nil {
			return err
		}
		l.empty <- b
	}
	return nil
}

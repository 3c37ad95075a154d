package seal

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"math/bits"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"

	"github.com/guardyn-edge/guardyn/snapshot"
)

// Run sizes in uncompressed bytes. Run boundaries depend on zone digests (content-defined
// chunking), so changing one zone leaves the other runs intact. A digest can end a run once it has
// leastRun bytes. Only a single zone can exceed mostRun.
const (
	leastRun = 8 << 10
	meanRun  = 16 << 10 // average size beyond leastRun
	mostRun  = maxBlock
	// maxPart is the chunk size for compressing a very large zone, and thus the longest
	// back-reference.
	maxPart = 4 << 20
)

// Sealer seals successive snapshots, reusing the compressed form of zones that have not changed.
// Its cache is about the size of the last payload. The zero value is ready to use and is safe for
// concurrent use.
type Sealer struct {
	mu   sync.Mutex
	kept map[runKey][]byte // immutable blocks from the last payload
}

// runKey identifies a run's content by a 128-bit hash of the digests of its zones. The seeds are
// secret, so nobody can choose zones that collide.
type runKey [2]uint64

var runSeeds = [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}

// run is a range of zones, [from, to), that is compressed independently.
type run struct {
	from, to int
	size     int // in bytes, including any leading comma
	key      runKey
	blocks   []byte // the last-block flag is never set
}

// sections returns the sizes of the parts of r that are compressed separately. In a large zone, each
// large function module is such a part, so it has the same bytes in every zone and version.
func (r *run) sections(s *snapshot.Snapshot) []int {
	if r.size <= mostRun {
		return []int{r.size}
	}
	var sizes []int
	left := r.size
	for text := s.Canonical(r.from); ; {
		_, after, found := strings.Cut(text, `"module":"`)
		size := strings.IndexByte(after, '"')
		if !found || size < 0 {
			return append(sizes, left)
		}
		if text = after[size:]; size >= leastRun {
			sizes, left = append(sizes, left-len(after), size), len(text)
		}
	}
}

// cut divides a document into runs based on the zones' digests. It computes the runs' keys only if
// keyed is true.
func cut(s *snapshot.Snapshot, keyed bool) []run {
	var (
		runs []run
		r    run
		key  []byte // the input of r.key
	)
	end := func(to int) {
		if to == r.from {
			return
		}
		r.to = to
		if keyed {
			r.key = runKey{maphash.Bytes(runSeeds[0], key), maphash.Bytes(runSeeds[1], key)}
		}
		runs = append(runs, r)
		r = run{from: to}
		key = key[:0]
	}
	for i := range s.Len() {
		m := s.Member(i)
		size := m.Size
		if i > 0 {
			size++
		}
		if r.size+size > mostRun {
			end(i)
		}
		if r.size == 0 {
			key = append(key, byte(min(i, 1))) // whether a comma comes first
		}
		key = append(key, m.Digest[:]...)
		r.size += size
		// The chance that a zone ends a run is proportional to its size, so runs have a fixed mean
		// size in bytes.
		if at, _ := bits.Mul64(binary.LittleEndian.Uint64(m.Digest[:]), meanRun); r.size >= leastRun && at < uint64(m.Size) {
			end(i + 1)
		}
	}
	end(s.Len())
	return runs
}

// compress returns the payload of s: one zstd frame with the raw document head, the compressed runs
// and the raw tail.
func (c *Sealer) compress(s *snapshot.Snapshot) ([]byte, error) {
	runs := cut(s, true)
	kept := c.reuse(runs)
	if err := compressRuns(s, runs); err != nil {
		return nil, err
	}
	parts := make([][]byte, 1, len(runs)+2)
	longest := 0
	for i := range runs {
		parts = append(parts, runs[i].blocks)
		longest = max(longest, min(runs[i].size, maxPart))
		kept[runs[i].key] = runs[i].blocks
	}
	parts[0] = appendRaw(appendFrameHeader(nil, uint32(s.Size()), longest), s.Head())
	parts = append(parts, appendRaw(nil, []byte(snapshot.Tail)))
	payload := bytes.Join(parts, nil) // unlike make, this does not clear the memory first
	setLast(payload, len(payload)-blockHeader-len(snapshot.Tail))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kept = kept
	return payload, nil
}

// reuse fills in the blocks of cached runs and returns an empty map for the next cache.
func (c *Sealer) reuse(runs []run) map[runKey][]byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range runs {
		runs[i].blocks = c.kept[runs[i].key]
	}
	return make(map[runKey][]byte, len(runs))
}

// compressRuns compresses the uncached runs in parallel.
func compressRuns(s *snapshot.Snapshot, runs []run) error {
	var missing []*run
	longest := 0
	for i := range runs {
		if runs[i].blocks == nil {
			missing = append(missing, &runs[i])
			longest = max(longest, min(runs[i].size, maxPart))
		}
	}
	workers := min(runtime.GOMAXPROCS(0), len(missing))
	if workers == 0 {
		return nil
	}
	// Use the smallest window that fits, because an encoder allocates and clears twice its window
	// size.
	enc, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(runLevel), zstd.WithWindowSize(1<<windowLog(longest)), zstd.WithEncoderCRC(false),
		zstd.WithAllLitEntropyCompression(true), zstd.WithEncoderConcurrency(workers))
	if err != nil {
		return err
	}
	defer enc.Close()
	var (
		next atomic.Int64
		wg   sync.WaitGroup
		errs = make([]error, workers)
	)
	for w := range workers {
		wg.Go(func() {
			p, err := newProver()
			if err != nil {
				errs[w] = err
				return
			}
			defer p.close()
			var doc []byte
			for {
				n := int(next.Add(1)) - 1
				if n >= len(missing) {
					return
				}
				r := missing[n]
				doc = s.AppendMembers(doc[:0], r.from, r.to)
				rest := doc
				for _, size := range r.sections(s) {
					r.blocks, rest = append(r.blocks, p.blocks(enc, rest[:size])...), rest[size:]
				}
			}
		})
	}
	wg.Wait()
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

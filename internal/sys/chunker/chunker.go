// Package chunker divides data at boundaries that depend on the bytes before them (content-defined
// chunking), so that an edit leaves the chunks elsewhere unchanged.
package chunker

import (
	"hash/maphash"
	"math"
	"sync/atomic"

	"github.com/zeebo/blake3"
)

// window is the number of bytes that decide a boundary. Older ones have been shifted out of the hash.
const window = 64

// Sizes are the limits of a chunk in bytes. Min must be at least 64.
type Sizes struct {
	Min, Max int
	Gap      uint64 // the average size beyond Min
}

// A Chunk is a part of the data, with its BLAKE3 hash.
type Chunk struct {
	Data []byte
	Sum  [32]byte
}

// First returns the chunk that starts data.
func (s Sizes) First(data []byte) Chunk {
	data = data[:s.boundary(data)]
	return Chunk{data, blake3.Sum256(data)}
}

// boundary must not change, or new versions would share no chunks with the stored ones.
func (s Sizes) boundary(data []byte) int {
	end := min(len(data), s.Max)
	limit := math.MaxUint64 / s.Gap
	var hash uint64
	for i := s.Min - window; i < end; i++ {
		hash = hash<<1 + (uint64(data[i])+1)*0x9e3779b97f4a7c15
		if hash <= limit && i >= s.Min {
			return i + 1
		}
	}
	return end
}

// A Memo remembers the chunks of the last data, so that the next need not scan and hash them again.
// It holds none of their bytes. The zero value is ready to use, also concurrently.
type Memo struct {
	last atomic.Pointer[map[start]known]
}

// start is the first bytes of a chunk.
type start [32]byte

type known struct {
	size        int
	fingerprint uint64
	sum         [32]byte
}

var seed = maphash.MakeSeed()

func (k known) starts(data []byte) bool {
	return k.size <= len(data) && k.fingerprint == maphash.Bytes(seed, data[:k.size])
}

// Split returns the chunks of data. Every call must have the same sizes.
func (m *Memo) Split(data []byte, sizes Sizes) []Chunk {
	var earlier map[start]known
	if last := m.last.Load(); last != nil {
		earlier = *last
	}
	next := make(map[start]known, len(earlier))
	chunks := make([]Chunk, 0, len(earlier)+1)
	for len(data) > 0 {
		var key start
		copy(key[:], data)
		k, found := earlier[key]
		if !found || !k.starts(data) {
			c := sizes.First(data)
			k = known{len(c.Data), maphash.Bytes(seed, c.Data), c.Sum}
		}
		chunks = append(chunks, Chunk{data[:k.size], k.sum})
		data = data[k.size:]
		if len(data) > 0 { // otherwise its content did not decide where it ends
			next[key] = k
		}
	}
	m.last.Store(&next)
	return chunks
}

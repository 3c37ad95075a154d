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

// Params decide the boundaries. With others, new data shares no chunks with what is stored.
type Params struct {
	Min, Max int    // the limits of a chunk in bytes; Min is at least 64
	Gap      uint64 // the average size beyond Min
	Gear     *Gear
}

// A Gear holds a fixed pseudorandom number for each byte value, for the rolling hash.
type Gear [256]uint64

// NewGear returns the gear that has number(b) for each byte value.
func NewGear(number func(b byte) uint64) *Gear {
	gear := new(Gear)
	for i := range gear {
		gear[i] = number(byte(i))
	}
	return gear
}

// A Chunk is a part of the data, with its BLAKE3 hash.
type Chunk struct {
	Data []byte
	Sum  [32]byte
}

// First returns the chunk that starts data.
func (p Params) First(data []byte) Chunk {
	data = data[:p.boundary(data)]
	return Chunk{data, blake3.Sum256(data)}
}

func (p Params) boundary(data []byte) int {
	end := min(len(data), p.Max)
	limit := math.MaxUint64 / p.Gap
	var hash uint64
	for i := p.Min - window; i < end; i++ {
		hash = hash<<1 + p.Gear[data[i]]
		if hash <= limit && i >= p.Min {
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

// Split returns the chunks of data. Every call must have the same Params.
func (m *Memo) Split(data []byte, p Params) []Chunk {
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
			c := p.First(data)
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

package chunks

import (
	"encoding/binary"

	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/internal/sys/chunker"
)

// maxSize is the size of the largest chunk in bytes.
const maxSize = 64 << 10

var gear = chunker.NewGear(func(b byte) uint64 {
	sum := blake3.Sum256([]byte{b})
	return binary.LittleEndian.Uint64(sum[:])
})

var (
	// Smaller chunks make a change cheaper to write, but lengthen every List.
	laterChunks = chunker.Params{Min: 4 << 10, Gap: 10 << 10, Max: maxSize, Gear: gear}
	// The first chunk is short, because it holds the snapshot's metadata, which always changes.
	firstChunk = chunker.Params{Min: 1 << 10, Gap: 512, Max: maxSize, Gear: gear}
)

func split(memo *chunker.Memo, payload []byte) []chunker.Chunk {
	if len(payload) == 0 {
		return nil
	}
	first := firstChunk.First(payload)
	rest := memo.Split(payload[len(first.Data):], laterChunks)
	return append([]chunker.Chunk{first}, rest...)
}

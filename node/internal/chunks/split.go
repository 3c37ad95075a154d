package chunks

import "github.com/guardyn-edge/guardyn/internal/sys/chunker"

// maxSize is the size of the largest chunk in bytes.
const maxSize = 64 << 10

var (
	// Smaller chunks make a change cheaper to write, but lengthen every List.
	sizes = chunker.Sizes{Min: 4 << 10, Gap: 10 << 10, Max: maxSize}
	// The first chunk is short, because it holds the snapshot's metadata, which always changes.
	firstSizes = chunker.Sizes{Min: 1 << 10, Gap: 512, Max: maxSize}
)

func split(memo *chunker.Memo, payload []byte) []chunker.Chunk {
	if len(payload) == 0 {
		return nil
	}
	first := firstSizes.First(payload)
	rest := memo.Split(payload[len(first.Data):], sizes)
	return append([]chunker.Chunk{first}, rest...)
}

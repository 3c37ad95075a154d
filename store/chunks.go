package store

import (
	"bytes"
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"hash/maphash"
	"slices"
	"sync/atomic"

	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/internal/protocol/archive"
)

// A payload is stored as a tree. Its root lists the hashes of indexes, and each index lists the
// hashes of data chunks. Content decides all boundaries, so a local change adds only a few chunks.
// A writer must hold the platform's lock, and set the version's column written to nextWritten.
const (
	hashSize      = 32
	minChunk      = 2 << 10
	maxChunk      = 32 << 10
	boundaryBits  = 11 // a chunk ends on average 2^11 bytes after minChunk
	meanIndexSize = 64 // hashes
)

// SQL expressions for the column edge.snapshot.written.
const (
	lastWritten = `(SELECT coalesce(max(written), 0) FROM edge.snapshot WHERE written IS NOT NULL)`
	nextWritten = lastWritten + ` + 1`
)

// The kinds of chunk. The kind is part of the hash, so data cannot be mistaken for an index.
const (
	dataChunk byte = iota
	indexChunk
)

func chunkHash(kind byte, data []byte) []byte {
	sum := blake3.Sum256(data)
	sum[hashSize-1] = kind
	return sum[:]
}

// chunkSize returns the length of the first chunk of data, using a rolling hash of 64 bytes.
func chunkSize(data []byte) int {
	end := min(len(data), maxChunk)
	var h uint64
	for i := minChunk - 64; i < end; i++ {
		if h = h<<1 + (uint64(data[i])+1)*0x9e3779b97f4a7c15; h>>(64-boundaryBits) == 0 && i >= minChunk {
			return i + 1
		}
	}
	return end
}

// chunkMemo remembers the data chunks of the last payload by their first bytes, so that the next one
// need not scan and hash them again. It holds none of their data.
type chunkMemo struct {
	last atomic.Pointer[map[[memoKeySize]byte]memoChunk]
}

const memoKeySize = 32

type memoChunk struct {
	size        int
	fingerprint uint64
	hash        []byte
}

var memoSeed = maphash.MakeSeed()

// split returns the root of a payload's tree, and all its chunks by hash.
func (m *chunkMemo) split(payload []byte) (root []byte, chunks map[string][]byte) {
	var known map[[memoKeySize]byte]memoChunk
	if last := m.last.Load(); last != nil {
		known = *last
	}
	next := make(map[[memoKeySize]byte]memoChunk, len(known))
	root, chunks = []byte{}, make(map[string][]byte, len(known))
	var index []byte
	for len(payload) > 0 {
		var key [memoKeySize]byte
		copy(key[:], payload)
		c, ok := known[key]
		if !ok || c.size > len(payload) || c.fingerprint != maphash.Bytes(memoSeed, payload[:c.size]) {
			data := payload[:chunkSize(payload)]
			c = memoChunk{len(data), maphash.Bytes(memoSeed, data), chunkHash(dataChunk, data)}
		}
		chunks[string(c.hash)] = payload[:c.size]
		index = append(index, c.hash...)
		payload = payload[c.size:]
		if len(payload) > 0 { // otherwise its content did not decide where it ends
			next[key] = c
		}
		if c.hash[0]%meanIndexSize == 0 || len(index) >= maxChunk || len(payload) == 0 {
			hash := chunkHash(indexChunk, index)
			chunks[string(hash)] = index
			root = append(root, hash...)
			index = nil
		}
	}
	m.last.Store(&next)
	return root, chunks
}

// hashArgs returns the distinct hashes of a list as query arguments.
func hashArgs(list []byte) (args []any) {
	for _, hash := range slices.CompactFunc(slices.SortedFunc(slices.Chunk(list, hashSize), bytes.Compare), bytes.Equal) {
		args = append(args, hash)
	}
	return args
}

// putPayload stores the chunks of payload that are missing or damaged, and returns its root. It
// reads the stored chunks back, which costs PostgreSQL less than half as much as hashing them.
func (q querier) putPayload(ctx context.Context, payload []byte) (root []byte, err error) {
	if err := q.allowWork(ctx, len(payload), payloadBytesPerSecond); err != nil {
		return nil, err
	}
	root, chunks := cmp.Or(q.chunks, new(chunkMemo)).split(payload)
	var hashes, damaged []any
	for hash := range chunks {
		hashes = append(hashes, []byte(hash))
	}
	err = q.eachIn(bulk(ctx), func(r *sql.Rows) error {
		var hash, stored sql.RawBytes
		err := r.Scan(&hash, &stored)
		if bytes.Equal(stored, chunks[string(hash)]) {
			delete(chunks, string(hash))
		} else {
			damaged = append(damaged, bytes.Clone(hash))
		}
		return err
	}, `SELECT hash, data FROM edge.chunk WHERE hash IN (?)`, hashes)
	if err == nil {
		err = q.eachIn(bulk(ctx), nil, `DELETE FROM edge.chunk WHERE hash IN (?)`, damaged)
	}
	if err != nil {
		return nil, err
	}
	var rows [][]any
	for hash, data := range chunks {
		rows = append(rows, []any{[]byte(hash), data})
	}
	return root, q.insertAll(bulk(ctx), `edge.chunk (hash, data)`, rows)
}

// readPayload returns the payload with the given root.
func (q querier) readPayload(ctx context.Context, root []byte) ([]byte, error) {
	list, err := q.joinChunks(ctx, root)
	if err != nil {
		return nil, err
	}
	return q.joinChunks(ctx, list)
}

// intactChunks returns the chunks in a list of hashes, without those that are missing or damaged.
func (q querier) intactChunks(ctx context.Context, list []byte) (map[string][]byte, error) {
	chunks := map[string][]byte{}
	err := q.eachIn(bulk(ctx), func(r *sql.Rows) error {
		var hash, data []byte
		err := r.Scan(&hash, &data)
		if err == nil && bytes.Equal(hash, chunkHash(hash[len(hash)-1], data)) {
			chunks[string(hash)] = data
		}
		return err
	}, `SELECT hash, data FROM edge.chunk WHERE hash IN (?)`, hashArgs(list))
	return chunks, err
}

// joinChunks concatenates the chunks in a list of hashes, or returns a *archive.DamageError.
func (q querier) joinChunks(ctx context.Context, list []byte) ([]byte, error) {
	chunks, err := q.intactChunks(ctx, list)
	if err != nil {
		return nil, err
	}
	var parts [][]byte
	for hash := range slices.Chunk(list, hashSize) {
		data, ok := chunks[string(hash)]
		if !ok {
			return nil, &archive.DamageError{Cause: fmt.Sprintf("chunk %.8x is missing or changed", hash)}
		}
		parts = append(parts, data)
	}
	return bytes.Join(parts, nil), nil
}

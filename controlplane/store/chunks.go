package store

import (
	"bytes"
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"slices"

	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/internal/sys/chunker"
	"github.com/guardyn-edge/guardyn/protocol/archive"
)

// A payload is stored as a tree. Its root lists the hashes of indexes, and each index lists the
// hashes of data chunks. Content decides all boundaries, so a local change adds only a few chunks.
// A writer must hold the platform's lock, and set the version's column written to nextWritten.
const (
	hashSize      = 32
	maxChunk      = 32 << 10
	meanIndexSize = 64 // hashes
)

var chunking = chunker.Params{
	Min: 2 << 10, Gap: 2 << 10, Max: maxChunk,
	Gear: chunker.NewGear(func(b byte) uint64 { return (uint64(b) + 1) * 0x9e3779b97f4a7c15 }),
}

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

func chunkHash(kind byte, data []byte) []byte { return withKind(blake3.Sum256(data), kind) }

func withKind(sum [hashSize]byte, kind byte) []byte {
	sum[hashSize-1] = kind
	return sum[:]
}

// chunkTree returns the root of a payload's tree, and all its chunks by hash.
func chunkTree(memo *chunker.Memo, payload []byte) (root []byte, chunks map[string][]byte) {
	parts := memo.Split(payload, chunking)
	root, chunks = []byte{}, make(map[string][]byte, len(parts))
	var index []byte
	for i, part := range parts {
		hash := withKind(part.Sum, dataChunk)
		chunks[string(hash)] = part.Data
		index = append(index, hash...)
		if hash[0]%meanIndexSize == 0 || len(index) >= maxChunk || i == len(parts)-1 {
			indexHash := chunkHash(indexChunk, index)
			chunks[string(indexHash)] = index
			root = append(root, indexHash...)
			index = nil
		}
	}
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
	root, chunks := chunkTree(cmp.Or(q.chunks, new(chunker.Memo)), payload)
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

package store

import (
	"context"
	"database/sql"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/sys/failpoint"
)

// chunkSweep finds and deletes the chunks that no version refers to, while new versions are written.
type chunkSweep struct {
	used map[[hashSize]byte]bool
	// unread holds the hashes of used indexes whose chunks are not marked yet.
	unread  []byte
	written int64 // the payloads up to this one are marked
	found   []sizedChunk
}

type sizedChunk struct {
	hash [hashSize]byte
	size int64
}

// findUnusedChunks returns a sweep of the chunks that are unused once some versions are pruned. These
// must be in descending order.
func findUnusedChunks(ctx context.Context, q querier, pruning []uint64) (*chunkSweep, error) {
	s := &chunkSweep{used: map[[hashSize]byte]bool{}}
	if err := q.row(ctx, `SELECT `+lastWritten).Scan(&s.written); err != nil {
		return nil, err
	}
	err := q.each(ctx, func(r *sql.Rows) error {
		var version uint64
		var root sql.RawBytes
		err := r.Scan(&version, &root)
		for len(pruning) > 0 && pruning[0] > version {
			pruning = pruning[1:]
		}
		if len(pruning) == 0 || pruning[0] != version {
			s.markRoot(root)
		}
		return err
	}, `SELECT version, chunks FROM edge.snapshot WHERE chunks IS NOT NULL ORDER BY version DESC`)
	if err == nil {
		err = s.markIndexes(ctx, q)
	}
	if err != nil {
		return nil, err
	}
	err = q.each(ctx, func(r *sql.Rows) error {
		var hash sql.RawBytes
		var size int64
		if err := r.Scan(&hash, &size); err != nil {
			return err
		}
		if c := (sizedChunk{[hashSize]byte(hash), size}); !s.used[c.hash] {
			s.found = append(s.found, c)
		}
		return nil
	}, `SELECT hash, length(data) FROM edge.chunk`)
	if err != nil {
		return nil, err
	}
	return s, s.markWritten(ctx, q)
}

func (s *chunkSweep) markRoot(root []byte) {
	for hash := range slices.Chunk(root, hashSize) {
		if len(hash) == hashSize && !s.used[[hashSize]byte(hash)] {
			s.used[[hashSize]byte(hash)] = true
			s.unread = append(s.unread, hash...)
		}
	}
}

// markIndexes marks the chunks under the unread indexes. Those under a damaged one are unreachable.
// It stays unread, because a repair can restore it.
func (s *chunkSweep) markIndexes(ctx context.Context, q querier) error {
	var damaged []byte
	for batch := range slices.Chunk(s.unread, chunkRows*hashSize) {
		lists, err := q.intactChunks(ctx, batch)
		if err != nil {
			return err
		}
		for index := range slices.Chunk(batch, hashSize) {
			list, ok := lists[string(index)]
			if !ok {
				damaged = append(damaged, index...)
			}
			for hash := range slices.Chunk(list, hashSize) {
				s.used[[hashSize]byte(hash)] = true
			}
		}
	}
	s.unread = damaged
	return nil
}

// markWritten marks the chunks of the payloads that were written since the last call.
func (s *chunkSweep) markWritten(ctx context.Context, q querier) error {
	err := q.each(ctx, func(r *sql.Rows) error {
		var root sql.RawBytes
		err := r.Scan(&s.written, &root)
		s.markRoot(root)
		return err
	}, `SELECT written, chunks FROM edge.snapshot WHERE written > $1 ORDER BY written`, s.written)
	if err != nil {
		return err
	}
	return s.markIndexes(ctx, q)
}

// markVersions marks the chunks of versions that were not pruned after all.
func (s *chunkSweep) markVersions(ctx context.Context, q querier, versions []uint64) error {
	return q.eachIn(ctx, func(r *sql.Rows) error {
		var root sql.RawBytes
		err := r.Scan(&root)
		s.markRoot(root) // the next markWritten reads its indexes
		return err
	}, `SELECT chunks FROM edge.snapshot WHERE version IN (?)`, versionArgs(versions))
}

func (s *chunkSweep) unusedBytes() int64 {
	_, size := s.unusedAmong(s.found)
	return size
}

func (s *chunkSweep) unusedAmong(chunks []sizedChunk) (hashes []any, size int64) {
	for i, c := range chunks {
		if !s.used[c.hash] {
			hashes = append(hashes, chunks[i].hash[:])
			size += c.size
		}
	}
	return hashes, size
}

// run deletes the chunks that are still unused, and returns their size.
func (s *chunkSweep) run(ctx context.Context, db *DB) (freed int64, _ error) {
	for batch := range slices.Chunk(s.found, pruneBatch) {
		// Catching up first leaves little to read under the lock.
		if err := s.markWritten(bulk(ctx), db.single()); err != nil {
			return 0, err
		}
		var size int64
		err := db.writeAndYield(ctx, func(q querier) error {
			if err := q.lockPlatform(ctx); err != nil {
				return err
			}
			if err := s.markWritten(bulk(ctx), q); err != nil {
				return err
			}
			var hashes []any
			hashes, size = s.unusedAmong(batch)
			return q.deleteChunks(ctx, hashes)
		})
		if err != nil {
			return 0, err
		}
		freed += size
	}
	return freed, nil
}

func (q querier) deleteChunks(ctx context.Context, hashes []any) error {
	if err := q.eachIn(bulk(ctx), nil, `DELETE FROM edge.chunk WHERE hash IN (?)`, hashes); err != nil {
		return err
	}
	return failpoint.Hit(failpoint.PruneSwept)
}

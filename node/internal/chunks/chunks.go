// Package chunks stores successive versions of a large payload, and writes only the parts that
// changed. Versions share their chunks, so each chunk has two copies: one damaged file must not
// destroy every version.
package chunks

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"slices"

	"github.com/zeebo/blake3"
	"golang.org/x/sync/errgroup"

	"github.com/guardyn-edge/guardyn/internal/sys/chunker"
	"github.com/guardyn-edge/guardyn/internal/sys/durable"
)

const (
	dirName = "chunks"
	idSize  = 16
	// writers is the number of concurrent writes. A file system commits their syncs together.
	writers = 16
)

// List is the concatenated IDs of a payload's chunks.
type List []byte

// id is the start of a chunk's BLAKE3 hash.
type id [idSize]byte

func idOf(chunk []byte) id {
	sum := blake3.Sum256(chunk)
	return id(sum[:idSize])
}

// files returns the names of the chunk's copies.
func (c id) files() [2]string {
	name := hex.EncodeToString(c[:])
	return [2]string{name + ".a", name + ".b"}
}

// Store holds chunks in a subdirectory, which it creates on first use. It is not safe for concurrent
// use.
type Store struct {
	dir    *durable.Dir
	log    *slog.Logger
	intact map[id]bool // the chunks whose copies this process has written or checked
	puts   int
	memo   chunker.Memo

	lists map[string]List // from the last call of Use
	used  map[id]*usage
}

// New returns the store in parent.
func New(parent *durable.Dir, log *slog.Logger) *Store {
	return &Store{dir: durable.Sub(parent, dirName), log: log, intact: map[id]bool{}, used: map[id]*usage{}}
}

// Put stores payload durably. It reads the chunks that it finds from an earlier process, and one
// other in turn, and replaces their damaged copies. It also replaces every missing copy. The caller must
// not modify payload afterwards.
func (s *Store) Put(payload []byte) (List, error) {
	names, err := s.dir.Names()
	if len(s.intact) == 0 || err != nil {
		if err := durable.Prepare(s.dir); err != nil {
			return nil, err
		}
	}
	parts := split(&s.memo, payload)
	s.puts++
	var (
		list    List
		writing errgroup.Group
	)
	writing.SetLimit(writers)
	seen := make(map[id]bool, len(parts))
	for i, p := range parts {
		c, chunk := id(p.Sum[:idSize]), p.Data
		if list = append(list, c[:]...); seen[c] {
			continue
		}
		seen[c] = true
		trusted := s.intact[c] && i != s.puts%len(parts)
		for _, name := range c.files() {
			if _, exists := slices.BinarySearch(names, name); !exists || !trusted && !s.holds(name, chunk) {
				delete(s.intact, c)
				writing.Go(func() error { return s.dir.Write(name, chunk) })
			}
		}
	}
	if err := writing.Wait(); err != nil {
		return nil, fmt.Errorf("store chunk: %w", err)
	}
	// An earlier process may have been killed between renaming a chunk and syncing the directory.
	if err := s.dir.Sync(); err != nil {
		return nil, fmt.Errorf("sync %s: %w", s.dir.Path(), err)
	}
	maps.Copy(s.intact, seen)
	return list, nil
}

func (s *Store) holds(name string, chunk []byte) bool {
	stored, err := s.dir.Read(name, maxSize)
	if err != nil || !bytes.Equal(stored, chunk) {
		s.log.Warn("replacing a damaged snapshot chunk; check the disk", "file", name)
		return false
	}
	return true
}

// Get returns the payload with the given chunks, unless it exceeds limit bytes.
func (s *Store) Get(list List, limit int) ([]byte, error) {
	if len(list)%idSize != 0 {
		return nil, errors.New("the list of chunks is truncated")
	}
	var parts [][]byte
	for c := range slices.Chunk(list, idSize) {
		chunk, err := s.get(id(c))
		if err != nil {
			return nil, err
		}
		if limit -= len(chunk); limit < 0 {
			return nil, errors.New("the listed chunks exceed the size limit of a payload")
		}
		parts = append(parts, chunk)
	}
	return slices.Concat(parts...), nil
}

func (s *Store) get(c id) (chunk []byte, err error) {
	for _, name := range c.files() {
		if chunk, err = s.dir.Read(name, maxSize); err == nil && idOf(chunk) == c {
			return chunk, nil
		}
		if err == nil {
			err = errors.New("hash mismatch")
		}
		delete(s.intact, c)
		s.log.Warn("a copy of a snapshot chunk is damaged; check the disk", "file", name, "error", err)
	}
	return nil, fmt.Errorf("both copies of chunk %x are damaged or missing: %w", c, err)
}

// Retain calls Use, and deletes the chunks that are in none of the lists.
func (s *Store) Retain(lists map[string]List) error {
	s.Use(lists)
	names, err := s.dir.Names()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	maps.DeleteFunc(s.intact, func(c id, _ bool) bool { return s.used[c] == nil })
	for _, name := range names {
		if c, _ := hex.DecodeString(name[:min(len(name), 2*idSize)]); len(c) == idSize && s.used[id(c)] == nil {
			err = errors.Join(err, s.dir.Remove(name))
		}
	}
	return err
}

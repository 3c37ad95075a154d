// Package spool holds request and response bodies for slow clients, first in memory and then in
// temporary files. Both are limited per node, and shared fairly between owners.
package spool

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/guardyn-edge/guardyn/internal/sys/disk"
	"github.com/guardyn-edge/guardyn/protocol/fair"
)

const (
	// BlockSize is the unit in which bodies take memory and disk space.
	BlockSize = 32 << 10
	// DefaultDisk is the default limit for all temporary files.
	DefaultDisk = 16 << 30

	maxMemory     = 64 << 20  // for all bodies
	maxBodyMemory = 128 << 10 // for one body
	// maxReadAhead limits the file of one response.
	maxReadAhead = 1 << 30
	// minFreeDisk is left on the file system, which also holds the node's state.
	minFreeDisk = 256 << 20

	filePrefix = "body-"
)

// Reasons why a body cannot grow. Any other error comes from the file system.
var (
	// ErrTooLarge reports a body that would not fit even if the store were empty.
	ErrTooLarge = errors.New("the body is larger than a workspace's share of the buffer")
	// ErrFull reports that other bodies have taken the owner's share.
	ErrFull = errors.New("the workspace's share of the buffer is in use")
	// ErrDiskFull reports that the file system, rather than the configured limit, lacks space.
	ErrDiskFull = errors.New("the disk has too little free space")
)

// share returns how much an owner may hold of the space that other owners leave.
type share func(space int64) int64

// responseShare is less than the usual share, which requests get. Responses can wait in the origin,
// while uploads would have to be refused.
func responseShare(space int64) int64 { return space / 2 }

// admits reports whether o may take n more bytes of b, if at most available bytes can be had.
func (s share) admits(b *fair.Budget, o fair.Owner, n, available int64) bool {
	held, free := b.Held(o), min(b.Limit-b.Used(), available)
	return n <= free && held+n <= s(held+free)
}

// Store is the space for the bodies of one node. It is safe for concurrent use.
type Store struct {
	dir       string
	freeSpace func(dir string) (bytes int64, ok bool)
	pages     sync.Pool    // of *page
	files     atomic.Int64 // open
	spare     atomic.Int64 // what the file system could spare after the last block was taken

	mu           sync.Mutex // held from a check of a budget until the bytes are taken
	memory, disk *fair.Budget
}

type page = [BlockSize]byte

// New returns a store whose files are in dir and take at most diskLimit bytes. Zero values select the
// system's temporary directory and DefaultDisk.
func New(dir string, diskLimit int64) *Store {
	if diskLimit <= 0 {
		diskLimit = DefaultDisk
	}
	return &Store{
		dir: cmp.Or(dir, os.TempDir()), freeSpace: disk.Free,
		memory: &fair.Budget{Limit: maxMemory, BetweenZones: true},
		disk:   &fair.Budget{Limit: diskLimit, BetweenZones: true},
	}
}

// Prepare creates the directory, and removes the files that a killed process left in it. Those are
// rare, except on Windows, where an open file cannot be removed.
func Prepare(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), filePrefix) {
			os.Remove(filepath.Join(dir, e.Name())) //nolint:errcheck // a process that is draining may still use it
		}
	}
	return err
}

// Usage returns the bytes that bodies hold.
func (s *Store) Usage() (memory, disk int64) {
	return s.memory.Used(), s.disk.Used()
}

// OpenFiles returns the number of temporary files.
func (s *Store) OpenFiles() int64 { return s.files.Load() }

// Room returns the disk space left for the request bodies of owner, and its total including the
// space in use. It makes no system call.
func (s *Store) Room(owner fair.Owner) (free, size int64) {
	held, unused := s.disk.Held(owner), s.disk.Limit-s.disk.Used()
	if held > 0 {
		unused = min(unused, s.spare.Load())
	}
	size = fair.Share(held + unused)
	return size - held, size
}

// MaxBody returns the size of the largest request body that fits in an empty store.
func (s *Store) MaxBody() int64 { return fair.Share(s.disk.Limit) }

// Admits returns an error if a request body of the given length would not fit now. It reserves
// nothing, because a client can declare a length that it never sends.
func (s *Store) Admits(owner fair.Owner, length int64) error {
	switch {
	case length <= maxBodyMemory:
		return nil
	case length > s.MaxBody():
		return ErrTooLarge
	}
	available := s.available()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.checkDisk(owner, fair.Share, length-maxBodyMemory, available)
}

// IsLow reports whether the file system has no space for any body.
func (s *Store) IsLow() bool { return s.available() < BlockSize }

// available returns the bytes that the file system can spare.
func (s *Store) available() int64 {
	if free, ok := s.freeSpace(s.dir); ok {
		return free - minFreeDisk
	}
	return math.MaxInt64
}

func (s *Store) checkDisk(owner fair.Owner, sh share, n, available int64) error {
	switch {
	case !sh.admits(s.disk, owner, n, math.MaxInt64):
		return ErrFull
	case !sh.admits(s.disk, owner, n, available):
		return ErrDiskFull
	}
	return nil
}

// takeDisk counts one more block of a file.
func (s *Store) takeDisk(owner fair.Owner, sh share) error {
	available := s.available()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.spare.Store(available - BlockSize)
	err := s.checkDisk(owner, sh, BlockSize, available)
	if err == nil && !s.disk.Take(owner, BlockSize) {
		return ErrFull
	}
	return err
}

// takePage returns a block of memory, or nil if the owner has its share.
func (s *Store) takePage(owner fair.Owner, sh share) *page {
	s.mu.Lock()
	ok := sh.admits(s.memory, owner, BlockSize, math.MaxInt64) && s.memory.Take(owner, BlockSize)
	s.mu.Unlock()
	if !ok {
		return nil
	}
	if p, ok := s.pages.Get().(*page); ok {
		return p
	}
	return new(page)
}

func (s *Store) release(owner fair.Owner, pages []*page, disk int64) {
	for _, p := range pages {
		s.pages.Put(p)
	}
	s.memory.Release(owner, int64(len(pages))*BlockSize)
	s.disk.Release(owner, disk)
}

// tempFile is a file that has no name, so that the system frees it however the process ends.
type tempFile struct {
	*os.File
	store *Store
	named bool // the system cannot remove an open file
}

func (s *Store) createFile() (*tempFile, error) {
	f, err := os.CreateTemp(s.dir, filePrefix)
	if errors.Is(err, fs.ErrNotExist) && os.MkdirAll(s.dir, 0o700) == nil {
		f, err = os.CreateTemp(s.dir, filePrefix)
	}
	if err != nil {
		return nil, fmt.Errorf("create a temporary file: %w", err)
	}
	s.files.Add(1)
	return &tempFile{File: f, store: s, named: os.Remove(f.Name()) != nil}, nil
}

func (f *tempFile) discard() {
	f.store.files.Add(-1)
	if f.Close(); f.named {
		os.Remove(f.Name()) //nolint:errcheck // the next start removes it
	}
}

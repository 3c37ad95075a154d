// Package spool holds request and response bodies for slow clients, first in memory and then in
// temporary files. Both are limited per node, and shared fairly between zones.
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
	ErrTooLarge = errors.New("the body is larger than a zone's share of the buffer")
	// ErrFull reports that other bodies have taken the zone's share.
	ErrFull = errors.New("the zone's share of the buffer is in use")
	// ErrDiskFull reports that the file system, rather than the configured limit, lacks space.
	ErrDiskFull = errors.New("the disk has too little free space")
)

// share is how much a zone may hold, in quarters of the space that other zones leave.
type share int64

// Responses get less, because they can wait in the origin while uploads would have to be refused.
const (
	requestShare  share = 3
	responseShare share = 2
)

func (s share) of(space int64) int64 { return space / 4 * int64(s) }

// budget counts the bytes that each zone holds of one resource.
type budget struct {
	limit, used int64
	byZone      map[string]int64
}

// admits reports whether zone may take n more bytes while free bytes are unused.
func (b *budget) admits(zone string, s share, n, free int64) bool {
	held := b.byZone[zone]
	return n <= free && held+n <= s.of(held+free)
}

func (b *budget) add(zone string, n int64) {
	b.used += n
	if b.byZone[zone] += n; b.byZone[zone] == 0 {
		delete(b.byZone, zone)
	}
}

// Store is the space for the bodies of one node. It is safe for concurrent use.
type Store struct {
	dir       string
	freeSpace func(dir string) (bytes int64, ok bool)
	pages     sync.Pool // of *page

	mu           sync.Mutex
	memory, disk budget
}

type page = [BlockSize]byte

// New returns a store whose files are in dir and take at most disk bytes. Zero values select the
// system's temporary directory and DefaultDisk.
func New(dir string, disk int64) *Store {
	if disk <= 0 {
		disk = DefaultDisk
	}
	return &Store{
		dir: cmp.Or(dir, os.TempDir()), freeSpace: freeSpace,
		memory: budget{limit: maxMemory, byZone: map[string]int64{}},
		disk:   budget{limit: disk, byZone: map[string]int64{}},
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
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.memory.used, s.disk.used
}

// MaxBody returns the size of the largest request body that fits in an empty store.
func (s *Store) MaxBody() int64 { return requestShare.of(s.disk.limit) }

// Admits returns an error if a request body of the given length would not fit now. It reserves
// nothing, because a client can declare a length that it never sends.
func (s *Store) Admits(zone string, length int64) error {
	switch {
	case length <= maxBodyMemory:
		return nil
	case length > s.MaxBody():
		return ErrTooLarge
	}
	available := s.available()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.checkDisk(zone, requestShare, length-maxBodyMemory, available)
}

// available returns the bytes that the file system can spare.
func (s *Store) available() int64 {
	if free, ok := s.freeSpace(s.dir); ok {
		return free - minFreeDisk
	}
	return math.MaxInt64
}

func (s *Store) checkDisk(zone string, sh share, n, available int64) error {
	switch free := s.disk.limit - s.disk.used; {
	case !s.disk.admits(zone, sh, n, free):
		return ErrFull
	case !s.disk.admits(zone, sh, n, min(free, available)):
		return ErrDiskFull
	}
	return nil
}

// takeDisk counts one more block of a file.
func (s *Store) takeDisk(zone string, sh share) error {
	available := s.available()
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.checkDisk(zone, sh, BlockSize, available)
	if err == nil {
		s.disk.add(zone, BlockSize)
	}
	return err
}

// takePage returns a block of memory, or nil if the zone has its share.
func (s *Store) takePage(zone string, sh share) *page {
	s.mu.Lock()
	ok := s.memory.admits(zone, sh, BlockSize, s.memory.limit-s.memory.used)
	if ok {
		s.memory.add(zone, BlockSize)
	}
	s.mu.Unlock()
	if !ok {
		return nil
	}
	if p, ok := s.pages.Get().(*page); ok {
		return p
	}
	return new(page)
}

func (s *Store) release(zone string, pages []*page, disk int64) {
	for _, p := range pages {
		s.pages.Put(p)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.memory.add(zone, -int64(len(pages))*BlockSize)
	s.disk.add(zone, -disk)
}

// tempFile is a file that has no name, so that the system frees it however the process ends.
type tempFile struct {
	*os.File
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
	return &tempFile{File: f, named: os.Remove(f.Name()) != nil}, nil
}

func (f *tempFile) discard() {
	if f.Close(); f.named {
		os.Remove(f.Name()) //nolint:errcheck // the next start removes it
	}
}

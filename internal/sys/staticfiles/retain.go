package staticfiles

import (
	"io/fs"
	"os"
	"time"
)

// Limits of what a Store retains between requests.
const (
	maxSmallFile = 64 << 10
	maxCached    = 16 << 20
	// entryCost is charged for each cached file, besides its content and path.
	entryCost = 512
	// maxIdle is the number of large files that stay open for the next request.
	maxIdle = 64
	// retention is how long open directories and known files are reused. Each use also compares
	// them with the file system, so this bounds only a change that preserves size and time.
	retention = time.Second
)

type fileKey struct{ dir, name string }

// knownFile is a file that was opened in its root. Requests share a small one, and take turns with a
// large one.
type knownFile struct {
	File
	path    string // absolute
	through []passage
	info    fs.FileInfo
	opened  time.Time
}

// unchanged reports whether the path of f still leads to the same file, with the same size, mode and time.
func (f *knownFile) unchanged() bool {
	// This call follows any link, but its result only confirms a file that was opened in the root.
	info, err := os.Stat(f.path)
	if err != nil || !os.SameFile(info, f.info) {
		return false
	}
	return info.Size() == f.Size && info.Mode() == f.info.Mode() && info.ModTime().Equal(f.info.ModTime())
}

// recall returns a known file that is unchanged, or nil. The caller must close it.
func (s *Store) recall(dir, name string) *knownFile {
	key := fileKey{dir, name}
	s.mu.RLock()
	small := s.small[key]
	s.mu.RUnlock()
	if small != nil && small.unchanged() {
		return small
	}
	large := s.takeIdle(key)
	if large == nil {
		return nil
	}
	if !large.unchanged() {
		large.Disk.Close()
		return nil
	}
	return large
}

// remember caches a small file, if there is room.
func (s *Store) remember(key fileKey, f *knownFile) {
	s.mu.Lock()
	defer s.mu.Unlock()
	cost := len(f.Data) + 2*len(f.path) + entryCost
	if s.cached+cost > maxCached {
		return
	}
	s.beginRetention()
	s.small[key] = f
	s.cached += cost
}

// noteAbsent saves the next requests from looking for a precompressed copy, if there is room.
func (s *Store) noteAbsent(key fileKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	cost := len(key.name) + entryCost
	if s.cached+cost <= maxCached {
		s.beginRetention()
		s.absent[key] = true
		s.cached += cost
	}
}

func (s *Store) isAbsent(key fileKey) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.absent[key]
}

// keepOpen leaves a large file to the next request, or closes it.
func (s *Store) keepOpen(key fileKey, f *knownFile) {
	s.mu.Lock()
	// A file that is always in use would otherwise never have its links checked again.
	keep := s.idleCount < maxIdle && time.Since(f.opened) < retention
	if keep {
		s.beginRetention()
		s.idle[key] = append(s.idle[key], f)
		s.idleCount++
	}
	s.mu.Unlock()
	if !keep {
		f.Disk.Close()
	}
}

// takeIdle removes one of the files that keepOpen has left, or returns nil.
func (s *Store) takeIdle(key fileKey) *knownFile {
	s.mu.Lock()
	defer s.mu.Unlock()
	files := s.idle[key]
	if len(files) == 0 {
		return nil
	}
	last := len(files) - 1
	s.idle[key] = files[:last]
	s.idleCount--
	return files[last]
}

// beginRetention schedules the release of everything that is retained. s.mu must be held.
func (s *Store) beginRetention() {
	if s.directories != nil {
		return
	}
	s.directories, s.small, s.idle = map[string]*directory{}, map[fileKey]*knownFile{}, map[fileKey][]*knownFile{}
	s.absent, s.sockets = map[fileKey]bool{}, map[string]socketHandle{}
	time.AfterFunc(retention, s.endRetention)
}

func (s *Store) endRetention() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.directories {
		d.root.Close()
	}
	for _, files := range s.idle {
		for _, f := range files {
			f.Disk.Close()
		}
	}
	for _, handle := range s.sockets {
		handle.file.Close()
	}
	s.sockets = nil
	s.directories, s.small, s.idle, s.absent = nil, nil, nil, nil
	s.cached, s.idleCount = 0, 0
}

package sqlconn

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
)

// commitCountOffset locates the field iChange in the header of a WAL index.
const commitCountOffset = 8

// walIndex is the "-shm" file of a SQLite database, opened for reading.
type walIndex struct {
	file     *os.File
	identity os.FileInfo
	watchers atomic.Int32 // in this process, which cannot see its own locks
}

// walIndexes holds the open indexes. Closing any descriptor of a file releases all of the process's POSIX
// locks on it, including SQLite's. An index therefore stays open until SQLite has deleted it.
var walIndexes struct {
	sync.Mutex
	open []*walIndex
}

// openWALIndex returns the index of the database at path, or nil if it cannot. Call release after use.
func openWALIndex(path string) *walIndex {
	if runtime.GOOS == "windows" { // SQLite could not delete an open file
		return nil
	}
	closeDeletedIndexes()
	path, err := filepath.EvalSymlinks(path) // as SQLite does
	if err != nil {
		return nil
	}
	path += "-shm"
	walIndexes.Lock()
	defer walIndexes.Unlock()
	identity, err := os.Stat(path)
	if err != nil {
		return nil
	}
	i := slices.IndexFunc(walIndexes.open, func(x *walIndex) bool { return os.SameFile(x.identity, identity) })
	if i < 0 {
		file, err := os.Open(path)
		if err != nil {
			return nil
		}
		i = len(walIndexes.open)
		walIndexes.open = append(walIndexes.open, &walIndex{file: file, identity: identity})
	}
	walIndexes.open[i].watchers.Add(1)
	return walIndexes.open[i]
}

func (x *walIndex) release() { x.watchers.Add(-1) }

func closeDeletedIndexes() {
	walIndexes.Lock()
	defer walIndexes.Unlock()
	walIndexes.open = slices.DeleteFunc(walIndexes.open, func(x *walIndex) bool {
		unused := x.watchers.Load() == 0 && x.deleted()
		if unused {
			_ = x.file.Close() // it was only read
		}
		return unused
	})
}

// commits returns a number that changes with each commit of any process.
func (x *walIndex) commits() (uint32, error) {
	var field [4]byte
	_, err := x.file.ReadAt(field[:], commitCountOffset)
	return binary.NativeEndian.Uint32(field[:]), err
}

func (x *walIndex) hasOtherUsers() bool { return x.watchers.Load() > 1 || x.lockedByOthers() }

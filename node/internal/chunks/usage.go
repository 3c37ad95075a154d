package chunks

import (
	"bytes"
	"iter"
	"maps"
	"os"
	"path/filepath"
)

// ids yields the chunks in l. It ignores a truncated ID at the end.
func (l List) ids() iter.Seq[id] {
	return func(yield func(id) bool) {
		for rest := l; len(rest) >= idSize; rest = rest[idSize:] {
			if !yield(id(rest)) {
				return
			}
		}
	}
}

// usage describes a chunk that is in some list.
type usage struct {
	references int
	bytes      int64 // of both copies, or 0 if they have not been measured
}

// Use declares the lists whose chunks are needed, by the name of their file. It reads only the lists
// that differ from the last call, because a node can store a thousand.
func (s *Store) Use(lists map[string]List) {
	for name, list := range lists {
		if !bytes.Equal(list, s.lists[name]) {
			s.count(list, 1)
		}
	}
	for name, list := range s.lists {
		if !bytes.Equal(list, lists[name]) {
			s.count(list, -1)
		}
	}
	s.lists = maps.Clone(lists)
}

func (s *Store) count(list List, references int) {
	for c := range list.ids() {
		if s.used[c] == nil {
			s.used[c] = &usage{}
		}
		s.used[c].references += references
		if s.used[c].references == 0 {
			delete(s.used, c)
		}
	}
}

// BytesBeyond returns the size of the chunks that are in use, but not by the named files.
func (s *Store) BytesBeyond(names []string) (total int64) {
	excluded := map[id]bool{}
	for _, name := range names {
		for c := range s.lists[name].ids() {
			excluded[c] = true
		}
	}
	for c, u := range s.used {
		if excluded[c] {
			continue
		}
		if u.bytes == 0 {
			u.bytes = s.measure(c)
		}
		total += u.bytes
	}
	return total
}

func (s *Store) measure(c id) (total int64) {
	for _, name := range c.files() {
		if info, err := os.Stat(filepath.Join(s.dir.Path(), name)); err == nil {
			total += info.Size()
		}
	}
	return total
}

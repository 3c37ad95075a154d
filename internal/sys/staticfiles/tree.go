package staticfiles

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"syscall"

	"github.com/guardyn-edge/guardyn/internal/sys/filename"
)

// A Tree finds the files of a site for one request, without opening them.
type Tree struct {
	// Root is the path of the site's directory without any link.
	Root string

	store *Store
	site  Site
}

// TreeOf returns a *DirectoryError unless the site can use its directory now.
func TreeOf(s *Store, site Site) (Tree, error) {
	if s == nil {
		return Tree{}, &DirectoryError{site.Directory, ErrNotAllowed}
	}
	d, err := s.directory(site.ZoneID, site.Directory)
	if err != nil {
		return Tree{}, err
	}
	return Tree{Root: d.real, store: s, site: site}, nil
}

// An Entry is what a name leads to.
type Entry struct {
	// Path is absolute, and has no link.
	Path string
	Type fs.FileMode
}

// Find looks up a name in normal form. Unlike Open, it finds PHP files, and dotfiles that are not behind
// a link. Its errors are those of Open.
func (t *Tree) Find(name string) (Entry, error) {
	found := Entry{Path: t.Root + name, Type: fs.ModeDir}
	end := len(t.Root)
	for segment := range strings.FieldsFuncSeq(name, func(c rune) bool { return c == '/' }) {
		if segment == ".." {
			return Entry{}, fs.ErrNotExist
		}
		end += len("/") + len(segment)
		info, err := os.Lstat(found.Path[:end])
		if err != nil {
			return Entry{}, classify(err)
		}
		found.Type = info.Mode().Type()
		if found.Type == fs.ModeSymlink {
			return t.findLinked(name)
		}
	}
	return found, nil
}

func (t *Tree) findLinked(name string) (Entry, error) {
	for {
		d, resolved, _, err := t.store.locate(t.site, name)
		switch {
		case errors.Is(err, fs.ErrClosed): // a directory has just reached the end of its retention
			continue
		case err != nil:
			return Entry{}, err
		case !filename.Public(resolved):
			return Entry{}, fs.ErrNotExist
		}
		target := d.real + strings.TrimSuffix(resolved, "/")
		info, err := os.Lstat(target)
		if err != nil {
			return Entry{}, classify(err)
		}
		return Entry{Path: target, Type: info.Mode().Type()}, nil
	}
}

// Lacks reports whether a name is certainly absent from a directory through which Find has passed.
func (t *Tree) Lacks(name string) bool {
	_, err := os.Lstat(t.Root + name)
	return errors.Is(err, syscall.ENOENT)
}

package staticfiles

import (
	"errors"
	"io/fs"
	"os"
	"path"

	"github.com/guardyn-edge/guardyn/internal/sys/filename"
)

// maxSurveyed limits the entries that Survey reads.
const maxSurveyed = 2000

// Findings holds one example of each likely mistake in a site's directory.
type Findings struct {
	// Link is a link that requests cannot follow, or nil.
	Link *LinkError
	// PHP is the path of a PHP file, or "".
	PHP string
	// Configured lists all directories that have a .htaccess.
	Configured []string
	// IsApplication means that the directory itself has an index.php.
	IsApplication bool
}

// Survey looks for mistakes in the first entries of a site's directory, nearest to the top first. It
// skips what it cannot read.
func Survey(s *Store, site Site) (found Findings) {
	remaining := maxSurveyed
	for queue := []string{"/"}; len(queue) > 0 && remaining > 0; queue = queue[1:] {
		entries := List(s, site, queue[0], remaining)
		remaining -= len(entries)
		for _, entry := range entries {
			name := queue[0] + entry.Name()
			switch {
			case entry.Name() == Htaccess:
				found.Configured = append(found.Configured, path.Dir(name))
			case name == "/index.php":
				found.PHP, found.IsApplication = name, true
			case !filename.Public(name):
			case entry.IsDir():
				queue = append(queue, name+"/")
			case entry.Type() == fs.ModeSymlink && found.Link == nil:
				file, _, err := s.follow(site, name)
				file.Close()
				found.Link, _ = errors.AsType[*LinkError](err)
			case filename.IsPHP(name) && found.PHP == "":
				found.PHP = name
			}
		}
	}
	return found
}

// List returns up to limit entries of a subdirectory of a site, or none if it cannot be read.
func List(s *Store, site Site, name string, limit int) []os.DirEntry {
	if s == nil {
		return nil
	}
	dir, _, err := s.follow(site, name)
	if err != nil {
		return nil
	}
	defer dir.Close()
	entries, _ := dir.ReadDir(limit) // it returns the entries before an error
	return entries
}

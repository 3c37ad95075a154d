// Package filesample chooses the files of a directory that are requested from the server which the
// directory replaces. Private files are rarely in a log, so only this shows what that server refused.
//
// Servers deny files by directory, by extension or, at the top, by name. Of /css/a.css, /css/b.css,
// /css/print/c.css and /data/app.sqlite, the sample lists app.sqlite first, because no page loads such
// a file. c.css follows a.css, because it adds neither an extension nor a top-level directory. b.css
// comes last, because only a rule for that very name would treat it unlike a.css.
package filesample

import (
	"cmp"
	"io/fs"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/sys/filename"
	"github.com/guardyn-edge/guardyn/internal/sys/staticfiles"
)

// Limits on one sample.
const (
	maxFiles       = 1000
	maxDirectories = 1000
	maxEntries     = 50_000
	// maxListed limits the entries of one directory, so that a large one cannot use up maxEntries.
	maxListed = 2000
)

// A Lister returns up to limit entries of a directory, whose name begins and ends with a slash. It
// returns none if the name is not that of a readable directory.
type Lister func(name string, limit int) []fs.DirEntry

// File is one file of a sample.
type File struct {
	// Name begins with a slash, and is not percent-encoded.
	Name string
	Kind Kind
	// Extra means that an earlier file represents its directory and extension.
	Extra bool
}

// Path returns the name as it is written in a URL.
func (f File) Path() string { return (&url.URL{Path: f.Name}).EscapedPath() }

// Sample is the result of Take.
type Sample struct {
	// Files has the most telling files first, so a caller can use only its start.
	Files []File
	// Htaccess is the name of a .htaccess file, or "".
	Htaccess string
	// Partial means that a limit was reached.
	Partial bool
}

// Take samples the files below start, which begins and ends with a slash. It reads the directories
// nearest to start first.
func Take(list Lister, start string) (s Sample) {
	queue, remaining := []string{start}, maxEntries
	for read := 0; len(queue) > 0 && read < maxDirectories && remaining > 0; read++ {
		dir, limit := queue[0], min(remaining, maxListed)
		entries := list(dir, limit)
		remaining -= len(entries)
		s.Partial = s.Partial || len(entries) == limit
		queue = append(queue[1:], s.add(list, dir, entries, dir == start)...)
	}
	extras := slices.DeleteFunc(slices.Clone(s.Files), func(f File) bool { return !f.Extra })
	representatives := slices.DeleteFunc(s.Files, func(f File) bool { return f.Extra })
	s.Files = append(spread(representatives, start), spread(extras, start)...)
	s.Partial = s.Partial || len(queue) > 0 || len(s.Files) > maxFiles
	s.Files = s.Files[:min(len(s.Files), maxFiles)]
	return s
}

// add samples the entries of one directory, and returns its subdirectories.
func (s *Sample) add(list Lister, dir string, entries []fs.DirEntry, isTop bool) (subdirectories []string) {
	// All nodes should choose the same files.
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return cmp.Compare(a.Name(), b.Name()) })
	type class struct {
		extension string
		kind      Kind
	}
	sampled := map[class]bool{}
	for _, entry := range entries {
		name, isLink := dir+entry.Name(), entry.Type() == fs.ModeSymlink
		switch {
		case entry.Name() == staticfiles.Htaccess:
			s.Htaccess = cmp.Or(s.Htaccess, name)
		case !filename.Public(name): // nodes never serve it
		case entry.IsDir(), isLink && len(list(name+"/", 1)) > 0:
			subdirectories = append(subdirectories, name+"/")
		case entry.Type().IsRegular(), isLink:
			c := class{path.Ext(name), kindOf(name, entry)}
			mayBeNamed := isTop && c.kind == Data
			extra := sampled[c] && !mayBeNamed
			sampled[c] = true
			// Scripts are never requested, so a second one would show nothing new.
			if !extra || c.kind != Script {
				s.Files = append(s.Files, File{name, c.kind, extra})
			}
		}
	}
	return subdirectories
}

// spread orders files so that the top-level directories take turns. The first file with an extension
// moves ahead, because a rule may deny just that.
func spread(files []File, start string) []File {
	slices.SortStableFunc(files, func(a, b File) int { return cmp.Compare(a.Kind, b.Kind) })
	turns, inArea, seen := map[File]int{}, map[string]int{}, map[string]bool{}
	for _, f := range files {
		area, _, _ := strings.Cut(strings.TrimPrefix(path.Dir(f.Name)+"/", start), "/")
		extension := path.Ext(f.Name)
		turns[f] = inArea[area]
		if !seen[extension] {
			turns[f] = min(turns[f], 1)
		}
		inArea[area]++
		seen[extension] = true
	}
	slices.SortStableFunc(files, func(a, b File) int { return cmp.Compare(turns[a], turns[b]) })
	return files
}

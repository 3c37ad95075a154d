package staticfiles

import (
	"path"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/sys/filename"
)

// A Mount is the site or path prefix for which a zone configures a directory.
type Mount struct{ ZoneID, Host, Prefix string }

// A Release is the directory that a mount served before its present one, or is about to serve.
type Release struct {
	Directory string
	// MayBeUndone is set if the node cannot tell whether an undo replaced it. It is then used only if it
	// is older than the present directory.
	MayBeUndone bool
}

// OpenAdjacent opens an asset with a hashed name in a release next to dir. It reports no error, because
// a release that was deleted or has lost its grant is no fault of the site.
func OpenAdjacent(s *Store, m Mount, dir, name string) (_ File, found bool) {
	if s == nil || s.config.Adjacent == nil || !isHashedAsset(name) {
		return File{}, false
	}
	for _, release := range s.config.Adjacent(m, dir) {
		if !Supplies(s, m.ZoneID, release, dir) {
			continue
		}
		if f, err := s.Open(m.ZoneID, release.Directory, name); err == nil {
			return f, true
		}
	}
	return File{}, false
}

// Supplies reports whether a zone that serves dir can take assets from an adjacent release now.
func Supplies(s *Store, zoneID string, r Release, dir string) bool {
	if s.Check(zoneID, r.Directory) != nil {
		return false
	}
	return !r.MayBeUndone || s.isOlder(zoneID, r.Directory, dir)
}

func (s *Store) isOlder(zoneID, dir, than string) bool {
	first, err := s.directory(zoneID, dir)
	if err != nil {
		return false
	}
	second, err := s.directory(zoneID, than)
	return err == nil && first.info.ModTime().Before(second.info.ModTime())
}

// isHashedAsset reports whether a page of another release may need a file. A name cannot prove that a
// build wrote it, as IMG_4821.jpg shows, so only scripts, styles, fonts and WebAssembly qualify.
func isHashedAsset(name string) bool {
	extension := path.Ext(name)
	isCode := extension == ".js" || extension == ".mjs" || extension == ".cjs" || extension == ".css"
	isFont := strings.HasPrefix(TypeOf(name), "font/") || extension == ".eot"
	if !isCode && !isFont && extension != ".wasm" {
		return false
	}
	hash, random := filename.HashIn(name)
	if hash == "" || random {
		return random
	}
	// Some hashes look like a word or a number. That matters for scripts and styles, of which one missing
	// chunk breaks the application, so their directory or a digit is evidence enough.
	isViteChunk := path.Base(path.Dir(name)) == "assets" && strings.HasSuffix(name, "-"+hash+extension)
	return isCode && (isViteChunk || strings.ContainsAny(hash, "0123456789"))
}

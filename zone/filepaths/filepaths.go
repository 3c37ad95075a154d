// Package filepaths defines the paths under which one file or page is served. Serving and every
// protection use it, so that a page has no path of which its protection is unaware.
package filepaths

import (
	"path"

	"github.com/guardyn-edge/guardyn/zone"
)

// IndexFiles lists the files that stand for their directory, in order of preference.
var IndexFiles = [...]string{"index.html", "index.htm"}

// PageExtension is what the option clean_urls lets a path omit.
const PageExtension = ".html"

// The extensions of a file's precompressed copies.
const (
	Brotli = ".br"
	Zstd   = ".zst"
	Gzip   = ".gz"
)

// CopyExtensions lists the precompressed copies in order of preference. Build tools use the highest
// levels, at which Brotli is the smallest.
var CopyExtensions = [...]string{Brotli, Zstd, Gzip}

// Beside returns the paths of the files that a site may send for a prefix itself, although they are not
// below it. With clean_urls, /handbook is served from /handbook.html or its copy /handbook.html.gz.
//
// The fallback is not among them, because it is shared by all paths that have no file.
func Beside(site zone.LoadBalancer, prefix string) (paths []string) {
	files, outer := directoryAt(site, prefix), directoryAt(site, path.Dir(prefix))
	// Otherwise the prefix's sibling paths lead to other files, or to an origin.
	sameDirectory := files != nil && outer != nil && files.Directory == outer.Directory
	if !sameDirectory || site.Paths[prefix].Strip {
		return nil
	}
	originals := []string{prefix}
	if files.CleanURLs {
		paths = append(paths, prefix+PageExtension)
		originals = append(originals, prefix+PageExtension)
	}
	for _, original := range originals {
		for _, extension := range CopyExtensions {
			paths = append(paths, original+extension)
		}
	}
	return paths
}

// directoryAt is like FilesAt, but also returns the root of a PHP application.
func directoryAt(site zone.LoadBalancer, name string) *zone.Files {
	if php := PHPAt(site, name); php != nil {
		return &zone.Files{Directory: php.Root}
	}
	return FilesAt(site, name)
}

// FilesAt returns the directory in which a site looks for an absolute path, or nil.
func FilesAt(site zone.LoadBalancer, name string) *zone.Files {
	for ; len(name) > 1; name = path.Dir(name) {
		if o := site.Paths[name]; o.Files != nil || o.Pool != "" {
			return o.Files
		}
	}
	return site.Files
}

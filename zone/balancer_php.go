package zone

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/sys/filename"
)

// PHP makes a site or prefix a PHP application. Its pools hold the addresses of PHP-FPM, with
// [SchemeFastCGI]. Only the scripts at the top of Root, and what the lists name, are public.
//
// The root is not in [Files], so that no edit can remove PHP and leave a public directory.
type PHP struct {
	// Root is an absolute path, which each node must allow. PHP must see the files at the same path.
	Root string `json:"root" doc:"The absolute path of the application, for both the nodes and PHP."`
	// Static and Scripts are sorted lists of directories or files within Root, such as /assets.
	Static  []string `json:"static,omitempty" doc:"The directories or files within the root that nodes may send, such as /assets."`
	Scripts []string `json:"scripts,omitempty" doc:"The directories or files within the root whose scripts may run, besides those at the top level."`
	// Links is as in Files.
	Links []string `json:"links,omitempty" doc:"The absolute paths of other directories that symbolic links in the root may lead to."`
}

// maxPHPEntries limits PHP.Static and, separately, PHP.Scripts, which each request searches.
const maxPHPEntries = 64

// normalPHP normalises the application of a site or prefix. The flags describe the same place.
func normalPHP(bad *problems, in *PHP, hasPool, hasFiles bool) *PHP {
	if in == nil {
		return nil
	}
	if !hasPool {
		bad.addf("php needs a pool with the address of PHP-FPM at the same place; add one")
	}
	if hasFiles {
		bad.addf("php and files cannot be combined at the same place; remove files, and list the public ones in php_static")
	}
	root, err := filename.ParseDirectory(in.Root)
	bad.in("php_root", err)
	out := &PHP{Root: root}
	out.Static = normalPHPEntries(bad, "php_static", in.Static)
	out.Scripts = normalPHPEntries(bad, "php_scripts", in.Scripts)
	if links := normalFileLinks(bad, in.Links); links != nil {
		out.Links = *links
	}
	for _, entry := range out.Static {
		if filename.IsPHP(entry) {
			bad.addf("php_static: the source of %s is never sent; to run it, list it in php_scripts", quote(entry))
		}
	}
	return out
}

func normalPHPEntries(bad *problems, what string, in []string) (out []string) {
	if len(in) > maxPHPEntries {
		bad.addf("%s has %d entries, but the limit is %d", what, len(in), maxPHPEntries)
		return nil
	}
	for _, entry := range in {
		bad.in(what, checkPHPEntry(entry))
		out = append(out, path.Clean(entry))
	}
	slices.Sort(out)
	return slices.Compact(out)
}

func checkPHPEntry(entry string) error {
	switch {
	case entry == "":
		return errors.New("an entry is empty; remove it")
	case !strings.HasPrefix(entry, "/"):
		return fmt.Errorf("%s does not begin with /; write a path within the root, such as /assets", quote(entry))
	case strings.ContainsAny(entry, `*?,\`):
		return fmt.Errorf("%s must be one plain path, without a wildcard, comma or backslash; a directory covers all below it", quote(entry))
	case !filename.Public(entry):
		return fmt.Errorf("%s has a segment that begins with a dot, and such files are never public; remove it", quote(entry))
	case path.Clean(entry) == "/":
		return nil
	}
	_, err := filename.ParseDirectory(entry) // for its length and its characters
	return err
}

// belowPHP reports whether the site, or a prefix that covers the given one, is a PHP application.
func (b *LoadBalancer) belowPHP(prefix string) bool {
	for outer, p := range b.Paths {
		if p.PHP != nil && filename.Within(prefix, outer) {
			return true
		}
	}
	return b.PHP != nil
}

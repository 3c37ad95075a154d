package publishcmd

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/sys/filename"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/site"
)

// ShellHost quotes a wildcard for a command that the user may paste.
func ShellHost(host string) string {
	if strings.HasPrefix(host, "*") {
		return "'" + host + "'"
	}
	return host
}

// NoteUnstripped points out a prefix that is probably meant to be the directory itself.
func (a *Publisher) NoteUnstripped(c client.SiteConfig) {
	for _, prefix := range slices.Sorted(maps.Keys(c.Paths)) {
		p := c.Paths[prefix]
		listsPrefix := slices.ContainsFunc(p.PHPStatic, func(entry string) bool { return filename.Within(entry, prefix) })
		if p.PHPRoot != "" && !p.Strip && !listsPrefix {
			a.Notef("note: %s/x.php is the script %s%s/x.php; to make it %s/x.php, add --strip\n", prefix, p.PHPRoot, prefix, p.PHPRoot)
		}
		if p.Files != "" && !p.Strip && path.Base(p.Files) == path.Base(prefix) {
			a.Notef("note: %s/x is the file %s%s/x; to make it %s/x, add --strip\n", prefix, p.Files, prefix, p.Files)
		}
	}
}

// WarnOfPHP looks for PHP files on this machine, which is often a node. Nodes look too, but only for a
// safe change, and not for the very first version.
func (a *Publisher) WarnOfPHP(c client.SiteConfig) {
	parts := append([]client.SitePath{site.Root(c)}, slices.Collect(maps.Values(c.Paths))...)
	for _, p := range parts {
		if p.Files == "" || p.Fallback == zone.FallbackOrigin {
			continue
		}
		entries, _ := os.ReadDir(p.Files) // the directory need not exist here
		i := slices.IndexFunc(entries, func(e fs.DirEntry) bool { return filename.IsPHP(e.Name()) })
		if i >= 0 {
			a.Notef("warning: nodes neither run nor send PHP files such as %s; use --php in place of --files, or send their requests to the application with --origin URL --fallback origin\n",
				safetext.Terminal(path.Join(p.Files, entries[i].Name())))
		}
	}
}

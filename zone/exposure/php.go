package exposure

import (
	"slices"

	"github.com/guardyn-edge/guardyn/internal/sys/filename"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/balancer"
	"github.com/guardyn-edge/guardyn/zone/filepaths"
)

// A PHP application protects the files of its root that its lists do not name. Two edits lift that:
//
//	php_static gains /data   /data/backup.zip is sent
//	files replaces php       every file but the scripts is sent
//
// Even an entry below an existing one counts, because it opens a directory that has a .htaccess.

// openedRoots returns the applications whose private files a host may begin to serve.
func (c *comparison) openedRoots(host zone.Name) (found Findings) {
	if len(c.was.applications) == 0 || !c.now.serves(host) {
		return nil
	}
	before, after := c.was.siteOf(host), c.now.siteOf(host)
	prefixes := prefixesOf(before, after)
	for _, prefix := range prefixes {
		old, next := routeOf(before, prefix), routeOf(after, prefix)
		add := func(php *zone.PHP, cause string) {
			found = append(found, Finding{
				Host: host, Path: prefix, Kind: Unlisted, Cause: cause, paths: paths{prefix},
				Protection: "the protection of the unlisted files in " + php.Root,
			})
		}
		switch {
		case next.redirects:
		case next.files != nil:
			for _, php := range c.was.applicationsIn(gainedDirectories(old, next)) {
				add(php, "")
			}
		case next.php != nil:
			for _, php := range c.was.predecessors(host, old, next.php) {
				if cause := whyWider(php, next.php); cause != "" {
					add(php, cause)
				}
			}
		}
	}
	return found
}

// predecessors returns the applications of a host whose files next may serve. old is the route that it replaces.
func (v *version) predecessors(host zone.Name, old route, next *zone.PHP) (all []*zone.PHP) {
	// Its root may differ, but releases share their uploads and logs.
	if old.php != nil && !old.redirects {
		all = append(all, old.php)
		if old.php.Root == next.Root {
			return all
		}
	}
	site := v.siteOf(host)
	for _, prefix := range prefixesOf(site, site) {
		php := v.routesOf(host)[prefix].php
		if php != nil && filename.Overlap(php.Root, next.Root) && !slices.Contains(all, php) {
			all = append(all, php)
		}
	}
	return all
}

// applicationsIn returns the applications of any host that have files in one of the directories.
func (v *version) applicationsIn(directories []string) (all []*zone.PHP) {
	for _, a := range v.applications {
		if slices.ContainsFunc(directories, func(dir string) bool { return balancer.SharesFiles(a.PHP, dir) }) {
			all = append(all, a.PHP)
		}
	}
	return all
}

// gainedDirectories returns the directories from which next, which has files, may send more than old.
func gainedDirectories(old, next route) []string {
	all := directoriesOf(next.files)
	hadFiles := old.files != nil && !old.redirects
	reachesSameFiles := old.stripped == next.stripped && old.fallbackPage() == next.fallbackPage()
	if !hadFiles || !reachesSameFiles {
		return all
	}
	return slices.DeleteFunc(all, func(dir string) bool { return slices.Contains(directoriesOf(old.files), dir) })
}

func directoriesOf(files *zone.Files) []string {
	return append([]string{files.Directory}, files.LinkDirectories()...)
}

// whyWider describes an edit after which now may serve a file that was does not, or returns "".
func whyWider(was, now *zone.PHP) string {
	for _, list := range []struct {
		name     string
		was, now []string
	}{{"php_static", was.Static, now.Static}, {"php_scripts", was.Scripts, now.Scripts}, {"file_links", was.Links, now.Links}} {
		for _, entry := range list.now {
			if !slices.Contains(list.was, entry) {
				return "adds " + entry + " to " + list.name
			}
		}
	}
	if was.Root != now.Root && filename.Overlap(was.Root, now.Root) { // the same lists then name other files
		return "moves php_root to " + now.Root
	}
	return ""
}

// openedPHPName returns a path that loses the authentication which a prefix keeps, or "". When PHP goes,
// a password on /index.php/admin no longer covers /admin. It counts only if a rule may send that path to
// the same backend as before, because otherwise the content goes with PHP.
func (c *comparison) openedPHPName(host zone.Name, was, now zone.LoadBalancer, prefix string) string {
	if was.Paths[prefix].Auth == nil || now.Paths[prefix].Auth == nil {
		return ""
	}
	short, wasCovered := filepaths.ShortPrefix(was, prefix)
	_, isCovered := filepaths.ShortPrefix(now, prefix)
	if !wasCovered || isCovered {
		return ""
	}
	if NeedsAuth(now, short) || len(c.now.rulesFor(host, selectsBackend)) == 0 {
		return ""
	}
	return short
}

// applicationOf identifies what a route with PHP serves. Each name includes the root, because one
// PHP-FPM can run unrelated applications.
func (v *version) applicationOf(r route) []string {
	all := []string{r.php.Root}
	for _, origin := range v.originsOf(r.pools...) {
		all = append(all, r.php.Root+" runs on "+origin)
	}
	if v.ignoresPHPLists {
		return all
	}
	all = append(all, r.php.Links...)
	for _, entry := range r.php.Static {
		all = append(all, r.php.Root+" sends "+entry)
	}
	for _, entry := range r.php.Scripts {
		all = append(all, r.php.Root+" runs "+entry)
	}
	return all
}

// OfUnlistedFiles returns the findings that concern the private files of PHP applications.
func (fs Findings) OfUnlistedFiles() Findings {
	return fs.Where(func(f Finding) bool { return f.Kind == Unlisted })
}

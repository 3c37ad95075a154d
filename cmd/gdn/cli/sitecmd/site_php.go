package sitecmd

import (
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/sys/filename"
	"github.com/guardyn-edge/guardyn/zone/site"
)

func phpOptions() []*siteOption {
	return []*siteOption{
		valueOption("php", siteOrPrefix, "run the application in --php-root with PHP-FPM at `ADDRESS`, which is unix:SOCKET or HOST:PORT; repeat it to balance load",
			parsedBy(site.ParsePHPAddress), func(t *siteTarget, address string) {
				if t.first() {
					t.path.PHP = nil
				}
				t.path.PHP = append(t.path.PHP, address)
			},
		).unsetBy(false, unsetPHP),
		valueOption("php-root", siteOrPrefix, "with --php, the application's `DIR`, an absolute path for both the nodes and PHP",
			parsedBy(filename.ParseDirectory), func(t *siteTarget, dir string) {
				t.first()
				t.path.PHPRoot = dir
			},
		).unsetBy(false, unsetPHP),
		phpListOption("php-static", "with --php, send only the files at or below these `PATHS` of the root, separated by commas; repeatable; replaces the saved list",
			func(p *client.SitePath) *[]string { return &p.PHPStatic }),
		phpListOption("php-scripts", "with --php, run the scripts at or below these `PATHS` besides those at the top of the root; written like --php-static",
			func(p *client.SitePath) *[]string { return &p.PHPScripts }),
	}
}

func unsetPHP(t *siteTarget, _ string) error {
	site.RemovePHP(&t.path)
	hasBackend := len(site.Backends(t.path)) > 0
	t.path.Strip = t.path.Strip && hasBackend
	if t.prefix != "" || hasBackend {
		return nil
	}
	rest := *t.config
	site.SetRoot(&rest, t.path)
	if !site.HasOnlyPaths(rest) {
		return errors.New("the site would serve nothing; --origin alone replaces PHP, and gdn site rm removes the site")
	}
	return nil
}

func phpListOption(name, usage string, listOf func(*client.SitePath) *[]string) *siteOption {
	return valueOption(name, siteOrPrefix, usage, (*optionInput).required, func(t *siteTarget, entries string) {
		list := listOf(&t.path)
		if t.first() {
			*list = nil
		}
		for entry := range strings.SplitSeq(entries, ",") {
			*list = append(*list, strings.TrimSpace(entry))
		}
	}).unsetBy(true, func(t *siteTarget, entry string) error {
		if entry != "" {
			entry = path.Clean(entry)
		}
		return removeItem(listOf(&t.path), entry)
	})
}

// switchPHP is the part of replaceBackends in which PHP replaces another backend, or is replaced. given
// reports whether the command has an option for p. Options that it has stay, so that a conflict is refused.
func switchPHP(p *client.SitePath, given func(option string) bool) {
	redirects := given("redirect") && p.Redirect != "" // --unset redirect also counts as given
	givesOther := given("files") || given("origin") || redirects
	switchesDirectory := p.Files != "" && p.PHPRoot != ""
	switch {
	case given("php") && !givesOther && !given("fallback"):
		p.Origins, p.OriginCA = nil, ""
		p.Redirect = ""
		site.RemoveFiles(p)
	case givesOther && p.PHPRoot != "" && !slices.ContainsFunc([]string{"php", "php-root", "php-static", "php-scripts"}, given):
		site.RemovePHP(p)
	}
	if switchesDirectory && !given("file-links") { // they were allowed for the former backend
		p.FileLinks = nil
	}
}

// replacesPHP reports whether adding a saved site again with these flags would replace its application.
func replacesPHP(saved *client.SiteConfig, flags siteFlags) bool {
	if saved.PHPRoot == "" {
		return false
	}
	var addresses []string
	for _, text := range flags.siteValues("php") {
		address, _ := site.ParsePHPAddress(text) // the option has checked it
		addresses = append(addresses, address)
	}
	slices.Sort(addresses)
	roots := flags.siteValues("php-root")
	sameRoot := len(roots) > 0 && path.Clean(roots[len(roots)-1]) == saved.PHPRoot
	return !sameRoot || !slices.Equal(slices.Compact(addresses), saved.PHP)
}

package cli

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/config/site"
	"github.com/guardyn-edge/guardyn/internal/sys/filename"
	"github.com/guardyn-edge/guardyn/zone"
)

func fileOptions() []*siteOption {
	return []*siteOption{
		valueOption("files", siteOrPrefix, "serve the files in `DIR`, an absolute path on the nodes, instead of origins",
			parsedBy(filename.ParseDirectory), func(t *siteTarget, dir string) {
				t.first()
				t.path.Files = dir
			},
		).unsetBy(false, func(t *siteTarget, _ string) error {
			t.path.Files, t.path.Fallback = "", ""
			t.path.Strip = t.path.Strip && len(t.path.Origins) > 0
			return nil
		}),
		valueOption("fallback", siteOrPrefix, "if no file matches, serve this `PATH` of the directory, such as /index.html; the word origin uses the origins",
			(*optionInput).required, func(t *siteTarget, fallback string) {
				t.first()
				t.path.Fallback = fallback
			}),
	}
}

// replaceBackends removes the backend that a command has replaced. Files and origins exclude each other,
// unless the files fall back to the origins. seen holds the options that were given, as in siteTarget.
func replaceBackends(c *client.SiteConfig, seen map[[2]string]bool) {
	replace := func(prefix string, p client.SitePath) client.SitePath {
		files, origin := seen[[2]string{prefix, "files"}], seen[[2]string{prefix, "origin"}]
		switch {
		case p.Fallback == zone.FallbackOrigin:
		case files && !origin:
			p.Origins, p.OriginCA = nil, ""
		case origin && !files && !seen[[2]string{prefix, "fallback"}]:
			p.Files, p.Fallback = "", ""
		}
		return p
	}
	site.SetRoot(c, replace("", site.Root(*c)))
	for prefix, p := range c.Paths {
		c.Paths[prefix] = replace(prefix, p)
	}
}

// replacesFiles reports whether adding a saved site again with these values of --files would replace its
// directory.
func replacesFiles(saved *client.SiteConfig, given []string) bool {
	switch {
	case saved.Files == "":
		return false
	case len(given) == 0:
		return saved.Fallback != zone.FallbackOrigin
	}
	return path.Clean(given[len(given)-1]) != saved.Files
}

// noteUnstripped points out a prefix that is probably meant to be the directory itself.
func (a *app) noteUnstripped(c client.SiteConfig) {
	for _, prefix := range slices.Sorted(maps.Keys(c.Paths)) {
		if p := c.Paths[prefix]; p.Files != "" && !p.Strip && path.Base(p.Files) == path.Base(prefix) {
			a.notef("note: %s/x is the file %s%s/x; to make it %s/x, add --strip\n", prefix, p.Files, prefix, p.Files)
		}
	}
}

func headerOptions() []*siteOption {
	return []*siteOption{
		headerOption("request-header", "set a header in requests to the origins, as `'NAME: VALUE'`; 'NAME:' removes it; repeatable",
			func(p *client.SitePath) *map[string]string { return &p.RequestHeaders }),
		headerOption("response-header", "set a header in responses, as `'NAME: VALUE'`; 'NAME:' removes it; repeatable",
			func(p *client.SitePath) *map[string]string { return &p.ResponseHeaders }),
		valueOption("cors", siteOrPrefix, "let scripts from `ORIGIN`, such as https://app.example.com or *, read responses, and answer preflights; repeatable",
			(*optionInput).required, func(t *siteTarget, origin string) {
				if t.first() {
					t.path.CORS = nil
				}
				t.path.CORS = append(t.path.CORS, origin)
			},
		).unsetBy(true, func(t *siteTarget, origin string) error { return removeItem(&t.path.CORS, origin) }),
	}
}

func headerOption(name, usage string, headers func(*client.SitePath) *map[string]string) *siteOption {
	load := func(in *optionInput, text string) (siteEdit, error) {
		header, value, err := site.ParseHeader(text)
		if err != nil {
			return nil, usagef(in.cmd, "%v", err)
		}
		return func(t *siteTarget) error {
			key := [2]string{t.prefix, name + " " + header}
			if t.seen[key] {
				return fmt.Errorf("%s is given twice; join its values with a comma", header)
			}
			t.seen[key] = true
			putKey(headers(&t.path), header, value)
			return nil
		}, nil
	}
	unset := func(t *siteTarget, header string) error {
		saved := headers(&t.path)
		err := removeKey(*saved, http.CanonicalHeaderKey(header))
		if len(*saved) == 0 {
			*saved = nil // a prefix without options is removed
		}
		return err
	}
	return &siteOption{name: name, usage: usage, scope: siteOrPrefix, keyed: true, load: load, unset: unset}
}

// addContent describes the files, headers and origin timeout of a site or prefix.
func (l *labelled) addContent(p client.SitePath) {
	l.add(p.Files != "", "files", p.Files)
	l.add(p.Fallback != "", "fallback", p.Fallback)
	l.add(p.OriginTimeout != 0, "origin timeout", p.OriginTimeout)
	l.add(len(p.CORS) > 0, "CORS", join(p.CORS))
	l.addHeaders("request header", p.RequestHeaders)
	l.addHeaders("response header", p.ResponseHeaders)
}

func (l *labelled) addHeaders(label string, headers map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		l.add(true, label, name+": "+cmp.Or(headers[name], "(removed)"))
	}
}

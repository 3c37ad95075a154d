package doctor

import (
	"context"
	"net/http"
	"path"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/result"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/zone"
)

const indexFile = "index.html"

// explainMissingFile explains a visit that ended with 404 in a directory. forwarded is the path after
// rules and --strip.
func (h *host) explainMissingFile(ctx context.Context, v visit, b backend, forwarded string) Step {
	file := path.Join(b.Files, forwarded)
	wantsIndex := strings.HasSuffix(forwarded, "/") || v.last().url.Path == b.prefix
	if wantsIndex {
		file = path.Join(file, indexFile)
	}
	s := v.outcome.Status.saying("GET %s returned 404, because the node has no file %s", show(v.last().url), file).by(remedy.EditSite)
	// Nodes report only one link of a site, so it counts as the cause only of a URL that the user asks about.
	if h.requested != nil {
		isLink := func(p client.RuntimeProblem) bool { return problem.Code(p.Code) == problem.LinkRefused }
		if link, found := h.awaitProblem(ctx, v.last().url.Hostname(), isLink); found {
			s.Observed += "; " + showProblem(link)
			return s.fixProblem(link)
		}
	}
	set := h.setCommand(b)
	switch {
	case b.Fallback != "" && isPageName(forwarded):
		s.Observed += ", and no fallback " + path.Join(b.Files, b.Fallback)
		fallthrough
	case wantsIndex && forwarded == "/":
		const where = "use the directory that holds the pages, which some builds put one level deeper, such as in browser/"
		return s.fix("%s: %s --files DIRECTORY", where, set).plainly(where)
	case b.prefix != "/" && !b.Strip:
		return h.publish(s.fix("if %s has no folder for %s, strip the prefix", b.Files, b.prefix).run("%s --strip", set))
	case !isPageName(forwarded):
		return s.fix("copy the file to every node, or correct the links to it")
	case !b.CleanURLs && h.hasPage(ctx, v, ".html"):
		return h.publish(s.fix("the file exists as %s.html, so let the site find it without the extension", path.Base(file)).run("%s --clean-urls", set))
	}
	s = s.fix("if this is a route of a single-page application, serve its page for every path without a file")
	return h.publish(s.run("%s --fallback /%s", set, indexFile))
}

// isPageName reports whether a path may be that of a page, and not of a script, an image or a hidden file.
func isPageName(name string) bool { return path.Ext(name) == "" && !strings.Contains(name, "/.") }

// hasPage reports whether the last URL of a visit works with a suffix.
func (h *host) hasPage(ctx context.Context, v visit, suffix string) bool {
	u := h.url(v.last().url.Scheme, strings.TrimSuffix(v.last().url.Path, "/")+suffix)
	return h.visit(ctx, v.via, u).last().status == http.StatusOK
}

// addOverlaps adds the previous releases that the sites of name still serve.
func (z *zoneRun) addOverlaps(r *Report, all []client.ReleaseOverlap, name zone.Name) {
	for _, o := range all {
		if z.concerns(name, o.Host) {
			overlap := result.Overlap(o)
			s := OK.saying("%s", safetext.Terminal(overlap.String()))
			s.plainObserved = safetext.Terminal(overlap.Message) + "; a purge of the site ends that"
			r.add("release", s)
		}
	}
}

// concerns reports whether a run for name covers a site of the zone.
func (z *zoneRun) concerns(name zone.Name, site string) bool {
	return name == z.zone || site == name.String() || site == wildcardOf(name.Parent()).String()
}

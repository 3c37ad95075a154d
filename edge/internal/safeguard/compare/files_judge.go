package compare

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/internal/safeguard/replay"
	"github.com/guardyn-edge/guardyn/internal/config/exposure"
	"github.com/guardyn-edge/guardyn/internal/safeguard/evidence"
	"github.com/guardyn-edge/guardyn/internal/safeguard/filesample"
)

// This file turns the origin's responses for a directory's files into exposures and warnings.

// refusal describes how the origin kept a file from visitors, or returns "" if it did not.
func (p *plan) refusal(c *fileCase) string {
	switch status := c.old.Status; {
	case c.Kind == filesample.Script:
		return "a script's source"
	case c.dropped && p.originSharesFiles(c):
		return "a closed connection"
	case exposure.Denies(status):
		return strconv.Itoa(status)
	case exposure.AsksToSignIn(status, c.old.Header.Get("Location")):
		return "redirected to sign in"
	case replay.Missing(status) && c.Kind == filesample.Data && !c.Extra && p.originHasDirectoryOf(c):
		return strconv.Itoa(status) // as for nginx's "internal"
	}
	return ""
}

// originHasDirectoryOf reports whether the origin seems to serve the very directory of a file: it has
// each representative asset that it does not deny, and at least one. Otherwise a 404 may mean that
// the file is new.
func (p *plan) originHasDirectoryOf(c *fileCase) (has bool) {
	for _, other := range p.files {
		represents := other.Kind == filesample.Asset && !other.Extra && other.gap != gapLimit
		if !represents || other.route.after.Decision.Files != c.route.after.Decision.Files {
			continue
		}
		isSame := other.isOnOrigin()
		if !isSame && !other.dropped && !exposure.Denies(other.old.Status) {
			return false
		}
		has = has || isSame
	}
	return has
}

func (c *fileCase) isOnOrigin() bool {
	return c.old.Status == http.StatusOK && c.old.Size == c.now.Size
}

// isFirstTakeover is false for the later releases of a directory that falls back to the origin.
func (c *fileCase) isFirstTakeover() bool { return c.route.before.Decision.Files == nil }

// originSharesFiles reports whether the origin has sent any file of the directory of c.
func (p *plan) originSharesFiles(c *fileCase) bool {
	return slices.ContainsFunc(p.files, func(other *fileCase) bool {
		return other.isOnOrigin() && other.route.after.Decision.Files == c.route.after.Decision.Files
	})
}

// doubt describes why a file without a refusal may still be private, or returns "".
func (p *plan) doubt(c *fileCase) string {
	switch {
	case c.Kind == filesample.Doubtful:
		return filesample.DoubtfulScripts
	case c.gap != "":
		return "files were not tested for exposure (" + string(c.gap) + ")"
	case !replay.Missing(c.old.Status) || !c.isFirstTakeover():
		return ""
	case c.Kind == filesample.Data, p.originSharesFiles(c): // the pages of a whole new site are no surprise
		return "files that the origin hides or lacks become public"
	}
	return ""
}

// addExposedFiles adds an effect for the files that the origin refused, and warnings for those that
// remain in doubt. It reports whether a trial could test more of them.
func (p *plan) addExposedFiles(all findings) (needsTrial bool) {
	type warning struct{ host, finding string }
	paths := map[warning][]string{}
	for _, c := range p.files {
		if before := p.refusal(c); before != "" {
			all.add(p.exposureOf(c.route.groupKey, &c.request, before))
		} else if finding := p.doubt(c); finding != "" {
			w := warning{c.route.host, finding}
			_, masked, _ := strings.Cut(replay.Example(&c.request), " ")
			paths[w] = append(paths[w], masked)
		}
		if c.partial && c.turn == 0 && c.isFirstTakeover() {
			text := "the sample covers only a part of " + c.route.after.Decision.Files.Directory + "; test its subdirectories with gdn site verify --files"
			all.add(p.fileWarning(c.route.host, text, text))
		}
		needsTrial = needsTrial || c.gap == gapTime
	}
	for w, named := range paths {
		all.add(p.fileWarning(w.host, w.finding, filesample.Warning(w.finding, named)))
	}
	return needsTrial
}

// fileWarning returns a warning whose text ends with the fix. finding identifies it on all nodes.
func (p *plan) fileWarning(host, finding, text string) evidence.ImpactEffect {
	e := p.effect(host, &harm{harmExposure, "forwarded", text}, finding)
	e.Kind, e.Cause, e.Harmful = evidence.KindWarning, evidence.CauseFiles, false
	return e
}

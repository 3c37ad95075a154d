package doctor

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
	"github.com/guardyn-edge/guardyn/internal/sys/staticfiles"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/filepaths"
)

// nameOf returns what a path of the site is called in the directory of b.
func (b backend) nameOf(path string) string {
	if b.Strip {
		return strings.TrimPrefix(path, b.prefix)
	}
	return path
}

// namesScript reports whether a visit to a path could run a PHP script such as /wp-cron.php.
func (h *host) namesScript(path string) bool {
	b := h.backendOf(path)
	return b.PHPRoot != "" && filepaths.NamesScript(b.nameOf(path))
}

// explainPHPNotFound explains a 404 of a PHP application. name is the path within its root.
func (h *host) explainPHPNotFound(ctx context.Context, s Step, b backend, name string) Step {
	if explained, isUnlisted := h.explainUnlisted(s, b, name); isUnlisted {
		return explained
	}
	// Nodes report only one link of a site, so it counts as the cause only of a URL that the user asks about.
	if h.requested != nil {
		isLink := func(p client.RuntimeProblem) bool { return problem.Code(p.Code) == problem.LinkRefused }
		if link, found := h.awaitProblem(ctx, h.name.String(), isLink); found {
			s.Observed += "; " + showProblem(link)
			return s.fixProblem(link)
		}
	}
	if name == "/" {
		return s.fix("check that %s holds the application's index.php, which some put one level deeper, such as in public/", b.PHPRoot)
	}
	return s.fix("the application has no such page, or the node keeps the file private, as it does below a .htaccess; its event says why").
		by(remedy.ShowEvents).run("gdn events %s --host %s", h.zone, quote(h.name.String()))
}

// explainPHPAsset replaces the fix of s if a PHP application may keep the failed asset private.
func (z *zoneRun) explainPHPAsset(ctx context.Context, s Step, asset client.CheckItem) Step {
	name, err := zone.ParseName(asset.Host)
	if err != nil {
		return s
	}
	h, err := z.readHost(ctx, name)
	if err != nil {
		return s
	}
	_, target, _ := strings.Cut(asset.Subject, " /") // the subject is a kind and a path
	visited := requesttarget.DecodePath("/" + target)
	b := h.backendOf(visited)
	if b.PHPRoot == "" {
		return s
	}
	if explained, isUnlisted := h.explainUnlisted(s, b, b.nameOf(visited)); isUnlisted {
		return explained
	}
	return s.fix("check that %s has those files; if a node keeps one private, its event says why", b.PHPRoot).
		by(remedy.ShowEvents).run("gdn events %s --host %s", h.zone, quote(h.name.String()))
}

// explainUnlisted adds the option that would serve a file of a PHP application, if its lists lack that.
// The command opens only that file, because doctor cannot see what else its directory holds.
func (h *host) explainUnlisted(s Step, b backend, name string) (_ Step, isUnlisted bool) {
	flag, entries := "--php-static", b.PHPStatic
	entryOf := filepaths.StaticEntry
	if script, _, isScript := filepaths.SplitScript(name); isScript {
		flag, entries = "--php-scripts", b.PHPScripts
		entryOf = filepaths.ScriptEntry
		name = script
	} else if !staticfiles.IsForVisitors(name) {
		return s, false
	}
	_, isListed := entryOf(&zone.PHP{Static: b.PHPStatic, Scripts: b.PHPScripts}, name)
	_, canBeListed := entryOf(&zone.PHP{Static: []string{name}, Scripts: []string{name}}, name)
	if isListed || !canBeListed || strings.Contains(name, ",") { // a comma would make two entries
		return s, false
	}
	s.Observed += "; " + flag + " does not list " + name
	file := path.Join(b.PHPRoot, name)
	rules := path.Join(path.Dir(file), staticfiles.Htaccess)
	s = s.fix("change nothing if %s or one above it denies it; otherwise, if %s exists and is meant to be public, list it", rules, file).by(remedy.EditSite)
	entries = append(slices.Clip(entries), name)
	return h.publish(s.run("%s %s %s", h.setCommand(b), flag, quote(strings.Join(entries, ",")))), true
}

package compare

import (
	"context"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/decision"
	"github.com/guardyn-edge/guardyn/edge/phproot"
	"github.com/guardyn-edge/guardyn/edge/safeguard/filesample"
	"github.com/guardyn-edge/guardyn/edge/safeguard/learned"
	"github.com/guardyn-edge/guardyn/edge/safeguard/replay"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
	"github.com/guardyn-edge/guardyn/internal/sys/staticfiles"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/balancer"
	"github.com/guardyn-edge/guardyn/zone/filepaths"
)

// concurrencyIn returns how many checks or assets of a zone may be requested at once.
func concurrencyIn(z *edge.Zone) int {
	if len(balancer.Applications(z.Config)) > 0 {
		return traffic.ConcurrentPHP
	}
	return concurrentURLs
}

func (p *plan) reachesPHP(c *urlCase) bool {
	return traffic.ReachesPHP(&c.request, p.change.Before, p.change.After)
}

// withRoot makes the root of php, which may be nil, a part of each endpoint. A release that keeps its
// PHP-FPM then counts as a move, and a rollback first tests whether the old root still works.
func withRoot(endpoints []endpoint, php *zone.PHP) []endpoint {
	if php == nil {
		return endpoints
	}
	for i := range endpoints {
		e := &endpoints[i]
		e.root = php.Root
		e.text += " " + php.Root
	}
	return endpoints
}

// unlists reports whether a successful request got a file or script that its application no longer
// lists. Say that php_scripts loses /admin. No comparison may run /admin/edit.php, or repeat the URL
// of one client, but the lists alone show that the node will refuse it.
func (r *route) unlists(s *traffic.Sample) bool {
	was, now := decision.PHP(r.before.Decision), decision.PHP(r.after.Decision)
	staysPHP := was != nil && now != nil
	isSameFile := !r.moved && !r.target
	wasServed := !s.Local && s.Status != 0
	if !staysPHP || !isSameFile || !wasServed {
		return false
	}
	name := requesttarget.Decode(strings.TrimPrefix(r.before.Request.Path, r.before.Decision.Prefix))
	if script, _, isScript := filepaths.SplitScript(name); isScript {
		name = script
	} else if s.Response().Header["Accept-Ranges"] == nil {
		return false // the node sends that header with files, so this came from /index.php
	}
	return phproot.Listed(was, name) && !phproot.Listed(now, name)
}

// unlistedGroups returns the groups that have an unlisted sample, in a stable order.
func (p *plan) unlistedGroups() (groups []*group) {
	for _, g := range p.groups {
		if g.unlisted != nil {
			groups = append(groups, g)
		}
	}
	slices.SortFunc(groups, func(a, b *group) int { return strings.Compare(a.String(), b.String()) })
	return groups
}

// addUnlisted reports those groups with the ID of a compared 404, so that one consent covers both.
func (p *plan) addUnlisted(all findings) {
	for _, g := range p.unlistedGroups() {
		e := p.effect(g.host, &harm{harmStatus, "served", "no longer listed in php_static or php_scripts"}, g.cause)
		e.Example = replay.Example(&g.unlisted.Request)
		e.Cause = evidence.BackendCause(evidence.ClientErrors, g.unlisted.Method+" "+g.path)
		all.add(e, g)
	}
}

// addListedFiles adds a sample of the files that each application sends in place of an origin.
func (p *plan) addListedFiles(ctx context.Context) {
	if !p.forwards {
		return
	}
	for _, a := range balancer.Applications(p.change.After.Config) {
		host := strings.Replace(a.Host.String(), "*", "any", 1)
		was := siteBackend(p.change.Before, host, a.Prefix+"/")
		if decision.PHP(was) != nil || !was.ReachesOrigin() || !was.HasBackend(p.change.Before, host) {
			continue
		}
		for _, entry := range a.Static {
			p.addFilesOfEntry(ctx, host, a, entry)
		}
	}
}

func (p *plan) addFilesOfEntry(ctx context.Context, host string, a balancer.Application, entry string) {
	root := a.Directory()
	sample, err := traffic.SampleFiles(ctx, p.recorder, p.change.After, root.Files, strings.TrimSuffix(entry, "/")+"/")
	if len(sample.Files) == 0 { // the entry may be a file
		sample.Files = []filesample.File{{Name: entry, Kind: filesample.Data}}
	}
	sent := slices.DeleteFunc(sample.Files, func(f filesample.File) bool {
		longest, _ := filepaths.StaticEntry(a.PHP, f.Name)
		return longest != entry || !staticfiles.IsForVisitors(f.Name)
	})
	stripped := p.change.After.Sites.Site(host).Route(a.Prefix).Strip
	for turn, f := range sent {
		if ctx.Err() != nil {
			break
		}
		c := fileCase{File: f, request: frontPageOf(p.Before, host), turn: turn, partial: sample.Partial}
		c.request.Path = stripped + requesttarget.SpellPath(f.Path())
		p.addForLiveOrigin(c, root)
	}
	p.unfinished = p.unfinished || err != nil || ctx.Err() != nil
}

// directoryOf returns the directory or the root from which d sends files, or "".
func directoryOf(d *decision.Decision) string {
	if php := decision.PHP(d); php != nil {
		return php.Root
	}
	if d.Files != nil {
		return d.Files.Directory
	}
	return ""
}

// wasInRoot reports whether a directory takes over the files of a PHP application. That application's
// 404 then means that the file is private, and not that it is new.
func (c *fileCase) wasInRoot() bool {
	if c.newOrigin {
		return false
	}
	php := decision.PHP(c.route.before.Decision)
	return php != nil && balancer.SharesFiles(php, directoryOf(c.route.after.Decision)+c.Name)
}

// noteClosedScript records a script that an origin refuses, if PHP replaces that origin and may run it.
// A request would show whether the script refuses strangers itself, but would also run it.
func (p *plan) noteClosedScript(e *learned.Entry, r *traffic.Request) {
	if e.Outcome() != learned.Closed || e.SignedIn {
		return
	}
	route := p.routeOf(r)
	if route == nil || decision.PHP(route.before.Decision) != nil {
		return
	}
	now := route.after.Decision
	script, _, isScript := filepaths.SplitScript(requesttarget.Decode(strings.TrimPrefix(r.Path, now.Prefix)))
	if !isScript || decision.PHP(now) == nil || slices.Contains(p.closedScripts[route.host], r.Path) {
		return
	}
	if _, runs := filepaths.ScriptEntry(decision.PHP(now), script); runs {
		p.closedScripts[route.host] = append(p.closedScripts[route.host], r.Path)
	}
}

package change

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/balancer"
	"github.com/guardyn-edge/guardyn/zone/exposure"
	"github.com/guardyn-edge/guardyn/zone/kinds"
	"github.com/guardyn-edge/guardyn/zone/site"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

const sinceLastSync = " since the last sync"

// Reversals returns an effect for each pause, move or protection that a direct edit has made in current,
// and that a sync to next would reverse. The removal of a whole site or zone has its own effect.
func (b SyncBase) Reversals(current, next *zone.Zone) ([]evidence.ImpactEffect, error) {
	if len(b) == 0 || current == nil || next == nil {
		return nil, nil
	}
	var restores []Edit
	for item, v := range b {
		if item.Kind != kinds.TLSHost.ID { // a renewal is kept, so it has no effect
			restores = append(restores, Edit{Item: item, After: v})
		}
	}
	base, err := ItemsOf(current).With(restores)
	if err != nil {
		return nil, err
	}
	r := reversals{base: base.Served(), current: current.Served(), next: next.Served()}
	for _, host := range site.Hosts(r.current) {
		r.ofSite(host)
	}
	for _, phase := range zone.Phases() {
		r.ofRules(phase)
	}
	r.ofChecks()
	return r.effects, nil
}

// reversals compares three versions of a zone, as a merge does.
type reversals struct {
	base, current, next *zone.Zone
	effects             []evidence.ImpactEffect
}

// add adds an effect whose ID covers its text and the details. Viewers see IDs, so those have no secrets.
func (r *reversals) add(code, name, before, after string, details ...string) {
	id := evidence.EffectID(slices.Concat([]string{code, r.current.Name.String(), name, before, after}, details)...)
	r.effects = append(r.effects, evidence.ImpactEffect{
		ID: id, Accept: id, Kind: evidence.KindRemoval, Cause: evidence.CauseEdit, Code: code, Harmful: true,
		Zone: r.current.Name.String(), Name: name, Before: before, After: after,
	})
}

func (r *reversals) ofSite(host zone.Name) {
	base, wasSite := site.Read(r.base, host)
	next, staysSite := site.Read(r.next, host)
	if !wasSite || !staysSite {
		return
	}
	current, _ := site.Read(r.current, host)
	name := host.String()
	if current.Maintenance && !base.Maintenance && !next.Maintenance {
		r.add(evidence.CodeReversesPause, name, "paused"+sinceLastSync, "served again")
	}
	code := evidence.CodeReversesMove
	if len(current.Origins) > 0 && len(next.Origins) > 0 && !slices.Equal(current.Origins, next.Origins) {
		code = evidence.CodeReversesDeploy
	}
	r.ofBackend(code, name, site.Root(base), site.Root(current), site.Root(next))
	r.ofSignIn(name, base.Auth, current.Auth, next.Auth)

	prefixes := map[string]site.Path{}
	for _, c := range []site.Config{base, current, next} {
		maps.Copy(prefixes, c.Paths)
	}
	for _, prefix := range slices.Sorted(maps.Keys(prefixes)) {
		paths := []site.Path{base.Paths[prefix], current.Paths[prefix], next.Paths[prefix]}
		r.ofBackend(evidence.CodeReversesMove, name+prefix, paths[0], paths[1], paths[2])
		if slices.ContainsFunc(paths, decidesSignIn) { // otherwise, a shorter prefix has the same effects
			r.ofSignIn(name+prefix, signInAt(base, prefix), signInAt(current, prefix), signInAt(next, prefix))
		}
	}
	for _, number := range balancer.PortNumbers(current.Ports) {
		at := func(c site.Config) site.Path { return site.Path{Origins: c.Ports[number].Origins} }
		r.ofBackend(evidence.CodeReversesMove, name+balancer.PortPlace(number), at(base), at(current), at(next))
	}
	for _, number := range balancer.PortNumbers(next.Ports) {
		_, wasOpen := base.Ports[number]
		if _, isOpen := current.Ports[number]; wasOpen && !isOpen {
			r.add(evidence.CodeReversesProtection, name+balancer.PortPlace(number), "closed"+sinceLastSync, "open again")
		}
	}
}

func (r *reversals) ofBackend(code, name string, base, current, next site.Path) {
	was := backendOf(base)
	is := backendOf(current)
	becomes := backendOf(next)
	hasBackend := was != "" && is != "" && becomes != ""
	if hasBackend && is != was && is != becomes {
		r.add(code, name, "moved to "+is+sinceLastSync, becomes)
	}
}

// backendOf names the servers and the directory of a site or prefix, or returns "".
func backendOf(p site.Path) string {
	places := slices.Concat(p.Origins, p.PHP, []string{p.PHPRoot, p.Files})
	places = slices.DeleteFunc(places, func(place string) bool { return place == "" })
	slices.Sort(places)
	return strings.Join(places, ", ")
}

func decidesSignIn(p site.Path) bool { return p.Auth != nil || p.Public }

// signInAt returns the authentication that a prefix has or inherits, or nil.
func signInAt(c site.Config, prefix string) *site.Auth {
	for ; prefix != ""; prefix = prefix[:max(0, strings.LastIndexByte(prefix, '/'))] {
		if p := c.Paths[prefix]; decidesSignIn(p) {
			return p.Auth
		}
	}
	return c.Auth
}

func (r *reversals) ofSignIn(name string, base, current, next *site.Auth) {
	if current == nil { // it is public, so the file can open nothing
		return
	}
	was := methodOf(base)
	is := methodOf(current)
	becomes := methodOf(next)
	if is != was && is != becomes {
		r.add(evidence.CodeReversesProtection, name, is+", set"+sinceLastSync, becomes)
		return
	}
	if base == nil || next == nil {
		return
	}
	for _, user := range slices.Sorted(maps.Keys(next.Users)) {
		synced, wasUser := base.Users[user]
		hash, isUser := current.Users[user]
		switch {
		case !wasUser:
		case !isUser:
			r.add(evidence.CodeReadmitsUser, name, fmt.Sprintf("user %q, removed%s", user, sinceLastSync), "can sign in again")
		case hash != synced && hash != next.Users[user]:
			r.add(evidence.CodeReadmitsUser, name, fmt.Sprintf("password of %q, changed%s", user, sinceLastSync), "that of the file")
		}
	}
}

func methodOf(a *site.Auth) string {
	switch {
	case a == nil:
		return "no sign-in"
	case a.Forward != "":
		return "sign-in at " + a.Forward
	}
	return "sign-in by password"
}

var protectingActions = []zone.Action{zone.ActionBlock, zone.ActionRateLimit, zone.ActionForwardAuth}

func (r *reversals) ofRules(phase zone.Phase) {
	ruleset := zonediff.Object{Kind: zonediff.Ruleset, Name: string(phase)}
	edits := zonediff.BetweenValues(ruleset, ruleset.In(r.base), ruleset.In(r.current))
	reported := map[int]bool{} // a rule that was edited and moved has two edits
	for i, state := range edits.StatesIn(r.next) {
		rule, exists := edits[i].After.(zone.Rule)
		protects := exists && slices.Contains(protectingActions, rule.Action)
		if !protects || state == zonediff.Live || reported[edits[i].To] {
			continue
		}
		// A wider block keeps the edit of a rule, but not its position, nor an edit that has narrowed that block.
		wider, isCovered := exposure.CoveringBlock(r.current.Rulesets.At(phase), edits[i].To, r.next.Rulesets.At(phase))
		wasNarrowed := exposure.HasRule(r.base.Rulesets.At(phase), wider) && !exposure.HasRule(r.current.Rulesets.At(phase), wider)
		if isCovered && !edits[i].Moved && !wasNarrowed {
			continue
		}
		reported[edits[i].To] = true
		whole, _ := model.Encode(rule) // it is part of a saved zone
		before := fmt.Sprintf("%s rule %.200s, set%s", rule.Action, rule.Expression, sinceLastSync)
		r.add(evidence.CodeReversesProtection, r.current.Name.String(), before, "removed or changed", string(phase), string(whole))
	}
}

// ofChecks treats a declared check as a protection, because it may be all that keeps a deploy from opening a page.
func (r *reversals) ofChecks() {
	for _, name := range slices.Sorted(maps.Keys(r.current.Settings.Checks)) {
		check := r.current.Settings.Checks[name]
		if check == r.base.Settings.Checks[name] || check == r.next.Settings.Checks[name] {
			continue
		}
		before := fmt.Sprintf("declared check %s, set%s", name, sinceLastSync)
		r.add(evidence.CodeReversesProtection, r.current.Name.String(), before, "removed or changed", check.String())
	}
}

// SyncRefusal returns why a sync with the effects is refused, or nil if it accepts them all.
func SyncRefusal(effects []evidence.ImpactEffect, accepted []string) *Reason {
	missing := slices.DeleteFunc(slices.Clone(effects), func(e evidence.ImpactEffect) bool { return evidence.Accepts(accepted, &e) })
	if len(missing) == 0 {
		return nil
	}
	names := map[string][]string{} // by code
	for _, e := range missing {
		names[e.Code] = append(names[e.Code], e.Name)
	}
	var why *Reason
	var fix string
	switch prune, mass := names[evidence.CodePruneRequired], names[evidence.CodeMassRemoval]; {
	case prune != nil:
		why, fix = Because(evidence.CodePruneRequired, "%s from %s", gitops.ErrPruneRequired, strings.Join(prune, ", ")), "set prune"
	case mass != nil:
		why, fix = Because(evidence.CodeMassRemoval, "%s (%s)", gitops.ErrMassRemoval, strings.Join(mass, ", ")), "set yes_delete"
	default:
		why = Because(CodeConsent, "the files would reverse %s made%s", plural.Count(len(missing), "edit"), sinceLastSync)
	}
	why.Effects = missing
	return WithFix(why, "%s, or accept the effects", cmp.Or(fix, gitops.ReversalFix(missing)))
}

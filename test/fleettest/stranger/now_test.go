package stranger

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

var nowStep = step{"--now", 1, needsNoReview, (*world).editNow}

// editNow publishes one edit of the live zone, beside whatever people have saved.
func (w *world) editNow(z *tenant) bool {
	live := z.partOf(w.live.config)
	e, command := w.liveEdit(z, live)
	next, savedBefore := live.with(e), z.saved
	// The person has stated this result. Whether a draft should have stopped it is checked below.
	w.allowVersion(version{config: next}, z.hosts...)
	z.stale = true

	as := w.editor(z)
	r := w.run(as, command...)
	// The new backend may be private, so this person never agrees to leave out a saved protection.
	omitsProtection := strings.Contains(r.output, "which is only saved")
	if !r.ok && len(r.effects) > 0 && !omitsProtection {
		for _, flag := range acceptFlag.FindAllStringSubmatch(r.output, -1) {
			command = append(command, flag[0])
			w.allowAccepted(z, r.effects[flag[1]])
		}
		r = w.run(as, command...)
	}
	// The saved zone also holds values that were rolled back, which the command may pass if it says so.
	if published := w.checkResult(z, r); !published || strings.Contains(r.output, "rolled-back edit") {
		return published
	}
	number, _ := strconv.ParseUint(r.find(liveClaim)[0], 10, 64) // the pattern matches only digits
	if got := z.partOf(w.version(number).config); number == w.live.number+1 && !maps.Equal(got, next) {
		w.failf("--now published %v, want %v", got, next)
	}
	w.readSaved(z)
	if want := savedBefore.with(e); !maps.Equal(z.saved, want) {
		w.failf("--now left %v saved, want %v", z.saved, want)
	}
	for _, p := range pagesOf(z.hosts...) {
		served := next.view(p).stranger
		isNew := served != "" && served != live.view(p).stranger
		if isNew && z.saved.resource(p).origin == served && z.saved.protects(p) {
			w.failf("LEAK: --now serves %s from %s without the saved %v", p, served, z.saved.protections(p))
		}
	}
	return true
}

// liveEdit returns a random edit of the live zone, and its command.
func (w *world) liveEdit(z *tenant, live config) (edit, []string) {
	p := w.pickPage(z)
	asLive := *z // the helpers build on a tenant's saved settings
	asLive.saved = live
	e := w.newBackend(&asLive, p)
	switch removable := asLive.removable(); {
	case !live.hasSite(p.host), w.chance(50):
	case len(removable) > 0 && w.chance(50):
		e = edit{setting: pick(w, removable...)}
	default:
		e = pick(w, edit{setting{auth, p.host, p.path}, password}, edit{setting{rule, p.host, p.path}, officeOnly})
	}
	if e.isSiteOption() {
		return e, append(w.siteCommand(&asLive, e), "--now")
	}
	return e, append(w.objectCommand(z, live.with(e), e.kind), "--now")
}

// partOf returns the settings of the tenant's hosts.
func (z *tenant) partOf(c config) config {
	own := maps.Clone(c)
	maps.DeleteFunc(own, func(s setting, _ string) bool { return !slices.Contains(z.hosts, s.host) })
	return own
}

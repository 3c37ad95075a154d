package stranger

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
)

// An edit gives a setting a value, or removes it with "".
type edit struct {
	setting
	value string
}

func (c config) with(edits ...edit) config {
	next := maps.Clone(c)
	for _, e := range edits {
		next[e.setting] = e.value
		if e.value == "" {
			delete(next, e.setting)
		}
	}
	return next
}

func (c config) hasSite(host string) bool { return c[setting{backend, host, "/"}] != "" }

// pickPage often stays with the last page, because faults need edits that interact.
func (w *world) pickPage(z *tenant) page {
	if w.chance(30) {
		z.focus.host = pick(w, z.hosts...)
	}
	if w.chance(50) {
		z.focus.path = pick(w, "/", "/admin", "/reports")
	}
	return z.focus
}

// protect returns a step that gives a setting of a kind one of the values.
func protect(kind string, values ...string) action {
	return func(w *world, z *tenant) bool {
		p := w.pickPage(z)
		e := edit{setting{kind, p.host, p.path}, pick(w, values...)}
		switch {
		case kind == rewrite:
			e.path = translated
		case e.value == public && p.path == "/":
			e.path = "/reports"
		}
		if z.saved[e.setting] == e.value {
			return false
		}
		needsSite := e.isSiteOption() && !z.saved.hasSite(p.host)
		if needsSite || w.chance(35) {
			return w.save(z, w.newBackend(z, p), e)
		}
		return w.save(z, e)
	}
}

// removable returns the saved settings other than origins.
func (z *tenant) removable() (settings []setting) {
	for _, p := range pagesOf(z.hosts...) {
		for _, kind := range []string{auth, rule, listed, fixedError, rewrite} {
			if s := (setting{kind, p.host, p.path}); z.saved[s] != "" {
				settings = append(settings, s)
			}
		}
	}
	return settings
}

// weaken removes a setting, or narrows a rule.
func (w *world) weaken(z *tenant) bool {
	e := edit{setting: pick(w, z.removable()...)}
	if e.kind == rule && w.chance(40) {
		e.value = narrowed
	}
	return w.save(z, e)
}

// move gives a site or prefix a new origin. It adds the site if necessary.
func (w *world) move(z *tenant) bool { return w.save(z, w.newBackend(z, w.pickPage(z))) }

func (w *world) newBackend(z *tenant, p page) edit {
	if p.path != "/reports" || !z.saved.hasSite(p.host) {
		p.path = "/"
	}
	return edit{setting{backend, p.host, p.path}, w.newOrigin()}
}

func (w *world) removeSite(z *tenant) bool {
	host := pick(w, z.hosts...)
	if !z.saved.hasSite(host) || !w.run(w.editor(z), "site", "rm", host).ok {
		return false
	}
	maps.DeleteFunc(z.saved, func(s setting, _ string) bool { return s.host == host && s.isSiteOption() })
	return true
}

func (w *world) editRecord(z *tenant) bool {
	return w.run(w.editor(z), "record", "set", z.zone, "note", "TXT", fmt.Sprint(w.random.Uint32())).ok
}

func (w *world) editTimeout(z *tenant) bool {
	timeout := fmt.Sprintf("%ds", 61+w.random.IntN(100))
	return w.run(w.editor(z), "site", "set", w.pickPage(z).host, "--write-timeout", timeout).ok
}

func (w *world) discard(z *tenant) bool {
	z.stale = true
	return w.runWithConsent(w.editor(z), "discard", z.zone)
}

// runWithConsent runs a command that publishes nothing, and accepts what it drops.
func (w *world) runWithConsent(as person, args ...string) bool {
	r := w.run(as, args...)
	if consent := acceptFlag.FindAllString(r.output, -1); !r.ok && consent != nil {
		r = w.run(as, append(args, consent...)...)
	}
	return r.ok
}

func (s setting) isSiteOption() bool {
	return slices.Contains([]string{backend, auth, fixedError}, s.kind)
}

// save has a person save each edit, and stops at the first that is refused.
func (w *world) save(z *tenant, edits ...edit) bool {
	for _, e := range edits {
		w.logf("set %v to %q", e.setting, e.value)
		next := z.saved.with(e)
		var command []string
		if e.isSiteOption() {
			command = w.siteCommand(z, e)
		} else {
			command = w.objectCommand(z, next, e.kind)
		}
		if !w.runWithConsent(w.editor(z), command...) {
			return false
		}
		z.saved = next
	}
	return true
}

// objectCommand returns the command that saves the list or ruleset for c's settings of a kind.
func (w *world) objectCommand(z *tenant, c config, kind string) []string {
	if kind == listed {
		return []string{"list", "set", z.zone, closedList, w.file(c.closedPages(z))}
	}
	phase := "custom"
	if kind == rewrite {
		phase = "transform_request"
	}
	return []string{"rules", "set", z.zone, phase, w.file(client.Ruleset{Rules: c.rules(z, kind)})}
}

// siteCommand returns the command that saves an option of a site.
func (w *world) siteCommand(z *tenant, e edit) []string {
	if e.kind == backend && !z.saved.hasSite(e.host) {
		return []string{"site", "add", e.host, "--no-tls", "--origin", "http://" + e.value}
	}
	command := []string{"site", "set", e.host}
	if e.path != "/" || e.kind == fixedError {
		command = append(command, "--path", e.path)
	}
	if e.kind == backend {
		return append(command, "--origin", "http://"+e.value)
	}
	switch z.saved[e.setting] {
	case password, twoPasswords, guestOnly:
		command = append(command, "--unset", "user")
	case forward, lax:
		command = append(command, "--unset", "forward-auth")
	case public:
		command = append(command, "--unset", "public")
	case on:
		command = append(command, "--unset", "respond")
	}
	switch e.value {
	case password, twoPasswords:
		command = append(command, "--htpasswd", filepath.Join(w.dir, e.value))
	case forward:
		command = append(command, "--forward-auth", "http://"+strictService+"/verify")
	case lax:
		command = append(command, "--forward-auth", "http://"+laxService+"/verify")
	case public:
		command = append(command, "--public")
	case on:
		command = append(command, "--respond", "Closed", "--status", "403")
	}
	return command
}

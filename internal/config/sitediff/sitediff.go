// Package sitediff describes how the options of a site differ, for plans and syncs. It never shows
// a password hash.
package sitediff

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/config/pair"
	"github.com/guardyn-edge/guardyn/internal/config/zonediff"
	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/zone"
)

// Change describes one changed option.
type Change struct {
	Path       string // empty for the whole site
	Disruptive bool   // it changes who is served, or with what
	Text       string
	Takes      zone.Name // the name that begins to redirect to the site, if any
}

// Between returns the changes from o to n. o is nil for a new site.
func Between(o, n *zone.LoadBalancer) []Change {
	s := &siteDiff{isNew: o == nil, edits: zonediff.OptionsOfSite(o, n)}
	if len(s.edits) == 0 {
		return nil
	}
	s.site(cmp.Or(o, new(zone.LoadBalancer)), n)
	return s.changes
}

type siteDiff struct {
	isNew   bool
	edits   zonediff.Options
	changes []Change
}

func (s *siteDiff) site(o, n *zone.LoadBalancer) {
	for _, name := range n.RedirectFrom {
		if !slices.Contains(o.RedirectFrom, name) {
			s.changes = append(s.changes, Change{Disruptive: row("redirect_from").Disruptive, Text: "redirect from " + name.String() + " added", Takes: name})
		}
	}
	for _, name := range o.RedirectFrom {
		if !slices.Contains(n.RedirectFrom, name) {
			s.add("", row("redirect_from").Disruptive, "redirect from "+name.String()+" removed")
		}
	}
	s.plain("", settings.Site, o, n)
	s.option("", "maintenance_exempt", strings.Join(o.MaintenanceExempt, ", "), strings.Join(n.MaintenanceExempt, ", "))
	s.option("", "no_cache", onOff(!o.NoCache), onOff(!n.NoCache))
	s.option("", "buffer", onOff(o.Buffer), onOff(n.Buffer))
	pair.Maps(o.ErrorPages, n.ErrorPages, strings.Compare, func(status string, a, b *string) {
		if a == nil || b == nil || *a != *b {
			s.add("", row("error_pages").Disruptive, "error page "+status+" "+pair.Change(a, b))
		}
	})
	s.auth("", o.Auth, n.Auth)
	s.files("", o.Files, n.Files)
	s.option("", "redirect", o.Redirect, n.Redirect)
	s.headers("", o.Headers, n.Headers)
	pair.Maps(o.Paths, n.Paths, strings.Compare, func(prefix string, a, b *zone.PathOptions) {
		s.prefix(prefix, cmp.Or(a, new(zone.PathOptions)), cmp.Or(b, new(zone.PathOptions)))
	})
	pair.Maps(o.Responses, n.Responses, strings.Compare, func(path string, a, b *zone.FixedResponse) {
		if a == nil || b == nil || *a != *b {
			s.add(path, row("responses").Disruptive, fmt.Sprintf("fixed response %s (status %d)", pair.Change(a, b), cmp.Or(cmp.Or(b, a).Status, 200)))
		}
	})
}

func (s *siteDiff) prefix(prefix string, o, n *zone.PathOptions) {
	buffering := func(b *bool) string {
		if b == nil {
			return "inherited"
		}
		return onOff(*b)
	}
	s.option(prefix, "pool", o.Pool, n.Pool)
	s.plain(prefix, settings.Prefix, o, n)
	s.option(prefix, "public", onOff(o.Public), onOff(n.Public))
	s.auth(prefix, o.Auth, n.Auth)
	s.option(prefix, "buffer", buffering(o.Buffer), buffering(n.Buffer))
	s.files(prefix, o.Files, n.Files)
	s.option(prefix, "redirect", o.Redirect, n.Redirect)
	s.headers(prefix, o.Headers, n.Headers)
}

func (s *siteDiff) files(path string, o, n *zone.Files) {
	o, n = cmp.Or(o, new(zone.Files)), cmp.Or(n, new(zone.Files))
	s.option(path, "files.directory", o.Directory, n.Directory)
	s.option(path, "files.fallback", o.Fallback, n.Fallback)
	s.option(path, "files.clean_urls", onOff(o.CleanURLs), onOff(n.CleanURLs))
	s.option(path, "files.links", strings.Join(o.LinkDirectories(), ", "), strings.Join(n.LinkDirectories(), ", "))
}

// maxShownValue limits a header's value in a plan, in bytes.
const maxShownValue = 120

func (s *siteDiff) headers(path string, o, n *zone.Headers) {
	o, n = cmp.Or(o, new(zone.Headers)), cmp.Or(n, new(zone.Headers))
	describe := func(key string, showsValue bool) func(string, *string, *string) {
		label, disruptive := row(key).PlanLabel()+" ", row(key).Disruptive
		return func(name string, a, b *string) {
			switch {
			case a != nil && b != nil && *a == *b:
			case b == nil:
				s.add(path, disruptive, label+name+" no longer changed")
			case *b == "":
				s.add(path, disruptive, label+name+" removed")
			case showsValue:
				s.add(path, disruptive, label+name+": "+safetext.Clip(*b, maxShownValue))
			default:
				s.add(path, disruptive, label+name+" set")
			}
		}
	}
	// The value of a request header may be the origin's credential.
	pair.Maps(o.Request, n.Request, strings.Compare, describe("headers.request", false))
	pair.Maps(o.Response, n.Response, strings.Compare, describe("headers.response", true))
	s.option(path, "headers.cors", strings.Join(o.CORS, ", "), strings.Join(n.CORS, ", "))
}

// plain describes the plain options of the sites or prefixes that o and n point to.
func (s *siteDiff) plain(path string, scope settings.Scope, o, n any) {
	for row := range settings.Plain(scope) {
		was, now := row.Of(o), row.Of(n)
		if was.Equal(now) {
			continue
		}
		old, next := row.Text(scope, o), row.Text(scope, n)
		switch { // a site can spell out a default
		case old == next && was.IsZero():
			old += " (default)"
		case old == next:
			next += " (default)"
		}
		lowered := row.DisruptiveIfLower && mayBeLower(scope, was.Int(), now.Int())
		s.value(path, row.Disruptive || lowered, row.PlanLabel(), old, next)
	}
}

// mayBeLower compares two limits, which are zero if they are unset.
func mayBeLower(scope settings.Scope, was, now int64) bool {
	if now == 0 {
		return scope == settings.Prefix // it may inherit a lower limit
	}
	return was == 0 || now < was
}

// auth names users but never their hashes.
func (s *siteDiff) auth(path string, o, n *zone.Auth) {
	if n != nil {
		s.option(path, "auth.keep_authorization", onOff(o != nil && o.KeepAuthorization), onOff(n.KeepAuthorization))
		s.option(path, "auth.realm", cmp.Or(o, new(zone.Auth)).Realm, n.Realm)
	}
	if o == nil || n == nil || o.Pool != "" || n.Pool != "" {
		s.value(path, s.disrupts(path, "auth."), "authentication", authText(o), authText(n))
		return
	}
	pair.Maps(o.Users, n.Users, strings.Compare, func(user string, a, b *string) {
		switch {
		case a == nil:
			s.add(path, false, "user "+safetext.Quote(user)+" added") // nobody loses access
		case b == nil:
			s.add(path, row("auth.users").Disruptive, "user "+safetext.Quote(user)+" removed")
		case *a != *b:
			s.add(path, row("auth.users").Disruptive, "another password for user "+safetext.Quote(user))
		}
	})
}

// maxNamedUsers limits the users in one line of a plan.
const maxNamedUsers = 5

func authText(a *zone.Auth) string {
	switch {
	case a == nil:
		return ""
	case a.Pool != "":
		text := a.Path + " in pool " + a.Pool
		if len(a.CopyHeaders) > 0 {
			text += ", copying " + strings.Join(a.CopyHeaders, ", ")
		}
		if a.Location != "" {
			text += ", signing in at " + a.Location
		}
		return text
	case len(a.Users) > maxNamedUsers:
		return fmt.Sprintf("passwords of %d users", len(a.Users))
	}
	users := slices.Sorted(maps.Keys(a.Users))
	for i, user := range users {
		users[i] = safetext.Quote(user)
	}
	return "password of " + strings.Join(users, ", ")
}

func onOff(on bool) string {
	if on {
		return "on"
	}
	return "off"
}

func row(key string) *settings.Setting { return settings.Row(settings.Site|settings.Prefix, key) }

// disrupts reports whether a path has a disruptive edit whose key begins with parent.
func (s *siteDiff) disrupts(path, parent string) bool {
	return slices.ContainsFunc(s.edits, func(e zonediff.Option) bool {
		return e.Path == path && strings.HasPrefix(e.Row.Key, parent) && e.Row.Disruptive
	})
}

// option is like value, with the mark and the label of a row.
func (s *siteDiff) option(path, key, old, new string) {
	if old != new {
		s.value(path, row(key).Disruptive, row(key).PlanLabel(), old, new)
	}
}

// value describes an option that may have changed. A new site has no earlier values to show.
func (s *siteDiff) value(path string, disruptive bool, label, old, new string) {
	switch {
	case old == new:
	case s.isNew:
		s.add(path, disruptive, label+" "+new)
	default:
		s.add(path, disruptive, fmt.Sprintf("%s %s → %s", label, cmp.Or(old, "none"), cmp.Or(new, "none")))
	}
}

func (s *siteDiff) add(path string, disruptive bool, text string) {
	s.changes = append(s.changes, Change{Path: path, Disruptive: disruptive, Text: text})
}

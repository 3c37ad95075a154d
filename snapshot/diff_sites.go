package snapshot

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/pair"
	"github.com/guardyn-edge/guardyn/internal/safetext"
	"github.com/guardyn-edge/guardyn/zone"
)

// The classes of site options in disruptions.
const (
	siteOption   = "option"   // changes how a request is served, but not whether or by whom
	siteAccess   = "access"   // changes who is served
	siteResponse = "response" // changes what is served
)

// siteDiff describes the options of one load balancer, a line for each.
type siteDiff struct {
	*zoneDiff
	host zone.Name
	sign string
	// served is false for a host that had no visitors to disrupt.
	served bool
}

// siteOptions describes the changes between the options of o and n, in the zone that was old.
func (s siteDiff) siteOptions(old *zone.Zone, o, n *zone.LoadBalancer) {
	for _, name := range n.RedirectFrom {
		if !slices.Contains(o.RedirectFrom, name) {
			taken := s
			taken.served = slices.ContainsFunc(old.Records, func(r zone.Record) bool { return r.Name == name && directsTraffic(&r) })
			taken.add("", siteResponse, "redirect from "+name.String()+" added")
		}
	}
	for _, name := range o.RedirectFrom {
		if !slices.Contains(n.RedirectFrom, name) {
			s.add("", siteResponse, "redirect from "+name.String()+" removed")
		}
	}
	s.value("", siteOption, "https only", onOff(o.HTTPSOnly), onOff(n.HTTPSOnly))
	s.value("", siteOption, "cache", onOff(!o.NoCache), onOff(!n.NoCache))
	s.value("", siteOption, "buffering", onOff(o.Buffer), onOff(n.Buffer))
	s.bodyLimit("", o.BodyLimit, n.BodyLimit)
	s.value("", siteOption, "read timeout", durationOrNone(o.Timeouts.Read), durationOrNone(n.Timeouts.Read))
	s.value("", siteOption, "write timeout", durationOrNone(o.Timeouts.Write), durationOrNone(n.Timeouts.Write))
	pair.Maps(o.ErrorPages, n.ErrorPages, strings.Compare, func(status string, a, b *string) {
		if a == nil || b == nil || *a != *b {
			s.add("", siteOption, "error page "+status+" "+pointerChange(a, b))
		}
	})
	s.auth("", o.Auth, n.Auth)
	pair.Maps(o.Paths, n.Paths, strings.Compare, func(prefix string, a, b *zone.PathOptions) {
		s.prefix(prefix, cmp.Or(a, new(zone.PathOptions)), cmp.Or(b, new(zone.PathOptions)))
	})
	pair.Maps(o.Responses, n.Responses, strings.Compare, func(path string, a, b *zone.FixedResponse) {
		if a == nil || b == nil || *a != *b {
			s.add(path, siteResponse, fmt.Sprintf("fixed response %s (status %d)", pointerChange(a, b), cmp.Or(cmp.Or(b, a).Status, 200)))
		}
	})
}

func (s siteDiff) prefix(prefix string, o, n *zone.PathOptions) {
	buffering := func(b *bool) string {
		if b == nil {
			return "inherited"
		}
		return onOff(*b)
	}
	s.value(prefix, siteResponse, "pool", o.Pool, n.Pool)
	s.value(prefix, siteResponse, "strip", onOff(o.Strip), onOff(n.Strip))
	s.value(prefix, siteAccess, "public", onOff(o.Public), onOff(n.Public))
	s.auth(prefix, o.Auth, n.Auth)
	s.value(prefix, siteOption, "buffering", buffering(o.Buffer), buffering(n.Buffer))
	s.bodyLimit(prefix, o.BodyLimit, n.BodyLimit)
}

func (s siteDiff) bodyLimit(path string, o, n zone.Size) {
	text := func(limit zone.Size) string {
		if limit == 0 {
			return ""
		}
		return limit.String()
	}
	class := siteOption
	if n != 0 && (o == 0 || n < o) || n == 0 && path != "" { // a prefix may inherit a lower limit
		class = siteAccess
	}
	s.value(path, class, "body limit", text(o), text(n))
}

// auth names users but never their hashes.
func (s siteDiff) auth(path string, o, n *zone.Auth) {
	if o == nil || n == nil || o.Pool != "" || n.Pool != "" {
		s.value(path, siteAccess, "authentication", authText(o), authText(n))
		return
	}
	pair.Maps(o.Users, n.Users, strings.Compare, func(user string, a, b *string) {
		switch {
		case a == nil:
			s.add(path, siteOption, "user "+safetext.Quote(user)+" added")
		case b == nil:
			s.add(path, siteAccess, "user "+safetext.Quote(user)+" removed")
		case *a != *b:
			s.add(path, siteAccess, "another password for user "+safetext.Quote(user))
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

// value describes an option that may have changed. A new site has no earlier values to show.
func (s siteDiff) value(path, class, label, old, new string) {
	switch {
	case old == new:
	case s.sign == "+":
		s.add(path, class, label+" "+new)
	default:
		s.add(path, class, fmt.Sprintf("%s %s → %s", label, orNone(old), orNone(new)))
	}
}

func (s siteDiff) add(path, class, text string) {
	s.line(kindBalancers, s.served && disruptive(kindBalancers, class, changed), "%s %s%s  %s", s.sign, s.host, path, text)
}

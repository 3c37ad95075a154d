// Package exposure finds the edits of a zone that may let in requests that it refused. It needs no traffic,
// and reports an edit if in doubt.
package exposure

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/zone"
)

// Widening describes the first edit from was to now that may widen access, or returns "". Both are served
// zones, and either may be nil.
func Widening(was, now *zone.Zone) string {
	if was == nil || now == nil {
		return ""
	}
	var expressions []string
	for _, phase := range slices.Sorted(maps.Keys(was.Rulesets)) {
		before := guardsOf(was.Rulesets[phase])
		if slices.ContainsFunc(before, refuses) && !onlyTightens(before, guardsOf(now.Rulesets[phase])) {
			return "it lifts or changes a rule of the phase " + string(phase) + " that refuses requests"
		}
		for _, r := range before {
			expressions = append(expressions, r.Expression)
		}
	}
	guards := strings.Join(expressions, " ")
	for _, name := range slices.Sorted(maps.Keys(was.Lists)) {
		if strings.Contains(guards, name) && !slices.Equal(was.Lists[name].Items, now.Lists[name].Items) {
			return "it changes the list " + name + ", which decides who is refused"
		}
	}
	trustsMore := gains(was.Settings.TrustedProxies, now.Settings.TrustedProxies) || gains(was.Settings.ClientIPHeaders, now.Settings.ClientIPHeaders)
	if guards != "" && trustsMore {
		return "it lets more proxies or headers state the client's address"
	}
	for _, host := range slices.SortedFunc(maps.Keys(was.LoadBalancers), zone.Name.Compare) {
		if path := weakenedPath(was.LoadBalancers[host], now.LoadBalancers[host]); path != "" && serves(now, host) {
			return "it weakens the authentication of " + host.String() + path
		}
	}
	return ""
}

func refuses(r zone.Rule) bool {
	return r.Action == zone.ActionBlock || r.Action == zone.ActionRateLimit || r.Action == zone.ActionForwardAuth
}

func exempts(r zone.Rule) bool { return r.Action == zone.ActionAllow || r.Action == zone.ActionSkip }

func guardsOf(rules []zone.Rule) []zone.Rule {
	return slices.DeleteFunc(slices.Clone(rules), func(r zone.Rule) bool { return !refuses(r) && !exempts(r) })
}

// onlyTightens reports whether now is was with more refusals or fewer exemptions.
func onlyTightens(was, now []zone.Rule) bool {
	for slices.ContainsFunc(was, refuses) {
		switch {
		case len(now) > 0 && reflect.DeepEqual(was[0], now[0]):
			was, now = was[1:], now[1:]
		case exempts(was[0]):
			was = was[1:]
		case len(now) > 0 && refuses(now[0]):
			now = now[1:]
		default:
			return false
		}
	}
	// A skip rule can also lift the rules of a later phase.
	return !slices.ContainsFunc(now, func(r zone.Rule) bool {
		return r.Action == zone.ActionSkip && !slices.ContainsFunc(was, func(old zone.Rule) bool { return reflect.DeepEqual(old, r) })
	})
}

func gains(was, now []string) bool {
	return slices.ContainsFunc(now, func(s string) bool { return !slices.Contains(was, s) })
}

// serves reports whether nodes still answer for a host. A proxied record has an origin even without a site.
func serves(z *zone.Zone, host zone.Name) bool {
	_, isSite := z.LoadBalancers[host]
	return isSite || slices.ContainsFunc(z.Records, func(r zone.Record) bool { return r.Proxied && (r.Name == host || r.Name.IsWildcard()) })
}

// weakenedPath returns a path of a site for which now admits someone whom was does not, or "".
func weakenedPath(was, now zone.LoadBalancer) string {
	paths := slices.Concat([]string{"/"}, slices.Sorted(maps.Keys(was.Paths)), slices.Sorted(maps.Keys(now.Paths)))
	for _, path := range paths {
		if admitsMore(authOf(was, path), authOf(now, path)) {
			return path
		}
	}
	return ""
}

// authOf returns the authentication of a path, or nil.
func authOf(site zone.LoadBalancer, path string) *zone.Auth {
	auth := site.Auth
	for _, prefix := range slices.Sorted(maps.Keys(site.Paths)) { // a longer prefix follows a shorter one
		options := site.Paths[prefix]
		if strings.HasPrefix(path, prefix) && (options.Public || options.Auth != nil) {
			auth = options.Auth
		}
	}
	return auth
}

func admitsMore(was, now *zone.Auth) bool {
	if was == nil || now == nil {
		return was != nil
	}
	for user, hash := range now.Users {
		if was.Users[user] != hash {
			return true
		}
	}
	return was.Pool != now.Pool || was.Path != now.Path
}

package decision

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/edge/sites"
	"github.com/guardyn-edge/guardyn/internal/syntax/credential"
	"github.com/guardyn-edge/guardyn/internal/syntax/fieldname"
)

// maxAuthRules limits the authentication requests that one client request can cause.
const maxAuthRules = 4

func (d *Decision) requireAuth(rule *rules.Rule) {
	if len(d.Auth) == maxAuthRules {
		d.reject(rule, fmt.Errorf("more than %d forward_auth rules match", maxAuthRules))
		return
	}
	d.Auth = append(d.Auth, rule)
}

// removeHeaders deletes the named headers in every spelling that an origin could confuse with them.
func removeHeaders(h http.Header, names []string) {
	if len(names) == 0 {
		return
	}
	for have := range h {
		if Copies(names, fieldname.Read(have)) {
			delete(h, have)
		}
	}
}

// Copies reports whether the entries of copy_headers cover a header. An entry that ends in "-*" is a
// prefix, which never covers a header that the node sets.
func Copies(entries []string, header string) bool {
	return slices.ContainsFunc(entries, func(entry string) bool {
		if !strings.HasSuffix(entry, "-*") {
			// Aliases have the same length, so most headers need no closer look.
			return len(entry) == len(header) && (strings.EqualFold(entry, header) || strings.EqualFold(fieldname.Read(entry), header))
		}
		prefix := fieldname.Read(entry[:len(entry)-1])
		return len(header) > len(prefix) && strings.EqualFold(header[:len(prefix)], prefix) && fieldname.SettableInRequest(header)
	})
}

// AuthHeader returns the headers of the request to an authentication service. It omits those about
// the body or the resource, and the client's overrides of URL or method, such as X-Original-URL.
func AuthHeader(d *Decision, r *Request) http.Header {
	h := maps.Clone(r.Header)
	maps.DeleteFunc(h, func(name string, _ []string) bool {
		isClaim := override(name) && !slices.Contains(d.ruleOverrides, name)
		return fieldname.HopByHop(name) || isClaim || name == "Expect" || name == "Range" ||
			strings.HasPrefix(name, "Content-") || strings.HasPrefix(name, "If-")
	})
	h["X-Forwarded-Method"], h["X-Forwarded-Uri"] = []string{r.Method}, []string{r.Original}
	return h
}

// Authenticated completes the decision after every rule in d.Auth has admitted r. It adds the copied
// headers in identity to r, and confines cached responses to that identity and r's credentials.
func (d *Decision) Authenticated(r *Request, identity http.Header) {
	for _, rule := range d.Auth {
		if rule.Action == sites.ActionBasicAuth {
			// The password is the site's. By default, the origin learns only who the user is.
			if !Copies(rule.Parameters.CopyHeaders, "Authorization") {
				delete(r.Header, "Authorization")
			}
			r.Header[sites.UserHeader] = []string{rule.Parameters.Name}
			d.distinguish("user", rule.Parameters.Name)
			continue
		}
		removeHeaders(r.Header, rule.Parameters.CopyHeaders)
		d.distinguish("auth", rule.Parameters.Pool, rule.Parameters.Path)
	}
	maps.Copy(r.Header, identity)
	defer d.editAuthenticatedRequest(r) // after the visitor's own credentials have entered the cache key
	if d.Cache.Bypass != "" {
		return
	}
	d.Cache.Credentials, d.Cache.confined = true, true
	d.distinguish("uri", r.Original) // the cache policy may ignore a token in the query
	for _, name := range slices.Sorted(maps.Keys(r.Header)) {
		if identity[name] != nil || credential.Header(name) {
			d.distinguish(name, r.Header[name]...)
		}
	}
}

// AddedAuth returns the first rule in d.Auth whose service or password old does not use, or nil.
func (d *Decision) AddedAuth(old *Decision) *rules.Rule {
	used := old.Auth
	if d.fallsBack {
		used = slices.Concat(used, old.fallbackAuth)
	}
	for _, rule := range d.Auth {
		if !slices.ContainsFunc(used, func(other *rules.Rule) bool {
			was, now := &other.Parameters, &rule.Parameters
			return was.Pool == now.Pool && was.Path == now.Path && was.Value == now.Value
		}) {
			return rule
		}
	}
	return nil
}

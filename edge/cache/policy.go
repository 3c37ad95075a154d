package cache

import (
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unique"

	"github.com/guardyn-edge/guardyn/zone"
)

// Policy combines a zone's cache policy with the rules that matched a request. An object is served
// only under a policy equal to the one that stored it. A Policy must not be modified once shared.
type Policy struct {
	// Bypass disables both lookup and storage.
	Bypass bool
	// TTL is set by a rule and overrides the origin's lifetime for successful responses and
	// permanent redirects. DefaultTTL applies to those responses if the origin gives no lifetime,
	// except for event streams and requests with credentials. MaxTTL caps every lifetime. Zero
	// means unset.
	TTL, DefaultTTL, MaxTTL time.Duration
	// StaleWhileRevalidate and StaleIfError apply to responses without those directives. When set
	// by a rule, they override the directives.
	StaleWhileRevalidate, StaleIfError         time.Duration
	RuleStaleWhileRevalidate, RuleStaleIfError bool
	// StoreSetCookie allows caching responses that have Set-Cookie. The header itself is not
	// stored.
	StoreSetCookie bool
	// HeuristicFreshness derives a lifetime from Last-Modified when nothing else gives one.
	HeuristicFreshness bool
	// Pool and Function name the backend, if any, that a rule selected instead of the host's
	// origin. Rules can select on any request property. Program identifies the function and its
	// code.
	Pool, Function, Program string
	// Sent identifies the changes that rules made to the request headers.
	Sent Changes
	// Variant separates requests with the same Key that differ in the spelling of the URL, the port,
	// computed headers or the authenticated identity. Purges and invalidation ignore it.
	Variant [32]byte
	// Query selects the query parameters included in the cache key.
	Query QueryRule

	statusTTL unique.Handle[statusLifetimes] // zero if the zone lists no status
}

// statusLifetimes holds the zone's status_ttl, sorted by status. It is an array, so that policies can be
// compared.
type statusLifetimes [10]struct {
	status int
	ttl    time.Duration
}

func compileStatusTTL(byStatus map[string]zone.Duration) (compiled unique.Handle[statusLifetimes]) {
	var all statusLifetimes
	if len(byStatus) == 0 || len(byStatus) > len(all) { // a valid policy has no more
		return compiled
	}
	for i, status := range slices.Sorted(maps.Keys(byStatus)) {
		all[i].status, _ = strconv.Atoi(status) // an invalid key matches no response
		all[i].ttl = time.Duration(byStatus[status])
	}
	return unique.Make(all)
}

// defaultTTL returns the lifetime of a response with status that states none, or 0.
func (p *Policy) defaultTTL(status int) time.Duration {
	if p.statusTTL != (unique.Handle[statusLifetimes]{}) {
		for _, listed := range p.statusTTL.Value() {
			if listed.status == status {
				return listed.ttl
			}
		}
	}
	if succeeded(status) {
		return p.DefaultTTL
	}
	return 0
}

// Changes is an FNV-1a hash of the sequence of header changes made by rules, or zero for none. Its
// input comes only from the zone's rules, never from clients.
type Changes uint64

// Set returns c updated to record that a header was set.
func (c Changes) Set(name, value string) Changes { return c.add("=", name).add(":", value) }

// Remove returns c updated to record that a header was removed.
func (c Changes) Remove(name string) Changes { return c.add("-", name) }

func (c Changes) add(kind, text string) Changes {
	const offset, prime = 14695981039346656037, 1099511628211
	if c == 0 {
		c = offset
	}
	for _, s := range [...]string{kind, text} {
		for i := range len(s) {
			c = (c ^ Changes(s[i])) * prime
		}
	}
	return (c ^ 0xff) * prime // terminator; 0xff never ends valid text
}

// SameSource reports whether p and q select the same pool or function.
func (p *Policy) SameSource(q *Policy) bool {
	return p.Pool == q.Pool && p.Function == q.Function && p.Program == q.Program
}

// QueryRule selects the query parameters included in the cache key.
type QueryRule struct {
	mode  string
	names string // NUL-terminated parameter names
}

// NewPolicy returns a zone's policy before rules are applied, or nil if caching is disabled.
func NewPolicy(c zone.CachePolicy) *Policy {
	if c.Disabled {
		return nil
	}
	p := &Policy{
		DefaultTTL: time.Duration(c.DefaultTTL), MaxTTL: time.Duration(c.MaxTTL),
		StaleWhileRevalidate: time.Duration(c.StaleWhileRevalidate), StaleIfError: time.Duration(c.StaleIfError),
		StoreSetCookie: c.StoreSetCookie, Query: QueryRule{mode: c.QueryMode},
		HeuristicFreshness: c.HeuristicFreshness, statusTTL: compileStatusTTL(c.StatusTTL),
	}
	if c.QueryMode == "include" || c.QueryMode == "exclude" {
		p.Query.names = strings.Join(c.QueryParameters, "\x00") + "\x00"
	}
	return p
}

// Apply merges the parameters of a cache rule into p. Later rules override earlier ones, including
// their bypass setting.
func (p *Policy) Apply(r *zone.Parameters) {
	if r.Bypass {
		p.Bypass = true
		return
	}
	p.Bypass = false
	if r.TTL > 0 {
		p.TTL = time.Duration(r.TTL)
	}
	if r.StaleWhileRevalidate > 0 {
		p.StaleWhileRevalidate, p.RuleStaleWhileRevalidate = time.Duration(r.StaleWhileRevalidate), true
	}
	if r.StaleIfError > 0 {
		p.StaleIfError, p.RuleStaleIfError = time.Duration(r.StaleIfError), true
	}
}

// Of returns the part of a query that belongs in the cache key. It preserves order and
// repeated parameters. Names are decoded before comparison.
func (q *QueryRule) Of(query string) string {
	switch q.mode {
	case "", "all":
		return query
	case "none":
		return ""
	}
	if query == "" {
		return ""
	}
	include := q.mode == "include"
	kept := make([]byte, 0, len(query))
	for parameter := range strings.SplitSeq(query, "&") {
		if !q.selects(parameter, include) {
			continue
		}
		if len(kept) > 0 {
			kept = append(kept, '&')
		}
		kept = append(kept, parameter...)
	}
	return string(kept)
}

// selects reports whether a parameter belongs in the key. Some origins split parameters at ";", so
// an ignored parameter must not hide one that counts.
func (q *QueryRule) selects(parameter string, include bool) bool {
	for part := range strings.SplitSeq(parameter, ";") {
		if name, _, _ := strings.Cut(part, "="); q.has(name) == include {
			return true
		}
	}
	return false
}

func (q *QueryRule) has(name string) bool {
	if strings.ContainsAny(name, "%+") {
		if decoded, err := url.QueryUnescape(name); err == nil {
			name = decoded
		}
	}
	for names := q.names; names != ""; {
		var one string
		if one, names, _ = strings.Cut(names, "\x00"); one == name {
			return true
		}
	}
	return false
}

package siteverify

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// year is as good as any longer lifetime, such as that of nginx's "expires max".
const year = 365 * 24 * time.Hour

// policy is what a response allows caches to do (RFC 9111), however it is spelled.
type policy struct {
	// explicit is false if caches choose the lifetime themselves.
	explicit                    bool
	lifetime, sharedLifetime    time.Duration
	noStore, private, immutable bool
}

func policyOf(h http.Header) policy {
	directives := map[string]string{}
	for _, item := range valuesOf(h, "Cache-Control") {
		name, value, _ := strings.Cut(item, "=")
		directives[name] = strings.Trim(value, `"`)
	}
	has := func(name string) bool {
		_, ok := directives[name]
		return ok
	}
	seconds := func(name string) time.Duration {
		n, _ := strconv.ParseInt(directives[name], 10, 64) // an invalid value means stale
		return time.Duration(min(max(n, 0), int64(year/time.Second))) * time.Second
	}
	if has("no-store") {
		return policy{explicit: true, noStore: true}
	}
	p := policy{explicit: true, private: has("private"), immutable: has("immutable")}
	switch {
	case has("no-cache"):
		return p
	case has("max-age"):
		p.lifetime = seconds("max-age")
	case h["Expires"] != nil:
		p.lifetime = untilExpires(h)
	default:
		p.explicit = false
	}
	p.sharedLifetime = p.lifetime
	if has("s-maxage") {
		p.sharedLifetime = seconds("s-maxage")
	}
	return p
}

func untilExpires(h http.Header) time.Duration {
	expires, _ := http.ParseTime(h.Get("Expires")) // an invalid date is in the past
	date, err := http.ParseTime(h.Get("Date"))
	if err != nil {
		date = time.Now()
	}
	// Each server reads its own clock.
	return min(max(expires.Sub(date), 0), year).Round(10 * time.Second)
}

// judgeCaching compares how long clients may reuse the responses. Nodes set that themselves for their
// redirects. For an error, only a longer time is a difference.
func (p *pair) judgeCaching() []finding {
	old, now := p.last()
	was, is := policyOf(old.header), policyOf(now.header)
	agrees := slices.ContainsFunc(p.old, func(r *response) bool { return policyOf(r.header) == is })
	f := finding{code: Caching, header: "Cache-Control", old: showCaching(old.header), now: showCaching(now.header)}
	switch {
	case agrees, isRedirect(old.status):
		return nil
	case !isSuccess(old.status) && is.lifetime <= was.lifetime:
		return nil
	case !isSuccess(old.status):
		f.message = "browsers may store an error for longer"
	case was == policy{} && is == policy{explicit: true}:
		return []finding{expected(Caching, "nodes make browsers revalidate a page or fixed response that has no Cache-Control")}
	default:
		f.message = "the caching changes from " + f.old + " to " + f.now
		f.old, f.now = "", ""
	}
	return []finding{f}
}

func showCaching(h http.Header) string {
	text := strings.Join(h["Cache-Control"], ", ")
	if text == "" && h["Expires"] != nil {
		text = "Expires in " + untilExpires(h).String()
	}
	return printable(cmp.Or(text, "no Cache-Control"))
}

package cache

import (
	"net/http"
	"strings"
	"time"

	"github.com/dunglas/httpsfv"
	"golang.org/x/net/http/httpguts"
)

// seconds is a directive's optional delta-seconds argument (RFC 9111 §1.2.2).
type seconds struct {
	value time.Duration
	set   bool
}

// maxSeconds caps delta-seconds values, including those that overflow (RFC 9111 §1.2.2).
const maxSeconds = 1 << 31

// directives holds the response directives relevant to a shared cache (RFC 9111 §5.2.2, RFC 5861).
type directives struct {
	noStore, noCache, private, public bool
	mustRevalidate, proxyRevalidate   bool
	mustUnderstand                    bool
	malformed                         bool // a syntax error may hide further restrictions
	maxAge, sharedMaxAge              seconds
	staleWhileRevalidate              seconds
	staleIfError                      seconds
}

// responseDirectives parses CDN-Cache-Control if it is present and valid (RFC 9213 §2.2), and
// Cache-Control otherwise. targeted is true in the first case, where Expires must be ignored.
func responseDirectives(h http.Header) (d directives, targeted bool) {
	if v := h["Cdn-Cache-Control"]; len(v) > 0 {
		if d, ok := targetedDirectives(v); ok {
			return d, true
		}
	}
	return cacheControl(h["Cache-Control"]), false
}

// cacheControl parses Cache-Control (RFC 9111 §5.2). Names are case-insensitive, arguments may be
// tokens or quoted strings, and unknown directives are ignored. Qualified private and no-cache
// directives are treated as unqualified. Invalid or conflicting ages make the response stale (RFC
// 9111 §4.2.1). A syntax error, such as an unterminated quote, sets malformed because it may hide a
// restriction.
func cacheControl(values []string) (d directives) {
	for _, v := range values {
		for v != "" {
			var name, argument string
			var ok bool
			name, argument, v, ok = nextDirective(v)
			d.malformed = d.malformed || !ok
			d.set(name, argument)
		}
	}
	return d
}

// nextDirective parses the first directive in s. An empty list yields an empty name. Commas inside
// quotes are not separators. ok is false if the name is not a token, or a quoted string is
// unterminated or has trailing text.
func nextDirective(s string) (name, argument, rest string, ok bool) {
	s = strings.TrimLeft(s, " \t,")
	end := strings.IndexAny(s, "=,")
	if end < 0 {
		name = strings.TrimRight(s, " \t")
		return name, "", "", name == "" || httpguts.ValidHeaderFieldName(name)
	}
	name = strings.TrimRight(s[:end], " \t")
	ok = httpguts.ValidHeaderFieldName(name)
	if s[end] == ',' {
		return name, "", s[end+1:], ok
	}
	s = strings.TrimLeft(s[end+1:], " \t")
	if !strings.HasPrefix(s, `"`) {
		argument, rest, _ = strings.Cut(s, ",")
		return name, strings.TrimRight(argument, " \t"), rest, ok
	}
	i := 1
	for ; i < len(s) && s[i] != '"'; i++ {
		if s[i] == '\\' {
			i++
		}
	}
	if i >= len(s) {
		return name, s[1:], "", false
	}
	behind, rest, _ := strings.Cut(s[i+1:], ",")
	return name, s[1:i], rest, ok && strings.Trim(behind, " \t") == ""
}

func (d *directives) set(name, argument string) {
	if f := d.flag(name); f != nil {
		*f = true
		return
	}
	if s := d.age(name); s != nil {
		v := parseSeconds(argument)
		if s.set && s.value != v {
			v = 0
		}
		*s = seconds{v, true}
	}
}

func (d *directives) flag(name string) *bool {
	switch {
	case strings.EqualFold(name, "no-store"):
		return &d.noStore
	case strings.EqualFold(name, "no-cache"):
		return &d.noCache
	case strings.EqualFold(name, "private"):
		return &d.private
	case strings.EqualFold(name, "public"):
		return &d.public
	case strings.EqualFold(name, "must-revalidate"):
		return &d.mustRevalidate
	case strings.EqualFold(name, "proxy-revalidate"):
		return &d.proxyRevalidate
	case strings.EqualFold(name, "must-understand"):
		return &d.mustUnderstand
	}
	return nil
}

func (d *directives) age(name string) *seconds {
	switch {
	case strings.EqualFold(name, "max-age"):
		return &d.maxAge
	case strings.EqualFold(name, "s-maxage"):
		return &d.sharedMaxAge
	case strings.EqualFold(name, "stale-while-revalidate"):
		return &d.staleWhileRevalidate
	case strings.EqualFold(name, "stale-if-error"):
		return &d.staleIfError
	}
	return nil
}

// parseSeconds parses delta-seconds. Invalid input yields 0, which makes the response stale.
func parseSeconds(s string) time.Duration {
	if s == "" {
		return 0
	}
	n := int64(0)
	for i := range len(s) {
		if s[i] < '0' || s[i] > '9' {
			return 0
		}
		n = min(n*10+int64(s[i]-'0'), maxSeconds)
	}
	return time.Duration(n) * time.Second
}

// targetedDirectives parses an RFC 9213 header as a structured dictionary (RFC 9651 §3.2). ok is
// false if the header is malformed or empty and must be ignored. Directives with a value of the
// wrong type are skipped.
func targetedDirectives(values []string) (d directives, ok bool) {
	members, err := httpsfv.UnmarshalDictionary(values)
	if err != nil || len(members.Names()) == 0 {
		return d, false
	}
	for _, name := range members.Names() {
		m, _ := members.Get(name)
		item, isItem := m.(httpsfv.Item)
		if !isItem {
			continue
		}
		switch v := item.Value.(type) {
		case bool:
			if f := d.flag(name); f != nil {
				*f = v
			}
		case string, httpsfv.Token:
			// private and no-cache may list header names (RFC 9111 §5.2.2.4, §5.2.2.7).
			if f := d.flag(name); f != nil && (f == &d.private || f == &d.noCache) {
				*f = true
			}
		case int64:
			if s := d.age(name); s != nil {
				*s = seconds{time.Duration(min(max(v, 0), maxSeconds)) * time.Second, true}
			}
		}
	}
	return d, true
}

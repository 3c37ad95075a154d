package rules

import (
	"cmp"
	"strings"
	"unicode/utf8"

	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
)

// SetTarget parses the request target and the Host header as the client sent them. r.Host must
// already be set. Call it before the first evaluation.
func (r *Request) SetTarget(authority, target string) error {
	t, err := requesttarget.Parse(target)
	r.Authority, r.Original, r.Target, r.Path, r.Query = authority, t.Forwarded, t.Forwarded, t.Path, t.Query
	if authority != r.Host && strings.ContainsFunc(authority, func(c rune) bool { return c >= utf8.RuneSelf }) {
		r.Authority = r.Host // a Host header must be ASCII
		if i := strings.LastIndexByte(authority, ':'); i >= 0 {
			r.Authority += authority[i:]
		}
	}
	return err
}

// ForwardNormalized makes the normalised host and target the forwarded ones, as the normalize_urls
// setting requires. It fails for the targets that zone.NormalizeTarget rejects.
func (r *Request) ForwardNormalized() error {
	path, query, err := requesttarget.Normalize(r.Forwarded())
	if err != nil {
		return err
	}
	r.Authority, r.Target = r.Host, requesttarget.Join(path, query)
	r.Original = r.Target
	return nil
}

// Forwarded returns the request target for the origin.
func (r *Request) Forwarded() string {
	if r.Target == "" {
		return requesttarget.Join(r.Path, r.Query)
	}
	return r.Target
}

// ForwardedParts returns the path and query of [Request.Forwarded].
func (r *Request) ForwardedParts() (path, query string) {
	path, query, _ = strings.Cut(r.Forwarded(), "?")
	return path, query
}

// ForwardedHost returns the Host header for the origin.
func (r *Request) ForwardedHost() string { return cmp.Or(r.Authority, r.Host) }

// RewriteTarget replaces the forwarded target. Later rules see its normal form.
func (r *Request) RewriteTarget(target string) error {
	t, err := requesttarget.Parse(target)
	if err == nil {
		r.rewrite(t)
	}
	return err
}

func (r *Request) rewrite(t requesttarget.Target) {
	r.Serving.Rewrite(r.Path, t.Path)
	r.Target, r.Path, r.Query = t.Forwarded, t.Path, t.Query
	r.show(t.Path, t.Query)
	r.findReadings()
	r.rewrites++
}

// show sets the path and query that expressions see.
func (r *Request) show(path, query string) {
	r.seen.Rewrite(path, query)
	r.values[varPath], r.values[varQuery], r.values[varURI] = nil, nil, nil
}

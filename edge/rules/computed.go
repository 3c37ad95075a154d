package rules

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"
	"golang.org/x/net/http/httpguts"

	"github.com/guardyn-edge/guardyn/internal/syntax/expr"
	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
	"github.com/guardyn-edge/guardyn/zone"
)

// Limits on computed values, in bytes.
const (
	maxComputedURL    = 64 << 10
	maxComputedHeader = 8 << 10
)

// computed holds a rule's compiled parameter expressions.
type computed struct {
	programs map[string]cel.Program // by parameter name
	hosts    []string               // permitted redirect destinations; "*." matches any subdomain
	vary     []string               // request headers that value_expression reads
}

// compileComputed compiles the rule's parameter expressions, other than the rate limit key.
func (rule *Rule) compileComputed(z *zone.Zone, programs *Programs) error {
	for name, text := range rule.Parameters.Expressions() {
		if name == "key" {
			continue
		}
		c, err := compileWith(text, expr.String, programs, z.Lists)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if rule.computed == nil {
			rule.computed = &computed{programs: map[string]cel.Program{}}
		}
		to := rule.computed
		to.programs[name] = c.program
		switch name {
		case "location_expression":
			to.hosts = append([]string{z.Name.String(), "*." + z.Name.String()}, rule.Parameters.AllowedHosts...)
			for _, literal := range c.literals {
				if host, ok := hostOf(literal); ok {
					to.hosts = append(to.hosts, host)
				}
			}
		case "value_expression":
			for _, header := range c.headers {
				if header != "host" && httpguts.ValidHeaderFieldName(header) {
					to.vary = append(to.vary, http.CanonicalHeaderKey(header))
				}
			}
		}
	}
	return nil
}

// compute evaluates the named parameter. The result has no control characters other than tabs.
// Errors reach the access log, so they do not quote the request.
func (rule *Rule) compute(name string, r *Request, limit int) (string, error) {
	v, _, err := rule.computed.programs[name].Eval(r)
	s, ok := v.(types.String)
	switch {
	case err != nil || !ok:
		return "", fmt.Errorf("%s failed on this request; check its conversions and indexes", name)
	case len(s) > limit:
		return "", fmt.Errorf("the result of %s has %d bytes, but the limit is %d", name, len(s), limit)
	case !httpguts.ValidHeaderFieldValue(string(s)):
		return "", fmt.Errorf("the result of %s contains a control character", name)
	}
	return string(s), nil
}

// HeaderValue returns the value that a matching set_header rule gives its header. An empty value
// removes the header.
func (rule *Rule) HeaderValue(r *Request) (string, error) {
	if rule.Parameters.ValueExpression == "" {
		return rule.Parameters.Value, nil
	}
	value, err := rule.compute("value_expression", r, maxComputedHeader)
	return strings.Trim(value, " \t"), err
}

// Vary returns the request headers that HeaderValue depends on. The caller must not modify it.
func (rule *Rule) Vary() []string {
	if rule.computed == nil {
		return nil
	}
	return rule.computed.vary
}

// Location returns the destination of a matching rule, before preserve_query applies. A computed
// destination must be a path, or a URL whose host is in the zone or named by the rule.
func (rule *Rule) Location(r *Request) (string, error) {
	if rule.Parameters.LocationExpression == "" {
		return rule.Parameters.Location, nil
	}
	location, err := rule.compute("location_expression", r, maxComputedURL)
	if err != nil {
		return "", err
	}
	// Browsers ignore tabs, and treat a backslash before the query as a slash.
	base, _, _ := strings.Cut(location, "?")
	location = requesttarget.Escape(base, `\`) + requesttarget.Escape(location[len(base):], "")
	if strings.HasPrefix(location, "/") && !strings.HasPrefix(location, "//") {
		return location, nil
	}
	host, ok := hostOf(location)
	if !ok {
		return "", errors.New("the result of location_expression is neither an http or https URL nor a path with one leading slash")
	}
	if !slices.ContainsFunc(rule.computed.hosts, func(allowed string) bool {
		return host == allowed || strings.HasPrefix(allowed, "*.") && strings.HasSuffix(host, allowed[1:])
	}) {
		return "", errors.New("the result of location_expression has a host outside the zone; to permit it, add it to allowed_hosts")
	}
	return location, nil
}

// hostOf returns the normalised host of an http or https URL without user information.
func hostOf(location string) (host string, ok bool) {
	u, err := url.Parse(location)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.User != nil {
		return "", false
	}
	host, err = zone.NormalizeHost(u.Host)
	return host, err == nil
}

// Rewritten returns the target that a matching rewrite rule produces. The part that the rule does
// not replace keeps its spelling.
func (rule *Rule) Rewritten(r *Request) (target string, err error) {
	p := &rule.Parameters
	path, _ := r.ForwardedParts()
	suffix := r.Forwarded()[len(path):]
	switch {
	case p.Path != "":
		path, err = zone.NormalizePath(p.Path)
	case p.PathExpression != "":
		path, err = rule.compute("path_expression", r, maxComputedURL)
		path = "/" + requesttarget.Escape(strings.TrimPrefix(path, "/"), "?#")
		if requesttarget.HasDotSegment(path) {
			err = errors.New("the result of path_expression contains a dot segment")
		}
	}
	var query string
	switch {
	case err != nil:
		return "", err
	case p.Query != nil:
		query, err = zone.NormalizeQuery(*p.Query)
	case p.QueryExpression != "":
		query, err = rule.compute("query_expression", r, maxComputedURL)
		query = requesttarget.Escape(query, "#")
	default:
		return path + suffix, nil
	}
	return requesttarget.Join(path, query), err
}

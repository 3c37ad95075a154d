package sites

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/zone"
)

// Headers holds the header options of a route, including those that it inherits.
type Headers struct {
	// Request and Response hold set_header and remove_header rules, at most one for each header.
	Request, Response []*rules.Rule
	// Host, if set, replaces the Host header for the origins.
	Host string
	// CORS is nil unless the node handles cross-origin requests.
	CORS *CORS
}

// with returns h after the options of a site or prefix, which where names. o may be nil.
func (h Headers) with(where string, o *zone.Headers) *Headers {
	if o == nil {
		return &h
	}
	request := o.Request
	if host, set := request["Host"]; set { // a rule cannot change this header
		h.Host, request = host, maps.Clone(request)
		delete(request, "Host")
	}
	h.Request = withHeaderRules(h.Request, zone.PhaseTransformRequest, "request_headers of "+where, request)
	h.Response = withHeaderRules(h.Response, zone.PhaseTransformResponse, "response_headers of "+where, o.Response)
	if len(o.CORS) > 0 {
		h.CORS = &CORS{o.CORS, optionRule("cors of "+where, actionRespond, zone.Parameters{Status: http.StatusNoContent})}
	}
	return &h
}

func withHeaderRules(inherited []*rules.Rule, phase zone.Phase, option string, values map[string]string) []*rules.Rule {
	all := slices.DeleteFunc(slices.Clone(inherited), func(r *rules.Rule) bool {
		_, replaced := values[r.Parameters.Name]
		return replaced
	})
	for _, name := range slices.Sorted(maps.Keys(values)) {
		// Replay selects header rules by their phase, so Key holds the option's name.
		r := &rules.Rule{Phase: phase, Index: -1, Action: zone.ActionSetHeader}
		r.Parameters = zone.Parameters{Name: name, Value: values[name], Key: option}
		if values[name] == "" {
			r.Action = zone.ActionRemoveHeader
		}
		all = append(all, r)
	}
	return all
}

// CORS implements the server's side of the CORS protocol in the Fetch standard.
type CORS struct {
	origins []string
	// Preflight is the fixed response to a preflight request.
	Preflight *rules.Rule
}

// IsPreflight reports whether a request is a CORS preflight.
func IsPreflight(method string, h http.Header) bool {
	return method == http.MethodOptions && len(h["Origin"]) > 0 && len(h["Access-Control-Request-Method"]) > 0
}

// AllowsAny reports whether responses are the same for every origin.
func (c *CORS) AllowsAny() bool { return c.origins[0] == "*" }

// Allows reports whether the value of an Origin header is in the list.
func (c *CORS) Allows(origin string) bool {
	return slices.ContainsFunc(c.origins, func(allowed string) bool {
		scheme, domain, wildcard := strings.Cut(allowed, "*")
		if !wildcard {
			return allowed == origin
		}
		host, sameScheme := strings.CutPrefix(origin, scheme)
		labels, sameDomain := strings.CutSuffix(host, domain)
		return sameScheme && sameDomain && labels != "" && !strings.ContainsAny(labels, "/:@, ")
	})
}

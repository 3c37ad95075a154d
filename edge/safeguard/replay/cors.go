package replay

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
)

const (
	allowOrigin      = "Access-Control-Allow-Origin"
	allowCredentials = "Access-Control-Allow-Credentials"
	allowMethods     = "Access-Control-Allow-Methods"
	allowHeaders     = "Access-Control-Allow-Headers"
	exposeHeaders    = "Access-Control-Expose-Headers"
)

var corsHeaders = []string{allowOrigin, allowCredentials, allowMethods, allowHeaders, exposeHeaders}

// breaksCORS applies the CORS check and the preflight rules of the Fetch standard.
func breaksCORS(c *headerChange, _ string) string {
	r := &c.request
	origin, mode := r.Header.Get("Origin"), r.Header.Get("Sec-Fetch-Mode")
	if origin == "" || mode != "" && mode != "cors" || r.Header["Upgrade"] != nil || r.Header.Get("Sec-Fetch-Site") == "same-origin" ||
		strings.EqualFold(origin, c.scheme+"://"+cmp.Or(r.RawHost, r.Host)) {
		return ""
	}
	preflight := r.Method == http.MethodOptions && r.Header["Access-Control-Request-Method"] != nil
	cookies := r.Header["Cookie"] != nil
	if preflight { // it never has cookies itself
		cookies = slices.ContainsFunc(c.zone.history().visits, func(v *exchange) bool {
			return v.request.Host == r.Host && v.request.Header.Get("Origin") == origin && v.request.Header["Cookie"] != nil
		})
	}
	// If the old response did not allow credentials, the script cannot have depended on them.
	cookies = cookies && corsAllows(c.was, origin, true)
	allowed := func(h http.Header) bool {
		return corsAllows(h, origin, cookies) && (!preflight || preflightAllows(h, r.Header, cookies))
	}
	switch {
	case !allowed(c.was):
		return ""
	case !allowed(c.now):
		return "cross-origin request fails the browser's CORS check"
	}
	for name := range c.now {
		if !preflight && slices.Contains(tokens(c.was, exposeHeaders), strings.ToLower(name)) && !corsLists(c.now, exposeHeaders, name, cookies) {
			return "CORS hides a response header from scripts"
		}
	}
	return ""
}

func corsAllows(h http.Header, origin string, credentials bool) bool {
	allowed := strings.Join(h[allowOrigin], ",")
	if credentials {
		return allowed == origin && h.Get(allowCredentials) == "true"
	}
	return allowed == origin || allowed == "*"
}

func corsLists(h http.Header, name, token string, credentials bool) bool {
	list, token := tokens(h, name), strings.ToLower(token)
	return slices.Contains(list, token) || !credentials && token != "authorization" && slices.Contains(list, "*")
}

func preflightAllows(h, request http.Header, credentials bool) bool {
	method := request.Get("Access-Control-Request-Method")
	simple := method == http.MethodGet || method == http.MethodHead || method == http.MethodPost
	return (simple || corsLists(h, allowMethods, method, credentials)) &&
		!slices.ContainsFunc(tokens(request, "Access-Control-Request-Headers"), func(name string) bool {
			return !corsLists(h, allowHeaders, name, credentials)
		})
}

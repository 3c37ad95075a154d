package traffic

import (
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/http/cookie"
	"github.com/guardyn-edge/guardyn/edge/safeguard/privacy"
	"github.com/guardyn-edge/guardyn/internal/syntax/credential"
)

// Tracking reports whether a query parameter or cookie is meant for analytics scripts, not for the
// origin.
func Tracking(name string) bool {
	switch name {
	case "gclid", "gclsrc", "gad_source", "dclid", "gbraid", "wbraid", "srsltid", "fbclid", "igshid", "msclkid", "ttclid", "twclid",
		"yclid", "mc_cid", "mc_eid", "_ga", "_gl", "_gid", "_gat", "_fbp", "_fbc":
		return true
	}
	return slices.ContainsFunc([]string{"utm_", "mtm_", "__utm", "_ga_", "_gcl_", "_pk_", "_hj", "_hs"}, func(prefix string) bool {
		return strings.HasPrefix(name, prefix)
	})
}

// SignedIn reports whether a sampled request has a credential, or a cookie that may be a session.
func SignedIn(s *Sample) bool {
	r, headers := unpackRequest(s.data)
	return hasCredentials(r.Query, headers)
}

// hasCredentials is SignedIn for a query and packed headers.
func hasCredentials(query, headers string) bool {
	for name, value := range packedHeaders(headers) {
		if name != "Cookie" && credential.Header(name) {
			return true
		}
		if name == "Cookie" && hasSession(value) {
			return true
		}
	}
	return credential.InRequest(nil, query, nil)
}

func hasSession(cookies string) bool {
	for name := range cookie.All([]string{cookies}) {
		if !Tracking(name) {
			return true
		}
	}
	return false
}

// redacted replaces a secret in an exemplar. Its name stays, so the request still looks signed in.
const redacted = "redacted"

// redactSample returns a sample's data without credentials, or "" if that is too large.
func redactSample(data string) string {
	s := Sample{data: data}
	request, response := s.Request(), s.Response()
	request.Path, request.Query, request.RawTarget = redactTarget(request.Path), redactText(request.Query), redactTarget(request.RawTarget)
	for name, values := range request.Header {
		for i, value := range values {
			values[i] = redactHeader(name, value)
		}
	}
	packed := request.pack()
	if packed == "" {
		return ""
	}
	b := response.packNumbers()
	for name, values := range response.Header {
		if name == "Location" || name == "Refresh" {
			values = []string{redactText(values[0])}
		}
		b = appendHeader(b, name, values)
	}
	return packed + string(b)
}

// redactTarget replaces the secrets in a path and its query, if it has one.
func redactTarget(target string) string {
	path, _, _ := strings.Cut(target, "?")
	// Rules may test the name before a path parameter, as in /cart;jsessionid=1.
	masked := mapFields(path, func(c rune) bool { return c == ';' }, func(part string) string {
		return privacy.Mask(redactText(part), redacted)
	})
	return masked + redactText(target[len(path):])
}

func redactHeader(name, value string) string {
	switch {
	case name == "Cookie":
		var pairs []string
		for key := range cookie.All([]string{value}) {
			pairs = append(pairs, key+"="+redacted)
		}
		return strings.Join(pairs, "; ")
	case name == "Authorization":
		if scheme, _, found := strings.Cut(value, " "); found {
			return redactText(scheme) + " " + redacted
		}
		return redacted
	case credential.Header(name), name == "Sec-Websocket-Protocol": // browsers can send a token only there
		return redacted
	}
	return redactText(value)
}

// redactText replaces the values of credential parameters in a URL or a part of one, and words that
// look generated. Secrets in URLs and unusual headers have no name by which to recognise them.
func redactText(text string) string {
	text = mapFields(text, func(c rune) bool { return strings.ContainsRune("?&;#", c) }, func(pair string) string {
		if name, _, found := strings.Cut(pair, "="); found && credential.InRequest(nil, name, nil) {
			return name + "=" + redacted
		}
		return pair
	})
	return mapFields(text, privacy.EndsWord, func(word string) string {
		// Rules test shorter words that only look generated, such as XMLHttpRequest.
		if len(word) >= privacy.LongToken && privacy.IsGenerated(word) {
			return redacted
		}
		return word
	})
}

// mapFields applies f to each part of text between separators.
func mapFields(text string, separator func(rune) bool, f func(string) string) string {
	var b strings.Builder
	b.Grow(len(text))
	for {
		end := strings.IndexFunc(text, separator)
		if end < 0 {
			b.WriteString(f(text))
			return b.String()
		}
		b.WriteString(f(text[:end]))
		b.WriteByte(text[end])
		text = text[end+1:]
	}
}

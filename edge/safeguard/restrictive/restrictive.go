// Package restrictive lists the response headers that change what a browser or crawler does next.
// A node cannot observe whether a site works under them, so a stricter value needs consent.
package restrictive

import (
	"maps"
	"slices"
	"strings"
)

// Header is a response header that can restrict its recipient.
type Header struct {
	Name string
	// Risk says what a restrictive value can break.
	Risk string
	// tightens compares two values in lower case. An absent header is "".
	tightens func(was, now string) bool
}

// Headers is the table of such headers. It omits the values that sites commonly set to harden
// themselves, and that rarely break one.
var Headers = []Header{
	{"Content-Security-Policy", "browsers block whatever the policy omits; try it as Content-Security-Policy-Report-Only first", tightensPolicy},
	{"Referrer-Policy", "forms fail if the application checks their Origin or Referer; same-origin avoids that", gains("no-referrer")},
	{"X-Robots-Tag", "search engines drop the pages or ignore their links", gains("noindex", "nofollow", "none", "unavailable_after")},
	{"X-Frame-Options", "the site cannot frame its own pages, as editors and previews do; SAMEORIGIN allows that", gains("deny")},
	{"Cross-Origin-Opener-Policy", "sign-in and payment pop-ups lose contact with the page", gains("same-origin", "noopener-allow-popups")},
	{"Cross-Origin-Embedder-Policy", "pages may lose images, scripts and frames from other origins", gains("require-corp", "credentialless")},
	{"Cross-Origin-Resource-Policy", "pages of other origins cannot embed the responses", gains("same-origin", "same-site")},
	{"Clear-Site-Data", "browsers sign the user out, or delete stored data", isAdded},
	{"Refresh", "browsers reload or leave the page", isAdded},
}

// Find returns the header with a canonical name, or nil.
func Find(name string) *Header {
	for i := range Headers {
		if Headers[i].Name == name {
			return &Headers[i]
		}
	}
	return nil
}

// Tightens reports whether the values in now restrict something that those in was allowed.
func (h *Header) Tightens(was, now []string) bool {
	return h.tightens(strings.ToLower(strings.Join(was, ",")), strings.ToLower(strings.Join(now, ",")))
}

func isAdded(was, now string) bool { return was == "" && now != "" }

// gains returns a test for whether a value newly has one of the keywords.
func gains(keywords ...string) func(was, now string) bool {
	return func(was, now string) bool {
		had, has := words(was), words(now)
		return slices.ContainsFunc(keywords, func(k string) bool { return slices.Contains(has, k) && !slices.Contains(had, k) })
	}
}

// words splits a list. It keeps "max-image-preview:none" whole, which is not the keyword "none".
func words(value string) []string {
	value = strings.NewReplacer("preview: ", "preview=", "preview:", "preview=").Replace(value)
	return strings.FieldsFunc(value, func(c rune) bool { return strings.ContainsRune(",;: \t", c) })
}

// tightensPolicy accepts a Content Security Policy only if it limits nothing, or merely adds sources
// to the old one.
func tightensPolicy(was, now string) bool {
	old, next := limitsOf(was), limitsOf(now)
	return len(next) > 0 && !maps.EqualFunc(old, next, onlyAddsSources)
}

// limitsOf returns the sources of each directive that can break a page.
func limitsOf(policy string) map[string][]string {
	limits := map[string][]string{}
	for directive := range strings.FieldsFuncSeq(policy, func(c rune) bool { return c == ';' || c == ',' }) {
		fields := strings.Fields(directive)
		if len(fields) == 0 || isHardening(fields[0], fields[1:]) {
			continue
		}
		for i, source := range fields {
			if strings.HasPrefix(source, noncePrefix) {
				fields[i] = noncePrefix // it differs in every response
			}
		}
		limits[fields[0]] = append(limits[fields[0]], fields[1:]...)
	}
	return limits
}

const noncePrefix = "'nonce-"

func isHardening(directive string, sources []string) bool {
	switch directive {
	case "upgrade-insecure-requests", "block-all-mixed-content", "report-uri", "report-to", "object-src", "base-uri":
		return true
	case "frame-ancestors": // as for X-Frame-Options
		return slices.Contains(sources, "'self'") || slices.Contains(sources, "*")
	}
	return false
}

func onlyAddsSources(old, next []string) bool {
	for _, source := range old {
		if source != "'none'" && !slices.Contains(next, source) {
			return false
		}
	}
	for _, source := range next {
		// Browsers ignore 'unsafe-inline' beside these, and hosts too beside 'strict-dynamic'.
		disablesOthers := source == noncePrefix || source == "'strict-dynamic'" || strings.HasPrefix(source, "'sha")
		if disablesOthers && !slices.Contains(old, source) {
			return false
		}
	}
	return true
}

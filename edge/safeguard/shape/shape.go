// Package shape decides whether two responses are the same kind of document. It tolerates what a new
// release of an application changes: text, numbers, asset names and added JSON keys.
package shape

import (
	"bytes"
	"cmp"
	"maps"
	"mime"
	"net/http"
	"strings"
	"unicode"
)

// Shape describes one response.
type Shape struct {
	// Type is the media type without parameters, or "" if it is unknown.
	Type string

	family string
	size   int
	empty  bool
	tokens set // of a textual body
	page   page
	fields fields
}

type set = map[string]bool

const (
	familyHTML = "html"
	familyJSON = "json"
	familyText = "text/plain"
)

// Of returns the shape of a response. Unless complete is set, body is only its start, or is missing.
func Of(h http.Header, body []byte, complete bool) *Shape {
	if encoding := h.Get("Content-Encoding"); encoding != "" && encoding != "identity" {
		body, complete = nil, false
	}
	s := &Shape{size: len(body), empty: complete && len(bytes.TrimSpace(body)) == 0}
	if t, _, _ := mime.ParseMediaType(h.Get("Content-Type")); len(t) <= maxName && t != "application/octet-stream" {
		s.Type, s.family = t, familyOf(t)
	}
	switch {
	case len(body) == 0:
		return s
	case s.family == familyHTML:
		s.page = pageOf(body)
	case s.family == familyJSON:
		s.fields = fieldsOf(body, complete)
	case s.family != familyText:
		return s
	}
	s.tokens = Tokens(string(body))
	return s
}

// familyOf returns the same value for media types that clients use interchangeably.
func familyOf(mediaType string) string {
	major, minor, _ := strings.Cut(mediaType, "/")
	if strings.Contains(mediaType, "font") {
		return "font"
	}
	if major == "image" || major == "audio" || major == "video" {
		return major
	}
	for _, family := range [...]string{familyHTML, familyJSON, "javascript", "xml"} {
		if strings.Contains(minor, family) {
			return family
		}
	}
	return mediaType
}

// Tokens returns the runs of letters and digits in text, in lower case.
func Tokens(text string) map[string]bool {
	all := set{}
	for t := range strings.FieldsFuncSeq(strings.ToLower(text), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }) {
		all[t] = true
	}
	return all
}

// IsWord reports whether a token has no digit.
func IsWord(token string) bool { return !strings.ContainsFunc(token, unicode.IsDigit) }

func words(tokens set) set {
	all := maps.Clone(tokens)
	maps.DeleteFunc(all, func(t string, _ bool) bool { return !IsWord(t) })
	return all
}

func shared(a, b set) (n int) {
	for t := range a {
		if b[t] {
			n++
		}
	}
	return n
}

// overlap returns the share of the larger set that the other one has too.
func overlap(a, b set) float64 { return float64(shared(a, b)) / float64(max(len(a), len(b), 1)) }

// Series holds the responses of one backend to the same request.
type Series []*Shape

// Lacks describes how now differs from every response in the series, or returns "" if it resembles
// one of them. What the responses disagree on therefore does not count. The text quotes no content
// except the name of a JSON key.
func (old Series) Lacks(now *Shape) (text string) {
	var common []fields
	for _, s := range old {
		common = append(common, s.fields)
	}
	for _, s := range old {
		found := s.difference(now, common)
		if found == "" {
			return ""
		}
		text = cmp.Or(text, found)
	}
	return text
}

// Plain text has no structure. It is a different text if it had at least minText bytes, shrinks
// tenfold and has other words.
const (
	minText    = 1024
	minOverlap = 0.2
)

func (s *Shape) difference(now *Shape, common []fields) string {
	switch {
	case s.empty:
	case now.empty && s.size > 0:
		return "an empty response"
	case s.family == "" || now.family == "":
	case s.family != now.family:
		return now.Type
	case s.size == 0 || now.size == 0:
	case s.family == familyJSON:
		return now.fields.lacks(common)
	case s.family == familyHTML && !s.page.resembles(now.page):
		return "an unrelated page"
	case s.family == familyText && s.size >= minText && now.size < s.size/10 && overlap(words(s.tokens), words(now.tokens)) < minOverlap:
		return "an unrelated text"
	}
	return ""
}

// Textual reports whether Distinction can evaluate the series.
func (a Series) Textual() bool {
	for _, s := range a {
		if len(s.tokens) == 0 {
			return false
		}
	}
	return len(a) > 0
}

// Count returns the number of responses that have the token.
func (a Series) Count(token string) (n int) {
	for _, s := range a {
		if s.tokens[token] {
			n++
		}
	}
	return n
}

// Distinction returns the tokens that are in every response of one series and in none of the other.
// They tell the responses to two URLs apart. Tokens with digits may be times or counters, so they
// count only if keep returns true.
func Distinction(a, b Series, keep func(token string) bool) (tokens []string) {
	for _, pair := range [...][2]Series{{a, b}, {b, a}} {
		for t := range pair[0][0].tokens {
			if pair[1].Count(t) == 0 && pair[0].Count(t) == len(pair[0]) && (IsWord(t) || keep(t)) {
				tokens = append(tokens, t)
			}
		}
	}
	return tokens
}

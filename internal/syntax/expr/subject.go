package expr

import (
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/net/http/httpguts"
	"golang.org/x/net/idna"

	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
)

// Part is a part of a request whose spelling is restricted.
type Part uint8

// The parts of a request.
const (
	Path Part = iota + 1
	Query
	URI
	Host
	HeaderName
	rawTarget

	// The literals of the remaining parts are reviewed, but never converted.
	method
	scheme
	httpVersion
	tlsVersion
	address
	parameter // a name or value in http.query_params
	otherText // any other argument of lower or upper
)

// subject describes the request's side of a comparison.
type subject struct {
	part Part
	// rawOf is the Path, Query or URI that a rawTarget holds.
	rawOf Part
	// letters is "lower" or "upper" if that function is applied.
	letters string
	// afterHost is set for a path or URI that is appended to the host.
	afterHost bool
	// trimmed holds the ends that a trim function may have moved.
	trimmed ends
}

// ends says which ends of the subject a literal must reach.
type ends struct{ start, end bool }

var whole = ends{true, true}

func (s subject) narrow(at ends) ends {
	return ends{at.start && !s.trimmed.start, at.end && !s.trimmed.end}
}

// verbatim reports whether literals are compared with the subject exactly as they are written.
func (s subject) verbatim() bool { return s.part > rawTarget }

func (s subject) isURL() bool { return s.part == Path || s.part == Query || s.part == URI }

// fold applies the subject's lower or upper function to each text, and removes duplicates.
func (s subject) fold(texts ...string) (all []string) {
	for _, text := range texts {
		switch s.letters {
		case "lower":
			text = folded(text, 'A', 'Z')
		case "upper":
			text = folded(text, 'a', 'z')
		}
		if !slices.Contains(all, text) {
			all = append(all, text)
		}
	}
	return all
}

// spell returns the ways in which the subject's normal form spells text. If it cannot contain text,
// spell returns text and the reason.
func (s subject) spell(text string, at ends) (spellings []string, never string) {
	at = s.narrow(at)
	switch {
	case text == "" && (at != whole || s.part != Path && s.part != URI):
		return []string{text}, ""
	case s.afterHost && at.start:
		name, _, hasPath := strings.Cut(text, "/")
		host, why := spellHost(name, ends{true, hasPath || at.end})
		spellings, never = subject{part: s.part}.spell(text[len(name):], at)
		for i := range spellings {
			spellings[i] = host + spellings[i]
		}
		if why != "" {
			never = why
		}
	case s.isURL():
		spellings, never = spellURL(s.part, text, at)
	case s.part == Host:
		host, why := spellHost(text, at)
		spellings, never = []string{host}, why
	case s.part == HeaderName:
		if spellings = []string{folded(text, 'A', 'Z')}; !httpguts.ValidHeaderFieldName(text) {
			never = "a header name cannot contain spaces, colons or other separators"
		}
	case s.part == rawTarget:
		if spellings = []string{text}; strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r == '#' }) {
			never = `clients escape spaces, control characters and "#"; use http.path or http.query`
		}
	}
	if never != "" {
		return []string{text}, never
	}
	return s.fold(spellings...), ""
}

const (
	queryMark      = `the query does not include the "?" before it`
	dotSegments    = `"." and ".." segments are resolved or rejected before rules run, also in http.raw_uri; test the path that they lead to`
	decodedEscapes = `escaped letters, digits and "-._~" are decoded before rules run; use http.raw_uri to test the spelling`
)

func spellURL(part Part, text string, at ends) (spellings []string, never string) {
	// Decoding the whole of "%2e" would turn a test for a suspicious spelling into one for any dot.
	if !at.start && onlyEscapes(text) && hasEscape(text, requesttarget.Unreserved) {
		return nil, decodedEscapes
	}
	if part == Query {
		if at.start && strings.HasPrefix(text, "?") {
			return nil, queryMark
		}
		return spellQuery(text, at), ""
	}
	path, query, hasQuery := strings.Cut(text, "?")
	switch {
	case hasQuery && part == Path:
		return nil, `the path does not include the query; use http.uri or http.query_params, or write "%3F"`
	case hasQuery && query == "" && at == whole:
		return nil, `the URI has no "?" if the query is empty`
	case part == URI && !hasQuery && !at.start:
		return append([]string{spellOpen(text, at, requesttarget.SpellPath)}, spellQuery(text, at)...), ""
	}
	never = impossiblePath(path, ends{at.start, at.end || hasQuery})
	if !hasQuery {
		return []string{spellOpen(path, at, requesttarget.SpellPath)}, never
	}
	for _, q := range spellQuery(query, at) {
		spellings = append(spellings, requesttarget.SpellPath(path)+"?"+q)
	}
	return spellings, never
}

func impossiblePath(path string, at ends) string {
	padded := requesttarget.SpellPath(path)
	if !at.start {
		padded = "/x" + padded
	}
	if !at.end {
		padded += "x"
	}
	switch {
	case at.start && !strings.HasPrefix(path, "/"):
		return `a path starts with "/"`
	case strings.Contains(path, "#"):
		return `clients do not send the fragment; write "%23" for a "#" in the path`
	case strings.Contains(padded, "%00"):
		return "nodes reject a path with a NUL byte before rules run"
	case requesttarget.HasDotSegment(padded):
		return dotSegments
	}
	return ""
}

func spellQuery(text string, at ends) []string {
	return []string{
		spellOpen(text, at, requesttarget.SpellQuery),
		spellOpen(strings.ReplaceAll(text, " ", "+"), at, requesttarget.SpellQuery),
	}
}

// spellOpen applies spell, except to the start of an escape that the subject may go on to complete.
func spellOpen(text string, at ends, spell func(string) string) string {
	i := strings.LastIndexByte(text, '%')
	if at.end || i < 0 || len(text)-i > 2 || strings.Trim(text[i+1:], upperHex) != "" {
		return spell(text)
	}
	return spell(text[:i]) + text[i:]
}

const upperHex = "0123456789ABCDEF"

func alphanumeric(c byte) bool {
	return '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z' || c >= utf8.RuneSelf
}

// onlyEscapes reports whether text has escapes but no other letters or digits. Its author is then
// testing how a URL is spelled, and not what it means.
func onlyEscapes(text string) (found bool) {
	for i := 0; i < len(text); i++ {
		if _, ok := requesttarget.EscapeAt(text, i); ok {
			found, i = true, i+2
		} else if alphanumeric(text[i]) {
			return false
		}
	}
	return found
}

func hasEscape(text string, of func(byte) bool) bool {
	for i := range len(text) {
		if c, ok := requesttarget.EscapeAt(text, i); ok && of(c) {
			return true
		}
	}
	return false
}

// hostProfile converts labels as package zone does for the hosts of requests.
var hostProfile = idna.New(idna.MapForLookup(), idna.Transitional(false), idna.StrictDomainName(false))

func spellHost(text string, at ends) (host, never string) {
	host = text
	if name, port, ok := strings.Cut(text, ":"); ok {
		// Dropping another port would extend the rule to sites that its author left out.
		if port != "80" && port != "443" || name == "" {
			return text, "the host has no scheme or port; use http.raw_host to test the port"
		}
		host, at.end = name, true
	}
	if at.end {
		host = strings.TrimSuffix(host, ".")
	}
	labels := strings.Split(host, ".")
	for i, label := range labels {
		if labels[i] = folded(label, 'A', 'Z'); !strings.ContainsFunc(label, func(r rune) bool { return r >= utf8.RuneSelf }) {
			continue
		}
		ascii, err := hostProfile.ToASCII(label)
		if err != nil || i == 0 && !at.start || i == len(labels)-1 && !at.end {
			return text, `the host is in ASCII; write whole labels between dots, or their "xn--" form`
		}
		labels[i] = ascii
	}
	switch host = strings.Join(labels, "."); {
	case strings.Contains(host, "*"):
		never = `"*" is a wildcard only in glob and in hostname lists`
	case strings.ContainsFunc(host, func(r rune) bool { return !hostRune(r) }):
		never = `a host has only letters, digits, "-", "_" and "."`
	case host == "" || strings.Contains(host, "..") || at.start && host[0] == '.':
		never = "a host has no empty labels and no trailing dot"
	}
	return host, never
}

func hostRune(r rune) bool {
	return 'a' <= r && r <= 'z' || '0' <= r && r <= '9' || r == '-' || r == '_' || r == '.'
}

// decoded returns what text may stand for in the decoded reading of the subject. It returns nothing
// if comparing that reading would add no match that the author could have meant.
func (s subject) decoded(text string, at ends) []string {
	if _, never := s.spell(text, at); never != "" || !s.isURL() || onlyEscapes(text) {
		return nil
	}
	at = s.narrow(at)
	path, query, hasQuery := strings.Cut(text, "?")
	switch {
	case s.part == Query && !plain(text, ""):
		return s.fold(text, requesttarget.Decode(text), requesttarget.DecodeQuery(text))
	case s.part == Query:
		return nil
	case hasQuery:
		path = requesttarget.DecodePath(path) + "?"
		return s.fold(path+query, path+requesttarget.Decode(query), path+requesttarget.DecodeQuery(query))
	case s.part == URI && !at.start && !plain(text, ""):
		if strings.Contains(text, "=") || requesttarget.Decode(text) == requesttarget.DecodePath(text) {
			return s.fold(text, requesttarget.Decode(text), requesttarget.DecodeQuery(text))
		}
		return s.fold(requesttarget.DecodePath(text))
	case hasEscape(text, reservedInPath):
		return s.fold(requesttarget.DecodePath(text))
	}
	return nil
}

// reservedInPath reports whether a path in normal form can have c both escaped and unescaped, other
// than as a separator of segments.
func reservedInPath(c byte) bool { return strings.IndexByte("!$&'()*+,:;=@", c) >= 0 }

// plain reports whether text has only unreserved characters and those in also.
func plain(text, also string) bool {
	for i := range len(text) {
		if !requesttarget.Unreserved(text[i]) && strings.IndexByte(also, text[i]) < 0 {
			return false
		}
	}
	return true
}

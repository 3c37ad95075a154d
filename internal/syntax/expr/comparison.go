package expr

import (
	"cmp"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// Comparison is a test of a part of the request against a literal, or against the items of a list.
type Comparison struct {
	// Subject is the source text of the request's side, such as lower(http.path).
	Subject string
	// Literal is as the author wrote it. List replaces it in a call to in_list.
	Literal, List string

	subject subject
	form    form
	at      ends
	fixed   bool // the literal is in a place where it cannot be corrected
	hedged  bool // see markHedged
}

type form uint8

const (
	literalForm form = iota
	globForm
	patternForm
	containerForm // the subject is searched for in the literal
)

// Part returns the part of the request that c tests.
func (c Comparison) Part() Part { return c.subject.part }

// Exact reports whether c compares the whole part, unchanged, with a literal.
func (c Comparison) Exact() bool {
	return c.form == literalForm && c.at == whole && c.subject == subject{part: c.subject.part}
}

// IsPattern reports whether the literal is a regular expression.
func (c Comparison) IsPattern() bool { return c.form == patternForm }

// With returns the comparison with one item of c.List.
func (c Comparison) With(item string) Comparison {
	c.Literal = item
	return c
}

// spelling holds the literals that stand in for the author's. A comparison holds if any of them does.
type spelling struct {
	// normal is compared with the subject. text is compared with the decoded subject.
	normal, text []string
	// decoded is also compared with the decoded subject, but only in the decoded reading. If
	// decodedOnly is set, it replaces the others there.
	decoded     []string
	decodedOnly bool
	never       string
}

func (c Comparison) spelling() (s spelling) {
	if c.subject.verbatim() {
		return spelling{normal: []string{c.Literal}}
	}
	switch c.form {
	case literalForm:
		s.normal, s.never = c.subject.spell(c.Literal, c.at)
		s.decoded = c.subject.decoded(c.Literal, c.at)
	case containerForm:
		s.normal = slices.Compact([]string{c.Literal, c.subject.fold(c.subject.spellAll(c.Literal))[0]})
	case globForm:
		s = c.subject.spellGlob(c.Literal)
	case patternForm:
		normal, text, never := c.subject.spellPattern(c.Literal)
		if s.normal, s.never = []string{normal}, never; text != "" {
			s.text = []string{text}
		}
		// A pattern that mentions escapes was written for the normal form, and must still match it.
		spelled := strings.Contains(c.Literal, "%") || namesPlus.MatchString(c.Literal)
		if part := c.Part(); part == Query || part == URI || part == Path && hasEscape(c.Literal, reservedInPath) {
			s.decoded, s.decodedOnly = []string{c.subject.decodedPattern(c.Literal)}, !spelled
		}
	}
	if c.fixed && s.never == "" && s.normal[0] != c.Literal {
		s.never = "write it as " + quoted(s.normal[0])
	}
	if c.fixed {
		return spelling{normal: []string{c.Literal}, never: s.never}
	}
	return s
}

var namesPlus = regexp.MustCompile(`\\\+|\[[^\]]*\+`)

// spellAll converts text that may hold several values of the subject.
func (s subject) spellAll(text string) string {
	switch s.part {
	case Path:
		return requesttarget.SpellPath(text)
	case Query, URI:
		return requesttarget.SpellQuery(text)
	case Host, HeaderName:
		return folded(text, 'A', 'Z')
	}
	return text
}

// spellGlob converts the text between the wildcards of a glob.
func (s subject) spellGlob(glob string) (out spelling) {
	var normal [2]string
	var decoded [3]string
	escape := strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`).Replace
	changed, decodes := false, false
	for i := 0; ; i++ {
		at, text := ends{start: i == 0}, []byte(nil)
		for ; i < len(glob) && glob[i] != '*' && glob[i] != '?'; i++ {
			if glob[i] == '\\' && i+1 < len(glob) {
				i++
			}
			text = append(text, glob[i])
		}
		at.end = i == len(glob)
		wildcard := glob[i:min(i+1, len(glob))]
		spellings, never := s.spell(string(text), at)
		meanings := s.decoded(string(text), at)
		changed = changed || len(spellings) > 1 || spellings[0] != string(text)
		if decodes, out.never = decodes || meanings != nil, cmp.Or(out.never, never); meanings == nil {
			meanings = s.fold(string(text))
		}
		for n := range normal {
			normal[n] += escape(spellings[min(n, len(spellings)-1)]) + wildcard
		}
		for n := range decoded {
			decoded[n] += escape(meanings[min(n, len(meanings)-1)]) + wildcard
		}
		if at.end {
			break
		}
	}
	if out.normal = []string{glob}; changed {
		out.normal = slices.Compact(normal[:])
	}
	if decodes {
		out.decoded = slices.Compact(decoded[:])
	}
	return out
}

// Review describes how a comparison's effect differs from its source text.
type Review struct {
	// Never says why the literal, or a part of a pattern, misses the requests that it names.
	Never string
	// Spellings, if not nil, are compared instead of the literal.
	Spellings []string
	// Unescapes is set if a pattern names characters that only the decoded subject has.
	Unescapes bool
	// Decodes is set if the decoded reading lets ordinary requests match the literal.
	Decodes bool
	// InQuery is set if the literal names a part of the query.
	InQuery bool
	// RepeatedSlash is set if the literal matches only a path whose slashes are not merged.
	RepeatedSlash bool
}

// escapedByClients finds the characters that clients usually escape in the value of a parameter.
var escapedByClients = regexp.MustCompile(`[/@% ]|[^?]:|\\\+`)

// Review reviews c.Literal.
func (c Comparison) Review() Review {
	s := c.spelling()
	r := Review{Never: s.never, Unescapes: s.text != nil}
	if len(s.normal) > 1 || s.normal[0] != c.Literal {
		r.Spellings = s.normal
	}
	var mistake string
	if r.Never == "" {
		mistake = c.mistake()
		r.Never = mistake
	}
	path, query, hasQuery := strings.Cut(c.Literal, "?")
	r.InQuery = c.Part() == Query || c.Part() == URI && (queryStart.MatchString(c.Literal) || hasQuery && c.form == literalForm)
	switch {
	case s.decoded == nil || mistake != "":
	case c.form == patternForm:
		if query = c.Literal; c.Part() == URI && strings.HasPrefix(query, "^") {
			_, query, _ = strings.Cut(query, `\?`)
		}
		if !r.InQuery {
			query = strings.ReplaceAll(query, "/", "")
		}
		r.Decodes = c.Part() != Path && escapedByClients.MatchString(query)
	case c.Part() == URI && hasQuery:
		r.Decodes = !plain(query, "=&*") || strings.Contains(path, "%")
	case c.Part() == URI && !r.InQuery:
		r.Decodes = !plain(c.Literal, "/&*") && (!strings.HasPrefix(path, "/") || strings.Contains(path, "%"))
	default:
		r.Decodes = !plain(c.Literal, "=&*")
	}
	if c.Part() == Path || c.Part() == URI && c.at.start {
		r.RepeatedSlash = (c.form == literalForm || c.form == globForm) && strings.Contains(path, "//")
	}
	return r
}

// Matcher returns a function that evaluates c on the normal form of a target. c must test a Path,
// Query or URI.
func (c Comparison) Matcher() func(requesttarget.Target) bool {
	matches := c.valueMatcher()
	return func(t requesttarget.Target) bool {
		value := [...]string{Path: t.Path, Query: t.Query, URI: requesttarget.Join(t.Path, t.Query)}[c.Part()]
		return matches(c.subject.fold(value)[0])
	}
}

// valueMatcher returns a function that evaluates c on a value of its subject.
func (c Comparison) valueMatcher() func(string) bool {
	s := c.spelling()
	var pattern, text *regexp.Regexp
	if c.form == patternForm {
		if pattern = regexp.MustCompile(s.normal[0]); s.text != nil {
			text = regexp.MustCompile(s.text[0])
		}
	}
	return func(value string) bool {
		return slices.ContainsFunc(s.normal, func(literal string) bool {
			switch {
			case pattern != nil:
				return pattern.MatchString(value) || text != nil && text.MatchString(requesttarget.Decode(value))
			case c.form == globForm:
				return globMatch(value, literal)
			case c.form == containerForm && c.subject.verbatim():
				return strings.Contains(literal, value)
			case c.at == whole:
				return value == literal
			case c.at.start:
				return strings.HasPrefix(value, literal)
			case c.at.end:
				return strings.HasSuffix(value, literal)
			}
			return strings.Contains(value, literal)
		})
	}
}

// Examples returns a few values of a Path, Query or URI that c is likely to match.
func (c Comparison) Examples() (all []string) {
	if s := c.subject; !s.isURL() || s.trimmed != (ends{}) || s.afterHost || c.form == containerForm {
		return nil
	}
	switch literal := c.spelling().normal[0]; {
	case c.form == patternForm:
		if re, err := syntax.Parse(literal, syntax.Perl); err == nil {
			all = patternExamples(re.Simplify())
		}
	case c.form == globForm:
		all = []string{strings.NewReplacer("*", "x", "?", "x", `\`, "").Replace(literal)}
	case c.at.end || c.Part() == Query:
		all = []string{literal}
	default:
		all = []string{strings.TrimSuffix(literal, "/") + "/x", literal}
	}
	for i, example := range all {
		if all[i] = requesttarget.Escape(example, "#"); c.Part() != Query && !strings.HasPrefix(example, "/") {
			all[i] = "/x" + all[i]
		}
	}
	return all
}

// ListKey identifies the way in which c converts the items of its list.
func (c Comparison) ListKey(decoded bool) string {
	flags := [...]bool{decoded, c.subject.afterHost, c.subject.trimmed.start, c.subject.trimmed.end}
	key := append([]byte(c.List+listKeySeparator+c.subject.letters), '0'+byte(c.Part()))
	for _, set := range flags {
		if key = append(key, '0'); set {
			key[len(key)-1]++
		}
	}
	return string(key)
}

const listKeySeparator = "\x00"

// OtherSpellings returns the values that stand for c.Literal, an item of its list, and differ from it.
func (c Comparison) OtherSpellings() (normal, decoded []string) {
	s, same := c.spelling(), func(text string) bool { return text == c.Literal }
	return slices.DeleteFunc(s.normal, same), slices.DeleteFunc(s.decoded, same)
}

func quoted(s string) string { return `"` + safetext.Visible(s) + `"` }

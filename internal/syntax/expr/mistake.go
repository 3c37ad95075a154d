package expr

import (
	"cmp"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/net/http/httpguts"

	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
)

// mistake returns the reason why c misses the requests that its literal names, or "". The literal
// is reported but not converted, because an unusual request may still match it as it is written.
func (c Comparison) mistake() string {
	switch part := cmp.Or(c.subject.rawOf, c.Part()); {
	case c.hedged:
		return ""
	case fixedValues[part] != nil:
		return c.unknownValue(fixedValues[part])
	case part == method:
		return cmp.Or(c.otherCase(), c.unusualMethod())
	case part == address:
		return cmp.Or(c.otherCase(), c.malformedAddress())
	case part == parameter:
		return cmp.Or(c.escapedParameter(), c.otherCase())
	case part == Path || part == URI:
		return cmp.Or(c.wildcard(), c.dotSegment(part), c.otherCase())
	case part == Query && c.startsWithQuestionMark():
		return queryMark
	}
	return c.otherCase()
}

// markHedged marks the comparisons of a method or parameter whose usual spelling is tested too, as
// in ["POST", "post"]. Their author means the unusual one.
func markHedged(all []Comparison) {
	tested := map[[2]string]bool{}
	for _, c := range all {
		tested[[2]string{c.Subject, c.Literal}] = true
	}
	for i, c := range all {
		usual := c.Literal
		switch c.Part() {
		case method:
			usual = c.subject.fold(folded(usual, 'a', 'z'))[0]
		case parameter:
			usual = requesttarget.Decode(usual)
		}
		all[i].hedged = usual != c.Literal && tested[[2]string{c.Subject, usual}]
	}
}

// pattern returns the syntax tree of the literal, or nil if it is not a pattern.
func (c Comparison) pattern() *syntax.Regexp {
	if c.form != patternForm {
		return nil
	}
	re, _ := syntax.Parse(c.Literal, syntax.Perl)
	return re
}

// hasText reports whether test holds for the literal, or for case-sensitive text in a pattern.
func (c Comparison) hasText(test func(string) bool) (found bool) {
	re := c.pattern()
	if re == nil {
		return test(c.Literal)
	}
	eachNode(re, func(n *syntax.Regexp) {
		found = found || n.Op == syntax.OpLiteral && n.Flags&syntax.FoldCase == 0 && test(string(n.Rune))
	})
	return found
}

// suggest returns advice to write text instead, unless the literal is a pattern.
func (c Comparison) suggest(text string) string {
	if c.form == patternForm {
		return ""
	}
	return "; write " + quoted(text)
}

// otherCase finds letters that lower or upper has removed, where spelling does not convert them.
func (c Comparison) otherCase() string {
	s, re := c.subject, c.pattern()
	if s.letters == "" || !s.verbatim() && (s.part != rawTarget || re == nil) {
		return ""
	}
	found := c.hasText(func(text string) bool { return strings.ContainsFunc(text, s.wrongCase) })
	if re != nil {
		eachNode(re, func(n *syntax.Regexp) {
			if last := len(n.Rune) - 1; n.Op == syntax.OpCharClass && last > 0 {
				found = found || s.wrongCase(n.Rune[0]) && s.wrongCase(n.Rune[last])
			}
		})
	}
	if !found {
		return ""
	}
	return "its letters are all in " + s.letters + " case" + c.suggest(s.fold(c.Literal)[0])
}

// fixedValues holds every value of the parts that have only a few.
var fixedValues = map[Part][]string{
	scheme: {"http", "https"}, httpVersion: {"1.0", "1.1", "2", "3"}, tlsVersion: {"1.2", "1.3", ""},
}

func (c Comparison) unknownValue(values []string) string {
	if c.subject.trimmed != (ends{}) && c.form != literalForm {
		return c.otherCase()
	}
	values, c.at = c.subject.fold(values...), c.subject.narrow(c.at)
	matches := c.valueMatcher()
	for i, value := range values {
		if matches(value) && (value != "" || c.form != containerForm) {
			return ""
		}
		values[i] = quoted(value)
	}
	last := len(values) - 1
	return "its only values are " + strings.Join(values[:last], ", ") + " and " + values[last]
}

// unusualMethod ignores the classes of a pattern, because [a-z] is a way to find unusual methods.
func (c Comparison) unusualMethod() string {
	if c.form == literalForm && c.Literal != "" && (!httpguts.ValidHeaderFieldName(c.Literal) || strings.ContainsAny(c.Literal, "|*")) {
		return `a method is one word; to test several, write http.method in ["GET", "HEAD"]`
	}
	if c.subject.letters == "" && c.hasText(func(text string) bool { return folded(text, 'a', 'z') != text }) {
		return "clients send methods in upper case" + c.suggest(folded(c.Literal, 'a', 'z'))
	}
	return ""
}

func (c Comparison) malformedAddress() string {
	const advice = "it is one address in canonical form; compare ip.src with ip() or cidr() instead"
	if c.form != literalForm {
		return ""
	}
	if c.subject.narrow(c.at) == whole {
		if a, err := parseAddr(c.Literal); err != nil || c.subject.fold(a.String())[0] != c.Literal {
			return advice
		}
	} else if strings.Trim(c.Literal, c.subject.fold("0123456789abcdef.:")[0]) != "" {
		return advice
	}
	return ""
}

func (c Comparison) escapedParameter() string {
	texts := []string{c.Literal}
	if re := c.pattern(); re != nil {
		texts = patternExamples(re.Simplify())
	}
	if len(texts) == 0 || slices.ContainsFunc(texts, func(text string) bool {
		decoded := requesttarget.Decode(text)
		return decoded == text || !utf8.ValidString(decoded)
	}) {
		return ""
	}
	return "the names and values of parameters are decoded" + c.suggest(c.subject.fold(requesttarget.DecodeQuery(c.Literal))[0])
}

// A "*" looks like a wildcard at the edge of a segment or before an extension. A fragment must also
// look like a path, because "/*" and "union/**/select" are tests for SQL comments.
var (
	wildcardInPath     = regexp.MustCompile(`/\*|\*([/.]|$)`)
	wildcardInFragment = regexp.MustCompile(`^\*[/.]\w|^/.*\w.*\*$|^/(.*/)?\*[/.]\w`)
)

func (c Comparison) wildcard() string {
	path, _, _ := strings.Cut(c.Literal, "?")
	if c.form == literalForm && (c.at.start && wildcardInPath.MatchString(path) || wildcardInFragment.MatchString(path)) {
		return `"*" is a wildcard only in glob, as in glob(http.path, "/img/*"); there, "\\*" matches an asterisk`
	}
	return ""
}

// dotSegment finds a fragment such as "../". It matches "/a../b", but not a traversal.
func (c Comparison) dotSegment(part Part) string {
	if part == URI && (!c.at.start || c.form != literalForm) {
		return "" // the query may contain it
	}
	if c.hasText(func(text string) bool {
		if text, _, _ = strings.Cut(text, "?"); c.form == globForm {
			text = strings.Trim(text, "*")
		}
		named := strings.Contains(text, "../") || c.form == literalForm && text != ".." && strings.Contains(text, "..")
		return named && requesttarget.HasDotSegment("/"+requesttarget.SpellPath(text))
	}) {
		return dotSegments
	}
	return ""
}

// These find a "?" that introduces a parameter. Alone, it is a test for a second "?" in the target.
var (
	markInLiteral = regexp.MustCompile(`^\?\w`)
	markInPattern = regexp.MustCompile(`^\^?(\\\?|\[\\?\?&?\]|\[&\\?\?\])[\w(]`)
)

func (c Comparison) startsWithQuestionMark() bool {
	return c.form == literalForm && markInLiteral.MatchString(c.Literal) || c.form == patternForm && markInPattern.MatchString(c.Literal)
}

package expr

import (
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
)

// spellPattern is like spell for a regular expression. text is the pattern for the decoded subject,
// if the pattern names a character that the normal form escapes.
func (s subject) spellPattern(pattern string) (normal, text, never string) {
	normal = pattern
	if s.isURL() {
		normal = replaceEscapes(pattern, func(run string, inWord bool) string {
			if hasEscape(run, requesttarget.Unreserved) && !inWord {
				never = decodedEscapes
				return run
			}
			spelled := s.fold(requesttarget.SpellPath(run))[0]
			if strings.Contains(pattern, "(?i") && strings.EqualFold(spelled, run) {
				return run
			}
			return regexp.QuoteMeta(spelled)
		})
	}
	normal = s.foldLiterals(normal)
	re, err := syntax.Parse(normal, syntax.Perl)
	if err != nil || s.part == rawTarget {
		return pattern, "", ""
	}
	if s.isURL() && s.namesEscaped(re) {
		text = s.decodedPattern(pattern)
	}
	if never == "" && s.hasDeadPart(re, text != "") {
		never = patternLimits[s.part]
	}
	return normal, text, never
}

var patternLimits = map[Part]string{
	Path:       `a path starts with "/", has no query, and has escapes in upper case`,
	URI:        `a URI starts with "/" and has escapes in upper case`,
	Query:      "a query has escapes in upper case",
	Host:       "the host is in lower case and ASCII, without scheme or port",
	HeaderName: "header names are in lower case, without separators",
}

var queryStart = regexp.MustCompile(`\\\?|=`)

// decodedPattern converts a pattern for use on the decoded subject.
func (s subject) decodedPattern(pattern string) string {
	convert := func(part string, decode func(string) string) string {
		return replaceEscapes(part, func(run string, inWord bool) string {
			decoded := decode(run)
			if !utf8.ValidString(decoded) || !inWord && decoded[0] < utf8.RuneSelf && decoded != " " {
				return run
			}
			return regexp.QuoteMeta(decoded)
		})
	}
	query := len(pattern) // where the pattern starts to describe the query
	if at := queryStart.FindStringIndex(pattern); s.part == Query {
		query = 0
	} else if s.part == URI && at != nil {
		query = at[0]
	}
	text := convert(pattern[:query], requesttarget.DecodePath) + convert(pattern[query:], requesttarget.Decode)
	re, err := syntax.Parse("(?s)"+s.foldLiterals(text), syntax.Perl)
	if err != nil {
		return pattern
	}
	if s.part != Path {
		plusOrSpace(re)
	}
	return compilable(re, pattern)
}

// plusOrSpace lets each literal "+" in re also match the space that it stands for in a query.
func plusOrSpace(re *syntax.Regexp) {
	eachNode(re, func(n *syntax.Regexp) {
		if n.Op != syntax.OpLiteral || !slices.Contains(n.Rune, '+') {
			return
		}
		for _, r := range n.Rune {
			one := &syntax.Regexp{Op: syntax.OpLiteral, Flags: n.Flags, Rune: []rune{r}}
			if r == '+' {
				one = &syntax.Regexp{Op: syntax.OpCharClass, Rune: []rune("  ++")}
			}
			n.Sub = append(n.Sub, one)
		}
		n.Op, n.Rune = syntax.OpConcat, nil
	})
}

// compilable returns the text of re, or fallback if that is too large to compile.
func compilable(re *syntax.Regexp, fallback string) string {
	text := re.String()
	if _, err := syntax.Parse(text, syntax.Perl); err != nil {
		return fallback
	}
	return text
}

func eachNode(re *syntax.Regexp, visit func(*syntax.Regexp)) {
	visit(re)
	for _, sub := range re.Sub {
		eachNode(sub, visit)
	}
}

// patternTokens matches a class, a run of percent escapes (group 1), a backslash escape, a group's
// opening or any other character.
var patternTokens = regexp.MustCompile(`(?s)\\Q.*?(?:\\E|$)|\[\^?\]?(?:\[:\w+:\]|\\.|[^\]])*\]|((?:%[[:xdigit:]]{2})+)|\\.|\(\?[\w-]*:?|.`)

// replaceEscapes replaces each run of percent escapes in a pattern. inWord reports that the run
// adjoins a letter or digit and has no quantifier.
func replaceEscapes(pattern string, replace func(run string, inWord bool) string) string {
	if !strings.Contains(pattern, "%") {
		return pattern
	}
	var b strings.Builder
	afterLetter := false
	for _, at := range patternTokens.FindAllStringSubmatchIndex(pattern, -1) {
		token, next := pattern[at[0]:at[1]], (pattern[at[1]:] + " ")[0]
		if at[2] >= 0 {
			b.WriteString(replace(token, (afterLetter || alphanumeric(next)) && strings.IndexByte("?*+{", next) < 0))
		} else {
			b.WriteString(token)
		}
		afterLetter = alphanumeric(token[0])
	}
	return b.String()
}

// foldLiterals makes the literals of a pattern ignore case if they have letters in a case that the
// subject lacks. It leaves classes alone, because [A-Z] must not start to match every letter.
func (s subject) foldLiterals(pattern string) string {
	re, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return pattern
	}
	changed := false
	eachNode(re, func(n *syntax.Regexp) {
		if n.Op == syntax.OpLiteral && n.Flags&syntax.FoldCase == 0 && slices.ContainsFunc(n.Rune, s.wrongCase) {
			n.Flags, changed = n.Flags|syntax.FoldCase, true
		}
	})
	if !changed {
		return pattern
	}
	return compilable(re, pattern)
}

func (s subject) wrongCase(r rune) bool {
	if s.letters == "upper" {
		return 'a' <= r && r <= 'z'
	}
	return (s.letters == "lower" || s.part == Host || s.part == HeaderName) && 'A' <= r && r <= 'Z'
}

// occurs reports whether the subject's normal form can contain r.
func (s subject) occurs(r rune) bool {
	if r >= utf8.RuneSelf || s.wrongCase(r) {
		return false
	}
	switch c := string(r); s.part {
	case Host:
		return hostRune(unicode.ToLower(r))
	case HeaderName:
		_, never := s.spell(c, ends{})
		return never == ""
	case Path:
		return r == '%' || requesttarget.SpellPath(c) == c
	case URI:
		return r == '%' || r == ';' || requesttarget.SpellQuery(c) == c
	default:
		return r == '%' || requesttarget.SpellQuery(c) == c
	}
}

// namesEscaped reports whether re asks for a character that the normal form escapes. A class that
// also admits "%", or that is negated, is taken to be written for the normal form.
func (s subject) namesEscaped(re *syntax.Regexp) (found bool) {
	s.letters = ""
	escaped := func(r rune) bool { return !s.occurs(r) && r != '?' && (r != '#' || s.part == Query) }
	eachNode(re, func(n *syntax.Regexp) {
		switch n.Op {
		case syntax.OpLiteral:
			found = found || slices.ContainsFunc(n.Rune, escaped)
		case syntax.OpCharClass:
			var some, others, percent bool
			for i := 0; i < len(n.Rune); i += 2 {
				if r := n.Rune[i]; r == n.Rune[i+1] && (r == '\u017f' || r == '\u212a') {
					continue // (?i) adds these for "s" and "k"
				}
				for r := min(n.Rune[i], utf8.RuneSelf); r <= min(n.Rune[i+1], utf8.RuneSelf); r++ {
					some, others, percent = some || escaped(r), others || !escaped(r), percent || r == '%'
				}
			}
			found = found || some && (!others || !percent && n.Rune[len(n.Rune)-1] != unicode.MaxRune)
		}
	})
	return found
}

// position is a state of an automaton that accepts a superset of the subject's values.
type position uint8

const (
	atStart position = iota
	inText
	afterPercent
	inEscape
	atEnd
	positions
)

// step returns the position after r, and whether r can occur at p.
func (s subject) step(p position, r rune, decoded bool) (position, bool) {
	switch {
	case p == atEnd:
		return p, false
	case p == atStart && (s.part == Path || s.part == URI) && !s.trimmed.start && !s.afterHost:
		return inText, r == '/'
	case decoded:
		return inText, true
	case p == afterPercent:
		return inEscape, strings.ContainsRune(s.fold(upperHex)[0], r)
	case p == inEscape:
		return inText, strings.ContainsRune(s.fold(upperHex)[0], r)
	case r == '%' && s.isURL():
		return afterPercent, true
	}
	return inText, s.occurs(r)
}

// maxExplored limits the size of the programs that hasDeadPart explores.
const maxExplored = 4096

// hasDeadPart reports whether re asks for a character at a place where the subject cannot have it.
// It explores the pattern's program together with the subject's automaton.
func (s subject) hasDeadPart(re *syntax.Regexp, decoded bool) bool {
	program, err := syntax.Compile(re.Simplify())
	if err != nil || len(program.Inst) > maxExplored {
		return false
	}
	seen, used := make([][positions]bool, len(program.Inst)), make([]bool, len(program.Inst))
	var visit func(pc uint32, p position)
	visit = func(pc uint32, p position) {
		if seen[pc][p] {
			return
		}
		seen[pc][p] = true
		switch inst := &program.Inst[pc]; inst.Op {
		case syntax.InstFail:
		case syntax.InstMatch:
			used[pc] = true
		case syntax.InstAlt, syntax.InstAltMatch:
			visit(inst.Out, p)
			visit(inst.Arg, p)
		case syntax.InstEmptyWidth:
			switch op := syntax.EmptyOp(inst.Arg); {
			case op == syntax.EmptyBeginText && p != atStart:
			case op != syntax.EmptyEndText:
				visit(inst.Out, p)
			case p != afterPercent && p != inEscape:
				visit(inst.Out, atEnd)
			}
		case syntax.InstCapture, syntax.InstNop:
			visit(inst.Out, p)
		default:
			for r := range rune(utf8.RuneSelf + 1) {
				// The last value stands for all that are not ASCII.
				if !inst.MatchRune(r) && (r < utf8.RuneSelf || len(inst.Rune) == 0 || slices.Max(inst.Rune) < r) {
					continue
				}
				if next, ok := s.step(p, r, decoded); ok {
					used[pc] = true
					visit(inst.Out, next)
				}
			}
		}
	}
	for p := range atEnd {
		if p <= inText || s.isURL() {
			visit(uint32(program.Start), p)
		}
	}
	for pc, inst := range program.Inst {
		if !used[pc] && (inst.Op == syntax.InstMatch || len(inst.Rune) > 0) {
			return true
		}
	}
	return false
}

// maxExamples limits the examples of one pattern, and maxExample the length of each.
const maxExamples, maxExample = 8, 1 << 10

// patternExamples returns some short strings that re is likely to match.
func patternExamples(re *syntax.Regexp) (all []string) {
	switch re.Op {
	case syntax.OpLiteral:
		if re.Flags&syntax.FoldCase != 0 {
			return []string{strings.ToLower(string(re.Rune))}
		}
		return []string{string(re.Rune)}
	case syntax.OpCharClass:
		if class := (syntax.Inst{Rune: re.Rune}); len(re.Rune) > 0 && !class.MatchRune('x') {
			return []string{string(re.Rune[0])}
		}
		return []string{"x"}
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return []string{"x"}
	case syntax.OpCapture, syntax.OpPlus:
		return patternExamples(re.Sub[0])
	case syntax.OpAlternate:
		for _, sub := range re.Sub {
			all = append(all, patternExamples(sub)...)
		}
		return all[:min(len(all), maxExamples)]
	case syntax.OpConcat:
		all = []string{""}
		for _, sub := range re.Sub {
			var longer []string
			for _, tail := range patternExamples(sub) {
				for _, head := range all {
					if len(longer) < maxExamples && len(head)+len(tail) <= maxExample {
						longer = append(longer, head+tail)
					}
				}
			}
			all = longer
		}
		return all
	}
	return []string{""}
}

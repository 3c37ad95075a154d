package strictyaml

import (
	"bytes"
	"fmt"
	"regexp"
	"unicode"
	"unicode/utf8"

	"github.com/guardyn-edge/guardyn/internal/text/textfile"
)

const (
	quoteAdvice  = "; if the value is text, put all of it in single quotes"
	aliasMessage = `"*" starts an alias, which needs an earlier anchor (&NAME)` + quoteAdvice
	alignMessage = "this line does not fit the lines above; align it with its siblings, write fields as NAME: VALUE " +
		"and items as - ITEM, and close any open quote or bracket"
	noBreakMessage = "this line has a no-break space; replace it with an ordinary space"
	// tokenStart matches the text before a key or value.
	tokenStart = `(^\s*|[:-]\s+|[,\[{]\s*)`
)

// causes explain a line that the parser rejected. The first match applies.
var causes = []struct {
	line    *regexp.Regexp
	message string
}{
	{regexp.MustCompile(`^[ -]*\t`), "YAML does not allow a tab in indentation; use spaces"},
	{regexp.MustCompile(`^ *\x{a0}|:\x{a0}`), noBreakMessage},
	{regexp.MustCompile(`^(<{7}|={7}|>{7})`), "this is a merge conflict marker; resolve the conflict"},
	{regexp.MustCompile("^ *```"), "this line starts or ends a Markdown code block; remove the lines that start with ```"},
	{regexp.MustCompile(`^%`), "unsupported directive; remove it, or write %YAML 1.2 followed by a line with ---"},
	{regexp.MustCompile(`(^|[{,])\s*[@*]\S*:(\s|$)`), `a key that starts with @ or * needs quotes, as in "@": or "*.dev":`},
	{
		regexp.MustCompile(tokenStart + `"([^"\\]|\\.)*\\([^0abtnvfre "\\N_LPxuU]|[xuU].?[^0-9a-fA-F]|u[dD][89a-fA-F])`),
		"a backslash inside double quotes starts an escape, and this one is invalid; use single quotes",
	},
	{regexp.MustCompile(tokenStart + `\*`), aliasMessage},
	{regexp.MustCompile(tokenStart + "([!@%`]|&\\W|[|>][-+0-9]*\\s*[^-+0-9\\s#])"), "the value starts with a character that YAML reserves" + quoteAdvice},
	{regexp.MustCompile(`^[^"']*` + tokenStart + `("[^"]*|'[^']*)$`), "a quote is not closed; add the closing quote"},
	{regexp.MustCompile(tokenStart + `("([^"\\]|\\.)*"|'[^']*')\s*[^\s:,\]}#']`), "text follows the closing quote" + quoteAdvice},
	{regexp.MustCompile(tokenStart + `(\[[^\]]*|\{[^}]*)$`), "a bracket is not closed; add the closing bracket" + quoteAdvice},
	{regexp.MustCompile(tokenStart + `[\[{]`), "check the indentation, and the commas and brackets on this line" + quoteAdvice},
	{regexp.MustCompile(`: .*:( |$)`), `a second ": " on a line cannot start a field` + quoteAdvice},
	{regexp.MustCompile(`^[\s-]*\w+(:\S|\s*=)`), "a key needs a colon and a space after it; write NAME: VALUE"},
}

// keyWithNoBreakSpace matches a key that the parser takes for text, so that it fails only on a later line.
var keyWithNoBreakSpace = regexp.MustCompile(`^[ -]*[^\s#:]+:\x{a0}`)

// maxLookBack limits the lines above an error that are searched for such a key.
const maxLookBack = 5

// maxExplained limits the bytes of a line that are matched against causes.
const maxExplained = 16 << 10

// characterProblem finds the first character that YAML 1.2 §5.1 does not allow.
func characterProblem(source []byte) *Problem {
	line := 1
	for len(source) > 0 {
		r, size := utf8.DecodeRune(source)
		switch source = source[size:]; {
		case r == '\n':
			line++
		case r == 0:
			return &Problem{line, textfile.ErrNUL.Error()}
		case r == utf8.RuneError && size == 1:
			return &Problem{line, "the text is not valid UTF-8; save the file as UTF-8"}
		case unicode.IsControl(r) && r != '\t' && r != '\u0085', r == 0xFFFE, r == 0xFFFF:
			return &Problem{line, fmt.Sprintf("the control character %U is not allowed; remove it, and check that this is a text file", r)}
		}
	}
	return nil
}

// syntaxProblem locates a parse error. The parser often names the start of the enclosing block, so
// this searches backwards for the fewest lines that still fail in the same way. The last unread
// bytes of source were not reached by the parser.
func syntaxProblem(source []byte, unread int, err error) Problem {
	if p := characterProblem(source); p != nil {
		return *p
	}
	lineAt := func(line int) *cursor {
		c := &cursor{source, 1, 1}
		c.seek(line, 1)
		return c
	}
	fails := func(lines int) bool {
		_, other := parse(bytes.NewReader(source[:len(source)-len(lineAt(lines+1).rest)]))
		return other != nil && other.Error() == err.Error()
	}
	last := lineAt(1)
	for len(last.rest) > unread+1 {
		last.next()
	}
	line := last.line
	for step := 1; step > 0; {
		if step < line && fails(line-step) {
			line, step = line-step, step*2
		} else {
			step /= 2
		}
	}
	for earlier := max(line-maxLookBack, 1); earlier < line; earlier++ {
		if keyWithNoBreakSpace.Match(lineAt(earlier).restOfLine()) {
			return Problem{earlier, noBreakMessage}
		}
	}
	text := lineAt(line).restOfLine()
	for _, cause := range causes {
		if cause.line.Match(text[:min(len(text), maxExplained)]) {
			return Problem{line, cause.message}
		}
	}
	return Problem{line, alignMessage}
}

package strictyaml

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"
)

// Messages never include the value, which may be a password.
const (
	tagMessage     = `YAML tags are not supported, and the leading "!" would be lost; put the whole value in quotes`
	anchorMessage  = `no alias uses this anchor, so the leading "&" and its word would be lost; remove them, or put the whole value in quotes`
	numberMessage  = "ambiguous number: write decimal digits without leading zeros or underscores, or quote it if it is text"
	commentMessage = `" #" starts a comment and cuts this value short; put the value in quotes`
	commaMessage   = "a comma splits this value in two; put the whole value in quotes"
	colonMessage   = `the final ":" makes this value a key; put the whole value in quotes`
	indentMessage  = "this item would be joined to the previous one; align the dashes, or quote the value"
)

// clearInteger matches integers whose base is evident. YAML 1.1 and 1.2 disagree on 010 and 1_0.
var clearInteger = regexp.MustCompile(`^([-+]?(0|[1-9][0-9]*)|0x[0-9a-fA-F]+|0o[0-7]+)$`)

// ambiguities finds valid YAML whose parsed value differs from what the text appears to say.
// The parser keeps no trace of most such syntax, so each node is compared with the source.
func ambiguities(source part, root *yaml.Node) []Problem {
	c := checker{cursor: cursor{source.text, source.line, 1}, aliased: map[*yaml.Node]bool{}, key: source.key}
	visit(root, func(n *yaml.Node) { c.aliased[n.Alias] = true })
	c.walk(root, root, false)
	return slices.Compact(c.problems) // a mapping starts at the same position as its first key
}

type checker struct {
	cursor
	problems []Problem
	aliased  map[*yaml.Node]bool
	key      string // the nearest mapping key before the cursor
}

func (c *checker) report(line int, message string) {
	if len(c.problems) < MaxProblems {
		c.problems = append(c.problems, Problem{line, message})
	}
}

func (c *checker) walk(n, parent *yaml.Node, isKey bool) {
	c.seek(n.Line, n.Column)
	if isKey {
		c.key = n.Value
	}
	if n.Anchor != "" && c.peek() == '&' {
		c.skipAnchor(n.Anchor)
	}
	switch {
	case c.peek() == '!':
		c.report(n.Line, tagMessage)
	case n.Kind == yaml.MappingNode && endsInColons(n):
		c.report(n.Line, colonMessage)
	case isKey || n.Kind != yaml.ScalarNode || n.Style != 0:
	case n.Anchor != "" && !c.aliased[n] && n.Tag != "!!int" && n.Tag != "!!bool":
		c.report(n.Line, anchorMessage)
	case n.Tag == "!!int":
		if !clearInteger.MatchString(n.Value) {
			c.report(n.Line, numberMessage)
		}
	case n.Tag != "!!bool":
		c.plainText(n, parent)
	}
	for i, child := range n.Content {
		c.walk(child, n, n.Kind == yaml.MappingNode && i%2 == 0)
	}
}

// endsInColons reports whether the mapping n was meant as text. YAML reads an unquoted value that
// ends in "::", such as 2001:db8::, as a key with no value.
func endsInColons(n *yaml.Node) bool {
	return len(n.Content) == 2 && n.Content[0].Style == 0 && strings.HasSuffix(n.Content[0].Value, ":") && n.Content[1].Tag == "!!null"
}

// plainText checks that the unquoted scalar at the cursor ends where its author meant it to.
func (c *checker) plainText(n, parent *yaml.Node) {
	end := c.cursor
	for word := range strings.FieldsSeq(n.Value) {
		line := end.line
		for unicode.IsSpace(end.peek()) {
			end.next()
		}
		if word == "-" && end.line > line && parent.Kind == yaml.SequenceNode {
			c.report(end.line, indentMessage)
		}
		for range word {
			end.next()
		}
	}
	for end.peek() == ' ' || end.peek() == '\t' {
		end.next()
	}
	switch end.peek() {
	case ',':
		if openQuote(n.Value) != 0 || strings.Count(n.Value, "(") > strings.Count(n.Value, ")") ||
			parent.Kind == yaml.SequenceNode && continuesText(end.rest[1:], c.key, n) {
			c.report(end.line, commaMessage)
		}
	case '#':
		// "# note" is an ordinary comment, unless it closes a quote. "#12" may belong to the value.
		comment := bytes.TrimLeft(end.restOfLine(), "#")
		attached := len(comment) > 0 && comment[0] != ' ' && comment[0] != '\t' && !isNote(comment, c.key, n)
		if quote := openQuote(n.Value); attached || quote != 0 && bytes.ContainsRune(comment, quote) {
			c.report(end.line, commentMessage)
		}
	}
}

// freeText lists the fields whose values may well contain " #word".
var freeText = []string{"body", "content", "description", "password", "payload", "token", "txt", "value"}

// continuesText reports whether what follows a comma in a list reads as more of the item n, as in
// "rua=mailto:a@example.com,mailto:b@example.com". Lists such as [GET,POST] do not.
func continuesText(after []byte, key string, n *yaml.Node) bool {
	if len(after) == 0 || strings.IndexByte(" \t\r\n]\"'{", after[0]) >= 0 {
		return false
	}
	return slices.Contains(freeText, strings.ToLower(key)) || strings.Contains(n.Value, "=") && strings.Contains(n.Value, " ")
}

// isNote reports whether text that directly follows a "#" reads as a comment, as in "action: block
// #temporary": it starts with a letter, and the value before it is one word or a closed expression.
func isNote(comment []byte, key string, n *yaml.Node) bool {
	if slices.Contains(freeText, strings.ToLower(key)) {
		return false
	}
	complete := n.Value != "" && (!strings.Contains(n.Value, " ") || strings.ContainsAny(n.Value[len(n.Value)-1:], `"')]`))
	return complete && unicode.IsLetter(bytes.Runes(comment)[0])
}

// openQuote returns the quotation mark that text leaves open, or 0. It ignores apostrophes.
func openQuote(text string) rune {
	var open, previous rune
	escaped := false
	for _, r := range text {
		switch {
		case escaped:
			escaped = false
		case r == '\\':
			escaped = true
		case r == open:
			open = 0
		case open == 0 && (r == '"' || r == '\'' && !unicode.IsLetter(previous)):
			open = r
		}
		previous = r
	}
	return open
}

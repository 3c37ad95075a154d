package mailpolicy

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/text/lazyregexp"
)

// These follow the grammar of RFC 7208 §12, in lower case.
const (
	macroLiteral = `[!-$&-~]`
	// The letters c, r and t are allowed only in explanations, and a count must not be zero (§7.2, §7.3).
	macroExpand = `%[%_-]|%\{[slodiphv](?:0*[1-9]\d*)?r?[-.+,/_=]*\}`
	macroString = `(?:` + macroLiteral + `|` + macroExpand + `)*`
	topLabel    = `[a-z\d]*[a-z][a-z\d]*|[a-z\d]+-[a-z\d-]*[a-z\d]`
	domainSpec  = macroString + `(?:\.(?:` + topLabel + `)\.?|` + macroExpand + `)`
	ip4Length   = `(?:/(?:[12]?\d|3[0-2]))?`
	ip6Bits     = `(?:[1-9]?\d|1[01]\d|12[0-8])`
	dualLength  = ip4Length + `(?://` + ip6Bits + `)?`
)

// termSyntax describes what follows the name of a term. The first group of pattern is its target.
type termSyntax struct {
	pattern func() *regexp.Regexp
	example string
}

func syntax(pattern, example string) termSyntax {
	return termSyntax{lazyregexp.New(`^` + pattern + `$`), example}
}

var (
	mechanisms = map[string]termSyntax{
		"all":     syntax(`()`, "-all"),
		"include": syntax(`:(`+domainSpec+`)`, "include:_spf.example.net"),
		"exists":  syntax(`:(`+domainSpec+`)`, "exists:%{i}.example.net"),
		"a":       syntax(`(?::(`+domainSpec+`))?`+dualLength, "a:mail.example.net/24"),
		"mx":      syntax(`(?::(`+domainSpec+`))?`+dualLength, "mx:example.net/24"),
		"ptr":     syntax(`(?::(`+domainSpec+`))?`, "ptr:example.net"),
		"ip4":     syntax(`:([\d.]+)`+ip4Length, "ip4:192.0.2.0/24"),
		"ip6":     syntax(`:([\da-f.]*:[\da-f:.]+)(?:/`+ip6Bits+`)?`, "ip6:2001:db8::/32"),
	}
	modifiers = map[string]termSyntax{
		"redirect": syntax(`=(`+domainSpec+`)`, "redirect=_spf.example.net"),
		"exp":      syntax(`=(`+domainSpec+`)`, "exp=why.example.net"),
	}
	unknownModifier = syntax(`=(`+macroString+`)`, "name=value")

	// termStart matches the qualifier and the name of a term.
	termStart = regexp.MustCompile(`^([-+?~]?)([a-z][a-z\d_.-]*)`)
)

// spfTerm is a mechanism or modifier. Both fields are empty for an unknown modifier.
type spfTerm struct{ name, target string }

func (t spfTerm) needsLookup() bool {
	return slices.Contains([]string{"include", "a", "mx", "ptr", "exists", "redirect"}, t.name)
}

// parseSPF parses a record that starts with v=spf1. A mistake makes the whole record invalid, even if
// it comes after "all" (RFC 7208 §4.6).
func parseSPF(text string) (terms []spfTerm, _ *Fault) {
	words := strings.FieldsFunc(text, func(r rune) bool { return r == ' ' })
	seen := map[string]bool{}
	for _, word := range words[1:] {
		t, fault := parseTerm(word)
		if fault != nil {
			return nil, fault
		}
		if _, isModifier := modifiers[t.name]; isModifier && seen[t.name] {
			return nil, unusable(t.name+"= appears twice (RFC 7208 §6)", "keep only one")
		}
		seen[t.name] = true
		terms = append(terms, t)
	}
	return terms, nil
}

func parseTerm(word string) (spfTerm, *Fault) {
	invalid := func(fix string) (spfTerm, *Fault) {
		return spfTerm{}, unusable(quote(word)+" is not a valid term (RFC 7208 §4.6)", fix)
	}
	if strings.ContainsFunc(word, func(r rune) bool { return r < '!' || r > '~' }) {
		return invalid("use only ASCII, with spaces between the terms")
	}
	const knownTerms = "use include:, ip4:, ip6:, a, mx, exists:, redirect= or all, with a space before each and none within"
	lower := strings.ToLower(word)
	start := termStart.FindStringSubmatch(lower)
	if start == nil {
		return invalid(knownTerms)
	}
	qualifier, name, rest := start[1], start[2], lower[len(start[0]):]

	want, known := mechanisms[name]
	if isModifier := qualifier == "" && strings.HasPrefix(rest, "="); isModifier {
		want, known = modifiers[name]
		if !known { // receivers ignore it
			name, want, known = "", unknownModifier, true
		}
	}
	if !known {
		return invalid(knownTerms)
	}
	match := want.pattern().FindStringSubmatch(rest)
	needsAddress := name == "ip4" || name == "ip6"
	if match == nil || (needsAddress && !isAddress(match[1])) {
		return invalid("write it like " + want.example)
	}
	if name == "" {
		return spfTerm{}, nil
	}
	return spfTerm{name, match[1]}, nil
}

func isAddress(s string) bool {
	_, err := netip.ParseAddr(s)
	return err == nil
}

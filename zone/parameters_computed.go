package zone

import (
	"iter"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/syntax/expr"
)

// maxRuleNames limits the entries of allowed_hosts and of copy_headers.
const maxRuleNames = 32

// computedParameter is a parameter that holds the expression for another one.
type computedParameter struct {
	name string
	text *string
}

func (p *Parameters) computed() [4]computedParameter {
	return [...]computedParameter{
		{"location_expression", &p.LocationExpression},
		{"path_expression", &p.PathExpression},
		{"query_expression", &p.QueryExpression},
		{"value_expression", &p.ValueExpression},
	}
}

// Expressions yields the JSON name and text of each CEL string expression that is set.
func (p *Parameters) Expressions() iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		if p.Key != "" && !yield("key", p.Key) {
			return
		}
		for _, c := range p.computed() {
			if *c.text != "" && !yield(c.name, *c.text) {
				return
			}
		}
	}
}

// normalizeComputed formats the expressions and validates allowed_hosts.
func (p *Parameters) normalizeComputed(bad *problems, present []string) {
	if len(p.AllowedHosts) > 0 && p.LocationExpression == "" {
		bad.addf("allowed_hosts requires location_expression")
	}
	for _, c := range p.computed() {
		if *c.text == "" {
			continue
		}
		if literal := strings.TrimSuffix(c.name, "_expression"); slices.Contains(present, literal) {
			bad.addf("%s and %s cannot be combined; remove one", literal, c.name)
		}
		var err error
		*c.text, err = expr.Normalize(*c.text)
		bad.in(c.name, err)
	}
	p.AllowedHosts = normalizeRuleNames(bad, "allowed_hosts", p.AllowedHosts, func(s string) (string, error) {
		n, err := ParseName(s)
		return n.String(), err
	})
}

// normalizeForwardAuth validates the parameters of the forward_auth action.
func (p *Parameters) normalizeForwardAuth(bad *problems) {
	if p.Path != "" {
		bad.in("path", checkTarget(p.Path, true))
	}
	if p.Location != "" {
		bad.in("location", checkLocation(p.Location))
	}
	p.CopyHeaders = normalizeRuleNames(bad, "copy_headers", p.CopyHeaders, func(s string) (string, error) {
		if prefix, ok := strings.CutSuffix(s, "-*"); ok {
			name, err := parseFieldName(prefix+"-x", false)
			return strings.TrimSuffix(name, "x") + "*", err
		}
		return parseFieldName(s, false)
	})
	if slices.Contains(p.CopyHeaders, "cookie") {
		bad.addf("copy_headers cannot include cookie; the origin receives the client's cookies")
	}
}

// normalizeRuleNames parses, sorts and deduplicates the entries of a list parameter.
func normalizeRuleNames(bad *problems, what string, names []string, parse func(string) (string, error)) []string {
	if len(names) > maxRuleNames {
		bad.addf("%s has %d entries, but the limit is %d", what, len(names), maxRuleNames)
		return nil
	}
	var out []string
	for _, s := range names {
		name, err := parse(s)
		bad.in(what, err)
		out = append(out, name)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

package expr

import (
	"slices"
	"strings"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
)

// Literals returns the string literals in the expression, and the fixed start of each replacement.
func (c *Checked) Literals() []string {
	var all []string
	ast.PreOrderVisit(c.ast.NativeRep().Expr(), ast.NewExprVisitor(func(e ast.Expr) {
		if s, ok := e.AsLiteral().(types.String); ok {
			all = append(all, string(s))
		}
		if call := e.AsCall(); call.FunctionName() == replaceFunction {
			replacement, _ := literal(call.Args()[2])
			start, _, _ := strings.Cut(replacement, "$")
			all = append(all, start)
		}
	}))
	return all
}

// Headers returns the sorted names of the request headers that the expression reads. A name that is
// not a literal is reported as "*".
func (c *Checked) Headers() []string {
	var names []string
	tree := c.ast.NativeRep()
	for _, e := range ast.MatchDescendants(ast.NavigateAST(tree), ast.KindMatcher(ast.IdentKind)) {
		switch strings.TrimPrefix(e.AsIdent(), ".") {
		case "http.cookies":
			names = append(names, "cookie")
		case "http.headers":
			names = append(names, strings.ToLower(selectedKey(e)))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// selectedKey returns the literal key that is looked up in the map m, or "*".
func selectedKey(m ast.NavigableExpr) string {
	parent, ok := m.Parent()
	if !ok {
		return "*"
	}
	if parent.Kind() == ast.SelectKind {
		return parent.AsSelect().FieldName()
	}
	if call := parent.AsCall(); call.FunctionName() == operators.Index || call.FunctionName() == operators.In {
		for _, arg := range call.Args() {
			if s, ok := arg.AsLiteral().(types.String); ok {
				return string(s)
			}
		}
	}
	return "*"
}

// extensions are the functions and fields of http that were added with computed values.
var extensions = []string{"raw_host", "raw_path", "raw_query", "raw_uri", "trim_prefix", "trim_suffix", "url_encode"}

// UsesExtensions reports whether src needs a variable or function that came with computed values.
func UsesExtensions(src string) bool { return usesAny(src, extensions) }

// UsesQueryParams reports whether src reads http.query_params.
func UsesQueryParams(src string) bool { return usesAny(src, []string{"query_params"}) }

// UsesReplace reports whether src calls regex_replace.
func UsesReplace(src string) bool { return usesAny(src, []string{replaceFunction}) }

// UsesStatus reports whether src reads http.status.
func UsesStatus(src string) bool { return usesAny(src, []string{"status"}) }

// UsesSource reports whether src reads a variable that tells where the response comes from.
func UsesSource(src string) bool { return usesAny(src, []string{"cache_status", "from_file"}) }

// ResponseVariable returns a variable in src that describes the response, or "" if there is none.
func ResponseVariable(src string) string {
	for _, field := range []string{"status", "cache_status", "from_file"} {
		if usesAny(src, []string{field}) {
			return "http." + field
		}
	}
	return ""
}

// usesAny reports whether src uses a function or a field of http with one of these names.
func usesAny(src string, names []string) (uses bool) {
	if !slices.ContainsFunc(names, func(name string) bool { return strings.Contains(src, name) }) {
		return false
	}
	env, err := Env()
	if err != nil {
		return true
	}
	a, _, err := parse(env, src)
	if err != nil {
		return true
	}
	ast.PreOrderVisit(a.NativeRep().Expr(), ast.NewExprVisitor(func(e ast.Expr) {
		name := e.AsCall().FunctionName()
		if e.Kind() == ast.SelectKind && strings.TrimPrefix(e.AsSelect().Operand().AsIdent(), ".") == "http" {
			name = e.AsSelect().FieldName()
		}
		uses = uses || slices.Contains(names, strings.TrimPrefix(name, "."))
	}))
	return uses
}

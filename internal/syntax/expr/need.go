package expr

import (
	"slices"
	"strings"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
)

// MaxNeed is the maximum number of values per variable in a Need.
const MaxNeed = 64

// Need is a necessary condition on a request's host, method and path. If a request does not meet
// it, the expression is false (never an error) and evaluation can be skipped.
type Need struct {
	Host, Method, Path Values
}

// Values is a set of acceptable strings. The zero value accepts any string.
type Values struct {
	// Some restricts the set to strings that are in Exact or start with one of Prefixes.
	Some            bool
	Exact, Prefixes []string
}

// Accepts reports whether s is in the set.
func (v Values) Accepts(s string) bool {
	return !v.Some || slices.Contains(v.Exact, s) ||
		slices.ContainsFunc(v.Prefixes, func(prefix string) bool { return strings.HasPrefix(s, prefix) })
}

// Need derives the expression's necessary condition. It recognizes ==, in, starts_with and glob
// applied to http.host, http.method or http.path with literals, combined by && and ||.
func (c *Checked) Need() Need {
	n := need(c.ast.NativeRep(), c.ast.NativeRep().Expr())
	if c.Decoded != nil {
		d := c.Decoded.Need()
		n = Need{or(n.Host, d.Host), or(n.Method, d.Method), or(n.Path, d.Path)}
	}
	for _, v := range []*Values{&n.Host, &n.Method, &n.Path} {
		v.settle()
	}
	return n
}

func need(a *ast.AST, e ast.Expr) Need {
	if e.Kind() != ast.CallKind {
		return Need{}
	}
	call := e.AsCall()
	args := call.Args()
	if call.IsMemberFunction() {
		args = append([]ast.Expr{call.Target()}, args...)
	}
	if len(args) != 2 {
		return Need{}
	}
	switch call.FunctionName() {
	case operators.LogicalAnd:
		x, y := need(a, args[0]), need(a, args[1])
		return Need{and(x.Host, y.Host), and(x.Method, y.Method), and(x.Path, y.Path)}
	case operators.LogicalOr:
		x, y := need(a, args[0]), need(a, args[1])
		return Need{or(x.Host, y.Host), or(x.Method, y.Method), or(x.Path, y.Path)}
	case operators.Equals:
		if s, ok := literal(args[1]); ok {
			return about(a, args[0], Values{Some: true, Exact: []string{s}})
		}
		if s, ok := literal(args[0]); ok {
			return about(a, args[1], Values{Some: true, Exact: []string{s}})
		}
	case operators.In:
		if args[1].Kind() != ast.ListKind {
			return Need{}
		}
		v := Values{Some: true}
		for _, item := range args[1].AsList().Elements() {
			s, ok := literal(item)
			if !ok {
				return Need{}
			}
			v.Exact = append(v.Exact, s)
		}
		return about(a, args[0], v)
	case "startsWith", "starts_with":
		if s, ok := literal(args[1]); ok {
			return about(a, args[0], Values{Some: true, Prefixes: []string{s}})
		}
	case "glob":
		if s, ok := literal(args[1]); ok {
			if at := strings.IndexAny(s, `*?\`); at >= 0 {
				return about(a, args[0], Values{Some: true, Prefixes: []string{s[:at]}})
			}
			return about(a, args[0], Values{Some: true, Exact: []string{s}})
		}
	}
	return Need{}
}

// about returns a Need that restricts the variable e to v.
func about(a *ast.AST, e ast.Expr, v Values) (n Need) {
	if slices.Contains(v.Prefixes, "") {
		return n // an empty prefix matches everything
	}
	switch variable(a, e) {
	case "http.host":
		n.Host = v
	case "http.method":
		n.Method = v
	case "http.path":
		n.Path = v
	}
	return n
}

// variable returns the name of e if it is a variable, and "" otherwise.
func variable(a *ast.AST, e ast.Expr) string {
	if r, ok := a.ReferenceMap()[e.ID()]; ok && r.Name != "" && len(r.OverloadIDs) == 0 {
		return r.Name
	}
	if e.Kind() == ast.IdentKind {
		return e.AsIdent()
	}
	return ""
}

func literal(e ast.Expr) (string, bool) {
	if e.Kind() != ast.LiteralKind {
		return "", false
	}
	s, ok := e.AsLiteral().(types.String)
	return string(s), ok
}

// and returns the more selective of two conditions that must both hold. It prefers fewer prefixes,
// then fewer exact values.
func and(x, y Values) Values {
	switch {
	case !x.Some:
		return y
	case !y.Some:
		return x
	case len(x.Prefixes) != len(y.Prefixes):
		if len(x.Prefixes) < len(y.Prefixes) {
			return x
		}
		return y
	case len(y.Exact) < len(x.Exact):
		return y
	}
	return x
}

func or(x, y Values) Values {
	if !x.Some || !y.Some {
		return Values{}
	}
	return Values{Some: true, Exact: slices.Concat(x.Exact, y.Exact), Prefixes: slices.Concat(x.Prefixes, y.Prefixes)}
}

// settle sorts and deduplicates the values. It drops the restriction if there are more than
// MaxNeed.
func (v *Values) settle() {
	slices.Sort(v.Exact)
	slices.Sort(v.Prefixes)
	v.Exact, v.Prefixes = slices.Compact(v.Exact), slices.Compact(v.Prefixes)
	if len(v.Exact)+len(v.Prefixes) > MaxNeed {
		*v = Values{}
	}
}

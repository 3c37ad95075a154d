package expr

import (
	"slices"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/parser"
)

// An Alternative is one way for a condition to match. With a Value, it is the test that Expression
// equals that constant. Both are in canonical formatting.
type Alternative struct{ Expression, Value string }

// Alternatives returns the operands of a condition's outermost ||, or else the whole condition. A
// list of constants gives one for each item, so `a in [1, 2] || b` has those of `a == 1 || a == 2 || b`.
// The condition matches exactly if one of them does, even if another fails.
func Alternatives(c *Checked) (map[Alternative]bool, error) {
	env, err := Env()
	if err != nil {
		return nil, err
	}
	// The checked tree has respelled comparisons, which cannot be formatted.
	parsed, _, err := parse(env, c.Text)
	if err != nil {
		return nil, err
	}
	tree := parsed.NativeRep()
	format := func(e ast.Expr) (string, error) {
		return parser.Unparse(e, tree.SourceInfo(), parser.WrapOnColumn(1<<30))
	}

	all := map[Alternative]bool{}
	for _, operand := range orOperands(tree.Expr()) {
		subject, values := equalityTest(operand)
		expression, err := format(subject)
		if err != nil {
			return nil, err
		}
		if len(values) == 0 {
			all[Alternative{Expression: expression}] = true
		}
		for _, v := range values {
			value, err := format(v)
			if err != nil {
				return nil, err
			}
			all[Alternative{Expression: expression, Value: value}] = true
		}
	}
	return all, nil
}

func orOperands(e ast.Expr) (all []ast.Expr) {
	if e.AsCall().FunctionName() != operators.LogicalOr {
		return []ast.Expr{e}
	}
	for _, operand := range e.AsCall().Args() {
		all = append(all, orOperands(operand)...)
	}
	return all
}

// equalityTest splits an == or an in that compares with constants. It returns any other e without values.
func equalityTest(e ast.Expr) (subject ast.Expr, values []ast.Expr) {
	call := e.AsCall()
	switch call.FunctionName() {
	case operators.Equals:
		values = call.Args()[1:]
	case operators.In:
		values = call.Args()[1].AsList().Elements()
	}
	// A computed item can fail, and the whole list with it.
	if len(values) == 0 || slices.ContainsFunc(values, isComputed) {
		return e, nil
	}
	return call.Args()[0], values
}

// isComputed reports whether e is neither a literal nor a literal address, which Check has validated.
func isComputed(e ast.Expr) bool {
	if call := e.AsCall(); call.FunctionName() == "ip" {
		e = call.Args()[0]
	}
	return e.Kind() != ast.LiteralKind
}

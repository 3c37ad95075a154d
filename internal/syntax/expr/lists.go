package expr

import (
	"strings"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
)

// Direction says whether the set of requests that match a condition can grow, shrink, or both.
type Direction struct{ Grows, Shrinks bool }

// Reversed returns the direction of the opposite edit.
func (d Direction) Reversed() Direction { return Direction{Grows: d.Shrinks, Shrinks: d.Grows} }

// ListDirections returns what a further item in each list does to a condition. In
// `in_list(ip.src, "banned") || !in_list(ip.src, "office")`, banned grows it and office shrinks it.
func ListDirections(c *Checked) map[string]Direction {
	lists := map[string]Direction{}
	addListDirections(lists, c.ast.NativeRep().Expr(), Direction{Grows: true})
	return lists
}

// addListDirections adds the lists in e. effect is what happens to the whole condition if e matches more.
func addListDirections(lists map[string]Direction, e ast.Expr, effect Direction) {
	switch call := e.AsCall(); call.FunctionName() {
	case operators.LogicalAnd, operators.LogicalOr:
		for _, operand := range call.Args() {
			addListDirections(lists, operand, effect)
		}
		return
	case operators.LogicalNot:
		addListDirections(lists, call.Args()[0], effect.Reversed())
		return
	}
	ast.PreOrderVisit(e, ast.NewExprVisitor(func(part ast.Expr) {
		call := part.AsCall()
		if call.FunctionName() != inListFunction {
			return
		}
		// Any other use of the result, such as a comparison with false, can invert it.
		isNested := part.ID() != e.ID()
		key := text(call.Args()[2].AsLiteral()) // see Comparison.ListKey
		name, _, _ := strings.Cut(key, listKeySeparator)
		d := lists[name]
		d.Grows = d.Grows || effect.Grows || isNested
		d.Shrinks = d.Shrinks || effect.Shrinks || isNested
		lists[name] = d
	}))
}

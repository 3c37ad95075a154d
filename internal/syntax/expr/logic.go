package expr

import (
	"cmp"
	"slices"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/parser"
)

// Logic is the boolean structure of a condition, with every negation moved to a single test. A list of
// constants has one test for each item, so `!(a in [1, 2])` has the structure of `a != 1 && a != 2`.
type Logic struct {
	operator string // && or ||, or empty for a test
	operands []*Logic
	test     test
}

// A test is an expression in canonical formatting. With a value, it is the comparison with that constant.
type test struct {
	expression, value string
	isNegated         bool
}

// LogicOf returns the structure of a condition.
func LogicOf(c *Checked) (*Logic, error) {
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
	r := logicReader{source: tree.SourceInfo()}
	logic := r.read(tree.Expr(), false)
	if r.err != nil {
		return nil, r.err
	}
	return logic, nil
}

// Implies reports whether other provably matches every request that l matches. That also holds if a test
// fails to evaluate, because CEL's && and || ignore a failure that cannot affect their result.
func (l *Logic) Implies(other *Logic) bool { return implications{}.hold(l, other) }

// implications caches the results for pairs of operators. Deep nesting would otherwise take exponential time.
type implications map[[2]*Logic]bool

func (known implications) hold(a, b *Logic) bool {
	if a.operator == "" || b.operator == "" {
		return known.prove(a, b)
	}
	holds, found := known[[2]*Logic{a, b}]
	if !found {
		holds = known.prove(a, b)
		known[[2]*Logic{a, b}] = holds
	}
	return holds
}

func (known implications) prove(a, b *Logic) bool {
	impliesB := func(operand *Logic) bool { return known.hold(operand, b) }
	followsFromA := func(operand *Logic) bool { return known.hold(a, operand) }
	switch {
	case a.operator == operators.LogicalOr:
		return holdsForAll(a.operands, impliesB)
	case b.operator == operators.LogicalAnd:
		return holdsForAll(b.operands, followsFromA)
	case a.operator == "" && b.operator == "":
		return a.test == b.test
	}
	// Here a is a test or an &&, and b a test or an ||.
	return slices.ContainsFunc(a.operands, impliesB) || slices.ContainsFunc(b.operands, followsFromA)
}

func holdsForAll(operands []*Logic, holds func(*Logic) bool) bool {
	return !slices.ContainsFunc(operands, func(l *Logic) bool { return !holds(l) })
}

type logicReader struct {
	source *ast.SourceInfo
	err    error // the first one
}

func (r *logicReader) read(e ast.Expr, isNegated bool) *Logic {
	call := e.AsCall()
	switch call.FunctionName() {
	case operators.LogicalNot:
		return r.read(call.Args()[0], !isNegated)
	case operators.LogicalAnd, operators.LogicalOr:
		l := newOperator(call.FunctionName() == operators.LogicalOr, isNegated)
		for _, operand := range call.Args() {
			l.operands = append(l.operands, r.read(operand, isNegated))
		}
		return l
	case operators.Equals:
		return r.readComparison(e, call.Args()[1:], isNegated, isNegated)
	case operators.NotEquals:
		return r.readComparison(e, call.Args()[1:], isNegated, !isNegated)
	case operators.In:
		return r.readComparison(e, call.Args()[1].AsList().Elements(), isNegated, isNegated)
	}
	return &Logic{test: test{expression: r.format(e), isNegated: isNegated}}
}

// readComparison reads a comparison of e's first operand with values. wantsNone means that, after any
// negation, it matches if none of them is equal.
func (r *logicReader) readComparison(e ast.Expr, values []ast.Expr, isNegated, wantsNone bool) *Logic {
	// A computed item can fail, and the whole list with it.
	if len(values) == 0 || slices.ContainsFunc(values, isComputed) {
		return &Logic{test: test{expression: r.format(e), isNegated: isNegated}}
	}
	subject := r.format(e.AsCall().Args()[0])
	l := newOperator(true, wantsNone)
	for _, v := range values {
		l.operands = append(l.operands, &Logic{test: test{expression: subject, value: r.format(v), isNegated: wantsNone}})
	}
	return l
}

// newOperator returns an || or an && without operands. A negation swaps the two (De Morgan's laws).
func newOperator(isOr, isNegated bool) *Logic {
	if isOr != isNegated {
		return &Logic{operator: operators.LogicalOr}
	}
	return &Logic{operator: operators.LogicalAnd}
}

func (r *logicReader) format(e ast.Expr) string {
	text, err := parser.Unparse(e, r.source, parser.WrapOnColumn(1<<30))
	r.err = cmp.Or(r.err, err)
	return text
}

// isComputed reports whether e is neither a literal nor a literal address, which Check has validated.
func isComputed(e ast.Expr) bool {
	if call := e.AsCall(); call.FunctionName() == "ip" {
		e = call.Args()[0]
	}
	return e.Kind() != ast.LiteralKind
}

package rules

import "github.com/guardyn-edge/guardyn/internal/syntax/expr"

// Why evaluates expression against r using the set's lists, and reports which parts made it false.
// It returns an error if compilation or evaluation fails, in which case a rule would not match.
func (s *Set) Why(r *Request, expression string) (matches bool, why []string, err error) {
	c, err := expr.Check(expression, expr.Bool)
	if err != nil {
		return false, nil, err
	}
	of := &lists{}
	if s != nil {
		of = &s.lists
	}
	r.lists(of)
	return c.Explain(r)
}

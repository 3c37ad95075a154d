// Package rules evaluates a zone's rulesets against requests. Expressions are precompiled, list
// lookups take time independent of list size, and evaluation performs no I/O.
//
// Package internal/syntax/expr defines the expression language. A rule that fails to evaluate does not
// match, and the error is counted in [Request].Errors.
package rules

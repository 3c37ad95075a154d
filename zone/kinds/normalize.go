package kinds

import (
	"errors"
	"fmt"

	"github.com/guardyn-edge/guardyn/zone"
)

func ignoreName[T any](f func(T) (T, error)) func(string, T) (T, error) {
	return func(_ string, v T) (T, error) { return f(v) }
}

// RuleError is a validation error in one rule of a ruleset.
type RuleError struct {
	Index int // starts at 0
	Err   error
}

func (e *RuleError) Error() string { return fmt.Sprintf("rule %d: %v", e.Index+1, e.Err) }
func (e *RuleError) Unwrap() error { return e.Err }

func normalizeRules(phase string, rules []zone.Rule) ([]zone.Rule, error) {
	out := make([]zone.Rule, len(rules))
	var bad []error
	for i, r := range rules {
		var err error
		out[i], err = r.Normalize(zone.Phase(phase))
		for _, e := range Unjoin(err) {
			bad = append(bad, &RuleError{i, e})
		}
	}
	return out, errors.Join(bad...)
}

// Unjoin splits a validation error into its individual problems.
func Unjoin(err error) []error {
	if err == nil {
		return nil
	}
	if j, ok := err.(interface{ Unwrap() []error }); ok {
		var all []error
		for _, e := range j.Unwrap() {
			all = append(all, Unjoin(e)...)
		}
		return all
	}
	return []error{err}
}

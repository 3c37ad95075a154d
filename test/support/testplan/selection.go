package testplan

import (
	"regexp"
	"slices"
)

// A Selection picks tests to run in one mode. It ignores those that the mode cannot run.
type Selection struct {
	mode     *Mode
	picks    filter
	subtests string
}

func (m *Mode) of(picks filter) Selection { return Selection{mode: m, picks: picks} }

// A Run is one test in one mode.
type Run struct {
	Test
	Mode     *Mode
	Subtests string // a regular expression, or empty for all
}

// String identifies the run.
func (r Run) String() string { return r.Mode.Name + " " + r.Dir + " " + r.pattern() }

func (r Run) pattern() string {
	if r.Subtests == "" {
		return "^" + r.Name + "$"
	}
	return "^" + r.Name + "$/^(" + r.Subtests + ")$"
}

// Select returns the runs that the selections ask for, each once.
func Select(tests []Test, selections []Selection) (runs []Run) {
	seen := map[string]bool{}
	for _, s := range selections {
		for _, t := range tests {
			run := Run{t, s.mode, s.subtests}
			if s.picks(t) && s.mode.canRun(t) && !seen[run.String()] {
				seen[run.String()] = true
				runs = append(runs, run)
			}
		}
	}
	return runs
}

// A filter is a set of tests.
type filter func(Test) bool

var everything filter = func(Test) bool { return true }

// in has the tests of the packages whose directories match a regular expression.
func in(dirs string) filter {
	pattern := regexp.MustCompile("^(" + dirs + ")$")
	return func(t Test) bool { return pattern.MatchString(t.Dir) }
}

// under is like in, but includes subdirectories.
func under(dirs string) filter { return in("(" + dirs + ")(/.*)?") }

func named(expression string) filter {
	pattern := regexp.MustCompile(expression)
	return func(t Test) bool { return pattern.MatchString(t.Name) }
}

func anyOf(filters ...filter) filter {
	return func(t Test) bool {
		return slices.ContainsFunc(filters, func(f filter) bool { return f(t) })
	}
}

func (f filter) and(other filter) filter {
	return func(t Test) bool { return f(t) && other(t) }
}

func (f filter) except(others ...filter) filter {
	excluded := anyOf(others...)
	return func(t Test) bool { return f(t) && !excluded(t) }
}

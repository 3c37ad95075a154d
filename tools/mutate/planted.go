//go:build ignore

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// bugs are plausible mistakes that the simulator must find. Each replaces one piece of a file. In
// the replacement, BUG is true while the bug is planted.
var bugs = []struct{ name, file, old, new string }{
	{
		"a restarted member resumes its trial", "member.go",
		`m.Trial.TakenBack == "" {`, `m.Trial.TakenBack == "" && !BUG {`,
	},
	{
		"a member votes before it runs the committed change", "step.go",
		`s.Local.Running != c {`, `s.Local.Running != c && !BUG {`,
	},
	{
		"a roster change aborts a trial", "transition_propose.go",
		`case open.OnTrial():`, `case open.OnTrial() && !BUG:`,
	},
	{
		"Join accepts an old incarnation", "transition_vote.go",
		`reg.Incarnation != incarnation {`, `reg.Incarnation != incarnation && !BUG {`,
	},
	{
		"the deadman timer fires before the confirm deadline", "note.go",
		`if s.Local.Revert > 0 {`, `if BUG { due = max(due-v.Rollout.Grace-time.Second, 1) }; if s.Local.Revert > 0 {`,
	},
	{
		"a trial does not raise Highest", "step.go",
		`m.Highest = ro.Generation`, `if !BUG { m.Highest = ro.Generation }`,
	},
	{
		"WithStages ignores a failed read", "stages.go",
		"v.Head)\n\tif err != nil {", "v.Head)\n\tif err != nil && !BUG {",
	},
	{
		"a review's error does not hold the rollout", "run_coordinator.go",
		`return review.Amend(`, `if err != nil && BUG { review = Review{} }; return review.Amend(`,
	},
	{
		"a pending health check survives a swap", "run_member.go",
		`m.prepared, m.judging = nil, nil`, `m.prepared = nil; if !BUG { m.judging = nil }`,
	},
	{
		"the local artefact's digest is not checked", "run_member.go",
		`err = m.check(d, artefact)`, `if !BUG { err = m.check(d, artefact) }`,
	},
}

// finding matches a violation in the simulator's output, or else the name of a failed test.
var finding = regexp.MustCompile(`seed \d+: [^(]+|--- FAIL: \w+`)

// runPlanted plants each bug alone, and fails unless a tier of the simulator finds it.
func runPlanted() error {
	sources := map[string]string{}
	for id, bug := range bugs {
		if sources[bug.file] == "" {
			source, err := os.ReadFile(filepath.Join("barrier", bug.file))
			if err != nil {
				return err
			}
			sources[bug.file] = string(source)
		}
		if n := strings.Count(sources[bug.file], bug.old); n != 1 {
			return fmt.Errorf("cannot plant %q: %s contains %q %d times", bug.name, bug.file, bug.old, n)
		}
		replacement := strings.ReplaceAll(bug.new, "BUG", fmt.Sprintf("mutant(%d)", id))
		sources[bug.file] = strings.Replace(sources[bug.file], bug.old, replacement, 1)
	}
	if err := build(sources, len(bugs)); err != nil {
		return err
	}
	unit, err := listUnitTests()
	if err != nil {
		return err
	}
	// The simulator runs as many schedules as in "make test-all".
	tiers := []struct {
		name  string
		tests []test
	}{{"unit tests", unit}, {"step functions", []test{stepSimulator(2000)}}, {"real drivers", []test{realSimulator(150)}}}
	for i, tier := range tiers {
		if tiers[i].tests, err = measure(tier.tests); err != nil {
			return err
		}
	}
	var missed []error
	for id, bug := range bugs {
		fmt.Println(bug.name)
		simulated := false
		for i, tier := range tiers {
			failure, err := firstFailure(id, tier.tests)
			if err != nil {
				return err
			}
			fmt.Printf("  %-15s %s\n", tier.name, describe(failure))
			if isSimulator := i > 0; isSimulator && failure != "" {
				simulated = true
			}
		}
		if !simulated {
			missed = append(missed, fmt.Errorf("the simulator does not find that %s", bug.name))
		}
	}
	return errors.Join(missed...)
}

func describe(failure string) string {
	findings := finding.FindAllString(failure, 2)
	switch {
	case failure == "":
		return "missed"
	case len(findings) == 2 && strings.HasPrefix(findings[1], "seed"):
		return strings.TrimSpace(findings[1])
	case len(findings) > 0:
		return strings.TrimPrefix(findings[0], "--- FAIL: ")
	}
	return "crashed or hung"
}

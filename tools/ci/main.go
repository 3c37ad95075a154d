// Command ci runs the steps of a landing or a release check, and the tests of make targets. Package
// testplan selects the tests. Call it through .ci/run or make, and see docs/internals/testing.md.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"

	"github.com/guardyn-edge/guardyn/test/support/testplan"
)

const usage = `Usage: [BASE=COMMIT | CHANGED='PATH...'] .ci/run [FLAG...] [STEP...]

Runs the named steps, or those that the change concerns.

`

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

func run() error {
	list := flag.Bool("list", false, "only print the names of the selected steps")
	listTests := flag.Bool("tests", false, "only print the step, mode, package and name of each selected test")
	release := flag.Bool("release", false, "select every step of the release check")
	suite := flag.String("suite", "", "run the tests of this make `target`")
	flag.Usage = func() {
		fmt.Fprint(os.Stderr, usage)
		flag.PrintDefaults()
	}
	flag.Parse()

	tests, err := testplan.Find(os.DirFS("."))
	if err != nil {
		return err
	}
	if *suite != "" {
		return runSuite(*suite, tests)
	}
	history := newHistory(tests)
	steps, err := history.selectSteps(flag.Args(), *release)
	if err != nil {
		return err
	}
	switch {
	case *list:
		for _, step := range steps {
			fmt.Println(step.Name)
		}
		return nil
	case *listTests:
		for _, step := range steps {
			for _, run := range step.Runs(tests) {
				fmt.Println(step.Name, run)
			}
		}
		return nil
	}
	// A step that ran only some of its tests must not count as passed.
	if os.Getenv("PKG") != "" {
		return errors.New("PKG applies only to make targets such as test-integration; unset it")
	}
	tester, err := newTester(tests)
	if err != nil {
		return err
	}
	if err := command("make", "-s", "dependencies").Run(); err != nil {
		return fmt.Errorf("install gcc and the Go modules: %w", err)
	}
	return runSteps(os.Stdout, steps, tester, history)
}

func runSuite(target string, tests []testplan.Test) error {
	runs := testplan.Select(tests, testplan.Suites[target])
	if patterns := os.Getenv("PKG"); patterns != "" {
		dirs, err := packageDirs(patterns)
		if err != nil {
			return err
		}
		runs = slices.DeleteFunc(runs, func(r testplan.Run) bool { return !slices.Contains(dirs, r.Dir) })
	}
	if len(runs) == 0 {
		return fmt.Errorf("make %s has no test in these packages; change PKG or the target", target)
	}
	tester, err := newTester(tests)
	if err != nil {
		return err
	}
	result := new(result)
	tester.test(result, runs)
	return result.err
}

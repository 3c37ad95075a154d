//go:build ignore

// Command mutate measures how many small changes to the rollout protocol its tests detect. Run it
// from the root of the repository:
//
//	go run tools/mutate/*.go [-planted] [-again] [-slowest DURATION]
//
// All mutants are compiled into one copy of package barrier, and an environment variable selects
// one. Each mutant runs only the tests that reach it, quickest first, until one fails.
//
// The command fails if the tests kill less than 90% of the mutants, or if a survivor has no
// explanation in survivors.txt.
package main

import (
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
)

const (
	workDir      = "bin/mutate"
	lastRun      = workDir + "/survivors"
	explanations = "tools/mutate/survivors.txt"
	minPercent   = 90
)

// protocolFiles are the files that tools/scripts/covered.sh covers, and the drivers.
var protocolFiles = []string{
	"authority.go", "check.go", "decide.go", "errors.go", "member.go", "note.go", "review.go", "rollout.go",
	"stages.go", "step.go", "transition_decide.go", "transition_propose.go", "transition_vote.go",
	"run_coordinator.go", "run_guard.go", "run_member.go",
}

var (
	planted = flag.Bool("planted", false, "try the bugs in planted.go instead, and print what catches each")
	again   = flag.Bool("again", false, "run only the survivors of the last run")
	slowest = flag.Duration("slowest", 0, "leave out tests that need more CPU time than this")
)

func main() {
	log.SetFlags(0)
	flag.Parse()
	run := runMutants
	if *planted {
		run = runPlanted
	}
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func runMutants() error {
	sources, names, err := mutateFiles("barrier", protocolFiles)
	if err != nil {
		return err
	}
	if err := build(sources, len(names)); err != nil {
		return err
	}
	tests, err := listUnitTests()
	if err != nil {
		return err
	}
	tests, err = measure(append(tests, stepSimulator(200), realSimulator(30)))
	if err != nil {
		return err
	}
	if *slowest > 0 {
		tests = slices.DeleteFunc(tests, func(t test) bool { return t.cpu > *slowest })
	}
	selected := names
	if *again {
		if selected, err = readLines(lastRun); err != nil {
			return err
		}
	}
	survivors, err := findSurvivors(names, selected, tests)
	if err != nil {
		return err
	}
	if err := os.WriteFile(lastRun, []byte(strings.Join(survivors, "\n")+"\n"), 0o644); err != nil {
		return err
	}
	return report(len(names), survivors)
}

// findSurvivors returns the selected mutants that no test kills. A mutant's ID is its index in names.
func findSurvivors(names, selected []string, tests []test) (survivors []string, err error) {
	killed, errs := make([]bool, len(names)), make([]error, len(names))
	var running sync.WaitGroup
	slots := make(chan struct{}, runtime.GOMAXPROCS(0))
	for id, name := range names {
		if !slices.Contains(selected, name) {
			killed[id] = true // by the last run
			continue
		}
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			var failure string
			failure, errs[id] = firstFailure(id, tests)
			killed[id] = failure != ""
		})
	}
	running.Wait()
	for id, name := range names {
		if !killed[id] {
			survivors = append(survivors, name)
		}
	}
	return survivors, errors.Join(errs...)
}

func report(total int, survivors []string) error {
	explained, err := readLines(explanations)
	if err != nil {
		return err
	}
	unexplained := 0
	for _, name := range survivors {
		if !slices.Contains(explained, name) {
			unexplained++
			fmt.Println("survived:", name)
		}
	}
	for _, name := range explained {
		if !slices.Contains(survivors, name) {
			fmt.Printf("no longer survives; remove it from %s: %s\n", explanations, name)
		}
	}
	killed := total - len(survivors)
	fmt.Printf("the tests kill %d of %d mutants (%.1f%%)\n", killed, total, 100*float64(killed)/float64(total))
	switch {
	case unexplained > 0:
		return fmt.Errorf("%d survivors need a test, or an explanation in %s", unexplained, explanations)
	case 100*killed < minPercent*total:
		return fmt.Errorf("the tests must kill at least %d%%", minPercent)
	}
	return nil
}

// readLines returns the lines of a file, except empty ones and comments.
func readLines(path string) ([]string, error) {
	text, err := os.ReadFile(path)
	lines := strings.Split(string(text), "\n")
	return slices.DeleteFunc(lines, func(line string) bool { return line == "" || line[0] == '#' }), err
}

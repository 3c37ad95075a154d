package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/testplan"
)

// runSteps runs every step, even after a failure, and prints a summary to w.
//
// Steps run one at a time, because many tests need the CPU at once to meet a deadline. They also
// leave it idle for long, so analysers and the race build run concurrently at the lowest priority.
func runSteps(w io.Writer, steps []testplan.Step, t *tester, h *history) error {
	began := time.Now()
	idle := make([]result, len(steps))
	var idleOutput bytes.Buffer
	var background sync.WaitGroup
	background.Go(func() {
		for i, step := range steps {
			for _, target := range step.Idle {
				idle[i].run("make "+target, whenIdle(command("make", "-k", target), &idleOutput))
			}
			t.compileForRace(&idle[i], testplan.Select(t.tests, step.Tests), &idleOutput)
		}
	})

	results := make([]result, len(steps))
	for i, step := range steps {
		fmt.Fprintf(w, "=== %s\n", step.Name)
		stepBegan := time.Now()
		for _, target := range step.Make {
			results[i].run("make "+target, command("make", "--no-print-directory", target))
		}
		runs := testplan.Select(t.tests, step.Tests)
		if slices.ContainsFunc(runs, func(r testplan.Run) bool { return r.Mode.Race }) {
			background.Wait() // or both would compile the same packages
		}
		t.test(&results[i], runs)
		results[i].elapsed = time.Since(stepBegan)
	}
	background.Wait()
	if idleOutput.Len() > 0 {
		fmt.Fprintf(w, "=== in the background\n%s", &idleOutput)
	}

	for i, step := range steps {
		results[i].cpu += idle[i].cpu
		results[i].err = errors.Join(results[i].err, idle[i].err)
		if results[i].err != nil {
			continue
		}
		if err := h.record(step.Name); err != nil {
			fmt.Fprintf(w, "step %s will run again unless XDG_CACHE_HOME is writable: %v\n", step.Name, err)
		}
	}
	return summarise(w, stepNames(steps), results, time.Since(began))
}

// summarise prints each step's result, and returns an error if one has failed.
func summarise(w io.Writer, names []string, results []result, total time.Duration) error {
	fmt.Fprintf(w, "=== summary, after %s\n", total.Round(time.Second))
	var failed []string
	for i, r := range results {
		outcome := "passed"
		if r.err != nil {
			outcome = "FAILED: " + strings.ReplaceAll(r.err.Error(), "\n", "; ")
			failed = append(failed, names[i])
		}
		fmt.Fprintf(w, "%-14s %5.0f s %5.0f CPU s  %s\n", names[i], r.elapsed.Seconds(), r.cpu.Seconds(), outcome)
	}
	leftOut := stepNames(testplan.Release())
	leftOut = slices.DeleteFunc(leftOut, func(name string) bool { return slices.Contains(names, name) })
	if len(leftOut) > 0 {
		fmt.Fprintln(w, "left out:", strings.Join(leftOut, " "))
	}
	if len(failed) > 0 {
		return fmt.Errorf("to repeat only what failed, add these steps to the command: %s", strings.Join(failed, " "))
	}
	return nil
}

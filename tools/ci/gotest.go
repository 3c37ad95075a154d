package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/testplan"
)

// SQLite's translated C code, with its C library and allocator, is slow to instrument and works on
// memory that the race detector does not track. The Go driver around it is still instrumented.
var raceFlags = []string{
	"-race",
	"-gcflags=modernc.org/sqlite/lib=-race=false",
	"-gcflags=modernc.org/libc/...=-race=false",
	"-gcflags=modernc.org/memory=-race=false",
}

// Each package starts its own DynamoDB Local instead, so that one's load cannot time out another's
// requests.
var withPostgres = []string{"go", "run", "-tags=integration", "./test/support/testpg/with-postgres"}

// A tester runs "go test".
type tester struct {
	tests  []testplan.Test
	env    []string
	count  int             // 0 lets Go reuse results
	stall  string          // the command that suspends unit tests, if any
	passed map[string]bool // runs that a later step need not repeat
}

func newTester(tests []testplan.Test) (*tester, error) {
	t := &tester{tests: tests, passed: map[string]bool{}}
	tmp, err := output("tools/scripts/tmpdir.sh")
	if err != nil {
		return nil, err
	}
	flags, err := output("go", "env", "GOFLAGS")
	if err != nil {
		return nil, err
	}
	// The compiler is faster with more memory. The environment also reaches the builds that tests start.
	t.env = append(os.Environ(), "TMPDIR="+tmp, "GOFLAGS='-toolexec=env GOGC=400' "+flags)
	if count := os.Getenv("COUNT"); count != "" {
		t.count, err = strconv.Atoi(count)
		if err != nil || t.count < 1 {
			return nil, fmt.Errorf("COUNT must be a positive number, got %q", count)
		}
	}
	if seconds := os.Getenv("STALL"); seconds != "" {
		script, err := filepath.Abs("tools/scripts/stall.sh")
		if err != nil {
			return nil, err
		}
		t.stall = fmt.Sprintf("'%s' %s", script, seconds)
	}
	return t, nil
}

// test runs those of runs that have not passed yet.
func (t *tester) test(r *result, runs []testplan.Run) {
	runs = slices.DeleteFunc(runs, func(run testplan.Run) bool { return t.passed[run.String()] })
	for _, batch := range testplan.Batches(runs, t.tests) {
		if !install(r, batch.Mode) {
			continue
		}
		label := batch.Mode.Name + " tests"
		began, cpuBefore := time.Now(), r.cpu
		passed := r.run(label, t.goTest(batch))
		fmt.Fprintf(os.Stderr, "%s: %d in %.0f s, %.0f CPU s\n",
			label, len(batch.Runs), time.Since(began).Seconds(), (r.cpu - cpuBefore).Seconds())
		for _, run := range batch.Runs {
			t.passed[run.String()] = passed
		}
	}
}

func install(r *result, mode *testplan.Mode) bool {
	if mode.Programs == "" {
		return true
	}
	args := strings.Fields("tools/scripts/need.sh " + mode.Programs)
	return r.run("install programs", command(args...))
}

func (t *tester) goTest(b testplan.Batch) *exec.Cmd {
	// Many tests wait for a server, so run more of them at once than a small machine has cores.
	// "make lint" runs vet.
	args := []string{"go", "test", "-parallel=8", "-vet=off", "-tags=" + b.Tags, b.Filter()}
	switch {
	case b.Pace != testplan.Unit:
		args = append(args, "-p=2")
	case t.stall != "" && b.Cacheable():
		// A suspended package leaves the CPU to others, so more of them run at once.
		args = append(args, "-p=12", "-exec="+t.stall)
	default:
		args = append(args, "-p=4")
	}
	count := max(t.count, 1)
	args = append(args, fmt.Sprintf("-timeout=%dm", 30*count))
	if t.count > 0 || !b.Cacheable() {
		args = append(args, fmt.Sprint("-count=", count))
	}
	if b.Mode.Short {
		args = append(args, "-short")
	}
	if b.Mode.Race {
		args = append(args, raceFlags...)
	}
	if b.Mode.Postgres {
		args = slices.Concat(withPostgres, args)
	}
	args = append(args, b.Packages()...)
	args = append(args, strings.Fields(os.Getenv("TESTFLAGS"))...)
	cmd := command(args...)
	cmd.Dir = b.Module
	cmd.Env = slices.Concat(t.env, b.Mode.Env)
	return cmd
}

// compileForRace compiles the race tests among runs on idle time, without linking them.
func (t *tester) compileForRace(r *result, runs []testplan.Run, w io.Writer) {
	for _, b := range testplan.Batches(runs, t.tests) {
		if !b.Mode.Race {
			continue
		}
		list := []string{"go", "list", "-export", "-test", "-deps", `-f={{""}}`}
		cmd := command(slices.Concat(list, raceFlags, b.Packages())...)
		cmd.Env = slices.Concat(t.env, b.Mode.Env)
		r.run("race build", whenIdle(cmd, w))
	}
}

// packageDirs returns the directories that Go's package patterns match.
func packageDirs(patterns string) ([]string, error) {
	args := []string{"list", "-tags=integration", "-f={{slice .ImportPath (len .Module.Path)}}"}
	out, err := output("go", append(args, strings.Fields(patterns)...)...)
	var dirs []string
	for dir := range strings.FieldsSeq(out) {
		dirs = append(dirs, strings.TrimPrefix(dir, "/"))
	}
	return dirs, err
}

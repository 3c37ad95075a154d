//go:build ignore

package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// selector is added to package barrier. MUTANT selects a mutant. If it is not set, each mutant that
// a test reaches is printed once.
const selector = `package barrier

import (
	"fmt"
	"os"
	"strconv"
	"sync/atomic"
)

var (
	selectedMutant, noMutant = strconv.Atoi(os.Getenv("MUTANT"))
	reachedMutants           [COUNT]atomic.Bool
)

func mutant(id int) bool {
	if noMutant == nil {
		return id == selectedMutant
	}
	if !reachedMutants[id].Load() {
		reachedMutants[id].Store(true)
		fmt.Printf("\nreached mutant %d\n", id)
	}
	return false
}

func mutantValue[T any](id int, mutated, original T) T {
	if mutant(id) {
		return mutated
	}
	return original
}
`

// build compiles the tests with sources in place of the files of package barrier.
func build(sources map[string]string, mutants int) error {
	if err := os.MkdirAll(workDir, 0o755); err != nil {
		return err
	}
	sources["mutant.go"] = strings.Replace(selector, "COUNT", strconv.Itoa(mutants), 1)
	replace := map[string]string{}
	for name, source := range sources {
		path := filepath.Join(workDir, name+".txt") // not *.go, which ./... would match
		replace[filepath.Join("barrier", name)] = path
		if err := os.WriteFile(path, []byte(source), 0o644); err != nil {
			return err
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return err
	}
	path := filepath.Join(workDir, "overlay.json")
	if err := os.WriteFile(path, overlay, 0o644); err != nil {
		return err
	}
	cmd := exec.Command("go", "test", "-c", "-vet=off", "-overlay", path, "-o", workDir+"/", "./barrier", "./barrier/sim")
	cmd.Stderr = os.Stderr
	return cmd.Run()
}

// test is one or more tests of a binary.
type test struct {
	binary string
	names  string // a regular expression
	flag   string

	cpu     time.Duration // without a mutant
	reaches map[int]bool
}

const unitBinary = "barrier.test"

func stepSimulator(schedules int) test {
	return test{binary: "sim.test", names: "TestSchedules", flag: fmt.Sprint("-sim.count=", schedules)}
}

func realSimulator(schedules int) test {
	return test{binary: "sim.test", names: "TestRealDrivers", flag: fmt.Sprint("-sim.real=", schedules)}
}

// listUnitTests leaves out examples, which run in real time.
func listUnitTests() (tests []test, err error) {
	list, err := exec.Command(filepath.Join(workDir, unitBinary), "-test.list=^Test").Output()
	for line := range strings.Lines(string(list)) {
		if strings.HasPrefix(line, "Test") {
			tests = append(tests, test{binary: unitBinary, names: strings.TrimSpace(line)})
		}
	}
	return tests, err
}

// command limits CPU time and not real time, so that a busy machine cannot kill a mutant. The
// test's own timeout only ends a deadlock.
func (t test) command(mutant string, limit time.Duration) *exec.Cmd {
	script := fmt.Sprintf(`ulimit -t %.0f && exec "$@"`, limit.Seconds())
	binary := filepath.Join("..", workDir, t.binary)
	cmd := exec.Command("sh", "-c", script, "sh", binary, "-test.failfast", "-test.run=^("+t.names+")$",
		fmt.Sprint("-test.timeout=", 20*limit), cmp.Or(t.flag, "-test.count=1"))
	cmd.Dir = "barrier"
	cmd.Env = append(os.Environ(), "MUTANT="+mutant, "GOMAXPROCS=1", "GOGC=400")
	return cmd
}

// measure runs each test without a mutant, and returns them with the quickest first.
func measure(tests []test) ([]test, error) {
	for i := range tests {
		t := &tests[i]
		cmd := t.command("", 10*time.Minute)
		out, err := cmd.CombinedOutput()
		if err != nil {
			return nil, fmt.Errorf("%s fails without a mutant: %w\n%s", t.names, err, out)
		}
		t.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
		t.reaches = map[int]bool{}
		for line := range strings.Lines(string(out)) {
			var id int
			if _, err := fmt.Sscanf(line, "reached mutant %d", &id); err == nil {
				t.reaches[id] = true
			}
		}
	}
	slices.SortStableFunc(tests, func(a, b test) int { return cmp.Compare(a.cpu, b.cpu) })
	return tests, nil
}

// quick is the CPU time below which tests share a process, because starting one takes as long.
const quick = 25 * time.Millisecond

// firstFailure returns the output of the first test that fails with the mutant, or "" if all pass.
func firstFailure(id int, tests []test) (string, error) {
	var runs []test
	for _, t := range tests {
		switch {
		case !t.reaches[id]:
		case len(runs) > 0 && t.cpu < quick && t.binary == runs[0].binary:
			runs[0].names += "|" + t.names
		default:
			runs = append(runs, t)
		}
	}
	for _, t := range runs {
		out, err := t.command(strconv.Itoa(id), 2*time.Second+4*t.cpu).CombinedOutput()
		if _, failed := errors.AsType[*exec.ExitError](err); failed {
			return fmt.Sprintf("%s%v", out, err), nil
		}
		if err != nil {
			return "", err
		}
	}
	return "", nil
}

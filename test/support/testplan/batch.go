package testplan

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// A Pace limits the work that can run concurrently with a test. Batches run in this order.
type Pace int

const (
	Unit    Pace = iota // tolerates a busy machine
	Process             // has real deadlines
	Timed               // needs an idle CPU
)

// A Batch is one "go test" command.
type Batch struct {
	Invocation
	Runs []Run
}

// An Invocation is what the tests of a batch have in common.
type Invocation struct {
	Mode   *Mode
	Pace   Pace
	Module string // its directory
	Tags   string
	// whole is set if each package runs all its tests for this mode. The command then lists no test
	// names, so adding a test to one package keeps the cached results of the others.
	whole bool
}

// sharedBuilds are compiled with the integration tag in the plain mode too, and so only once.
var sharedBuilds = anyOf(slow, processes.except(otherBuilds))

var inProvider = under(ProviderModule)

// Batches groups runs into commands. tests has all tests of the repository.
func Batches(runs []Run, tests []Test) []Batch {
	whole := wholePackages(runs, tests)
	var batches []Batch
	for _, run := range runs {
		invocation := run.invocation()
		invocation.whole = whole[packageMode{run.Dir, run.Mode}]
		i := slices.IndexFunc(batches, func(b Batch) bool { return b.Invocation == invocation })
		if i < 0 {
			i = len(batches)
			batches = append(batches, Batch{Invocation: invocation})
		}
		batches[i].Runs = append(batches[i].Runs, run)
	}
	slices.SortStableFunc(batches, func(a, b Batch) int { return cmp.Compare(a.Pace, b.Pace) })
	return batches
}

func (r Run) invocation() Invocation {
	invocation := Invocation{Mode: r.Mode, Module: ".", Tags: strings.Join(r.Mode.Tags, ",")}
	if inProvider(r.Test) {
		invocation.Module = ProviderModule
	}
	if r.Mode == plain && sharedBuilds(r.Test) {
		invocation.Tags = "integration"
	}
	switch {
	case timed(r.Test):
		invocation.Pace = Timed
	case processes(r.Test):
		invocation.Pace = Process
	}
	return invocation
}

// Cacheable reports whether Go may reuse results. Its cache does not see the inputs of the programs
// that a test builds or starts.
func (i Invocation) Cacheable() bool { return i.Pace == Unit && len(i.Mode.Tags) == 0 }

type packageMode struct {
	dir  string
	mode *Mode
}

// wholePackages finds the packages with cacheable results of which no test is left out.
func wholePackages(runs []Run, tests []Test) map[packageMode]bool {
	selected := map[string]bool{}
	whole := map[packageMode]bool{}
	for _, run := range runs {
		selected[run.String()] = true
		whole[packageMode{run.Dir, run.Mode}] = run.invocation().Cacheable()
	}
	for key := range whole {
		for _, t := range tests {
			run := Run{Test: t, Mode: key.mode}
			if t.Dir == key.dir && !selected[run.String()] && key.mode.canRun(t) {
				whole[key] = false
			}
		}
	}
	return whole
}

// Filter returns the flag that selects the batch's tests.
func (b Batch) Filter() string {
	switch {
	case b.whole && b.Mode.Race:
		return "-skip=^TestNoRace"
	case b.whole:
		return "-skip=^TestIntegration"
	}
	var patterns []string
	for _, run := range b.Runs {
		patterns = append(patterns, run.pattern())
	}
	return "-run=" + strings.Join(patterns, "|")
}

// Packages returns the packages relative to the module. Those with the most tests come first, so
// that they do not run alone at the end.
func (b Batch) Packages() []string {
	size := map[string]int{}
	for _, run := range b.Runs {
		dir := strings.TrimPrefix(run.Dir+"/", b.Module+"/")
		size["./"+dir]++
	}
	return slices.SortedFunc(maps.Keys(size), func(a, b string) int {
		return cmp.Or(size[b]-size[a], strings.Compare(a, b))
	})
}

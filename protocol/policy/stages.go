package policy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// MaxStages is the maximum number of entries in Stages.
const MaxStages = 10

// Stages is a comma-separated list of cumulative stage sizes. Each is a number of nodes or a
// percentage of the cohort. A last stage of 100% is implied.
type Stages string

type stageSize struct {
	n       int
	percent bool
}

// of returns the number of nodes in a cohort of the given size. Percentages round up.
func (s stageSize) of(cohort int) int {
	if s.percent {
		return (s.n*cohort + 99) / 100
	}
	return min(s.n, cohort)
}

func (s Stages) parse() ([]stageSize, error) {
	all := stageSize{100, true}
	entries := strings.Split(cmp.Or(string(s), "100%"), ",")
	if len(entries) > MaxStages || len(s) > 10*MaxStages {
		return nil, fmt.Errorf("want at most %d stages", MaxStages)
	}
	var sizes []stageSize
	for _, entry := range entries {
		digits, percent := strings.CutSuffix(strings.TrimSpace(entry), "%")
		n, err := strconv.Atoi(digits)
		if err != nil || n < 1 || percent && n > 100 {
			return nil, errors.New("want node counts or whole percentages up to 100%, separated by commas, such as 1,25%,100%")
		}
		if slices.ContainsFunc(sizes, func(e stageSize) bool { return e == all || e.percent == percent && e.n >= n }) {
			return nil, errors.New("each stage includes the earlier ones, so the sizes must increase, as in 1,25%,100%")
		}
		sizes = append(sizes, stageSize{n, percent})
	}
	if !slices.Contains(sizes, all) {
		sizes = append(sizes, all)
	}
	return sizes, nil
}

// MostStages returns the number of stages that t gives a large cohort, or 0 if t is invalid.
func (t Trial) MostStages() int {
	sizes, _ := t.Stages.parse()
	if len(sizes) == 1 && t.Canary != "" {
		return 2
	}
	return len(sizes)
}

// Node is a cohort member to be assigned to a stage.
type Node struct {
	ID, Name, Build string
	Labels          map[string]string
}

// Assign divides a cohort into stages, omitting those that would add no node. With a canary label,
// the first stage has only nodes with that label, and all of them unless Stages sets its size.
func (t Trial) Assign(cohort []Node) ([][]Node, error) {
	sizes, err := t.Stages.parse()
	if err != nil {
		return nil, err
	}
	var ends []int
	for _, size := range sizes {
		ends = append(ends, size.of(len(cohort)))
	}
	var canaries, others []Node
	for _, n := range cohort {
		if t.Canary.In(n.Labels) {
			canaries = append(canaries, n)
		} else {
			others = append(others, n)
		}
	}
	if t.Canary != "" {
		if len(canaries) == 0 {
			return nil, fmt.Errorf("no cohort node has the canary label %s: add it with gdn node label NAME %[1]s", t.Canary)
		}
		ends[0] = min(ends[0], len(canaries))
		ends = append(ends, len(cohort))
	}
	ordered := append(acrossBuilds(canaries), acrossBuilds(others)...)
	var stages [][]Node
	start := 0
	for _, end := range ends {
		if end > start {
			stages, start = append(stages, ordered[start:end]), end
		}
	}
	return stages, nil
}

// acrossBuilds orders nodes by name, but puts one node of each build first, so that a fault in any
// build shows in an early stage.
func acrossBuilds(nodes []Node) []Node {
	slices.SortFunc(nodes, func(a, b Node) int { return cmp.Compare(a.Name, b.Name) })
	var first, rest []Node
	seen := map[string]bool{}
	for _, n := range nodes {
		if seen[n.Build] {
			rest = append(rest, n)
		} else {
			first, seen[n.Build] = append(first, n), true
		}
	}
	return append(first, rest...)
}

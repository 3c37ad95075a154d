package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
)

// pair is one benchmark, set up for the new build and then for the old one.
type pair [2]row

// compareBuilds loads the nodes of two builds at the same time, so that changes in the machine's speed
// cancel out, and prints the results.
func (b *bench) compareBuilds(r row, setUp func(*bench) (row, error)) error {
	if r.unit != "" || r.calibrated {
		fmt.Printf("%s: left out, because it does not measure the CPU time of a given load\n\n", r.title)
		return nil
	}
	old, err := setUp(b.oldBuild)
	if err != nil {
		return err
	}
	p := pair{r, old}
	var samples [2][]sample
	for round := range b.rounds {
		results, err := together(p, round%2, measure)
		if err != nil {
			return err
		}
		for i, result := range results {
			samples[i] = append(samples[i], result)
		}
	}
	// Counting slows every system call, so it has a round of its own.
	counts, err := together(p, 0, countEvents)
	if err != nil {
		return err
	}
	fmt.Print(pairTable(r.title, samples, counts))
	return nil
}

// together observes both builds under load. first is the index of the one that starts first.
func together[T any](p pair, first int, observe func(server, func(server) (load, error)) (T, error)) ([2]T, error) {
	var results [2]T
	var errs [2]error
	var running sync.WaitGroup
	for _, i := range []int{first, 1 - first} {
		running.Go(func() { results[i], errs[i] = observe(p[i].servers[0], p[i].load) })
	}
	running.Wait()
	return results, errors.Join(errs[:]...)
}

// pairTable adds the range of the CPU ratio and the counted events to the usual table.
func pairTable(title string, samples [2][]sample, counts [2]events) string {
	builds := row{title: title, servers: []server{{name: "this build"}, {name: "old build"}}}
	var ratios []float64
	for round, s := range samples[0] {
		ratios = append(ratios, s.cpu/samples[1][round].cpu)
	}
	var out strings.Builder
	out.WriteString(strings.TrimSuffix(table(builds, samples[:]), "\n"))
	fmt.Fprintf(&out, "  CPU ratio of single rounds: %.2f to %.2f\n", slices.Min(ratios), slices.Max(ratios))
	fmt.Fprintf(&out, "  system calls per request: %.2f against %.2f\n", counts[0].calls, counts[1].calls)
	fmt.Fprintf(&out, "  context switches per request: %.2f against %.2f\n\n", counts[0].switches, counts[1].switches)
	return out.String()
}

package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// table formats a benchmark's medians. Each ratio is the first server's figure divided by a
// peer's. It is computed per round to reduce the effect of drifting machine speed.
func table(r row, samples [][]sample) string {
	if r.unit != "" {
		return figureTable(r, samples)
	}
	var out strings.Builder
	fmt.Fprintf(&out, "%-34s %11s %11s %9s %10s %10s\n", r.title, "CPU µs", "requests/s", "p99 ms", "CPU ratio", "p99 ratio")
	for i, s := range r.servers {
		var cpu, rate, p99, ratio, p99Ratio []float64
		for round, m := range samples[i] {
			cpu, rate = append(cpu, m.cpu), append(rate, m.perSecond)
			p99 = append(p99, m.p99.Seconds()*1000)
			ratio = append(ratio, samples[0][round].cpu/m.cpu)
			p99Ratio = append(p99Ratio, float64(samples[0][round].p99)/float64(m.p99))
		}
		against := ""
		if i > 0 {
			against = fmt.Sprintf("%10.2f %10.2f", median(ratio), median(p99Ratio))
		}
		fmt.Fprintf(&out, "  %-32s %11.1f %11.0f %9.2f %s\n", s.name, median(cpu), median(rate), median(p99), against)
	}
	for _, m := range r.missing {
		fmt.Fprintf(&out, "  %s\n", m)
	}
	out.WriteString("\n")
	return out.String()
}

// figureTable is like table for a row with its own unit.
func figureTable(r row, samples [][]sample) string {
	var out strings.Builder
	fmt.Fprintf(&out, "%-34s %11s %11s\n", r.title, r.unit, "ratio")
	for i, s := range r.servers {
		var figures, ratios []float64
		for round, m := range samples[i] {
			figures = append(figures, m.figure)
			ratios = append(ratios, samples[0][round].figure/m.figure)
		}
		fmt.Fprintf(&out, "  %-32s %11.1f %11.2f\n", s.name, median(figures), median(ratios))
	}
	return out.String() + strings.Join(r.missing, "\n") + "\n"
}

func median[T cmp.Ordered](v []T) T {
	return slices.Sorted(slices.Values(v))[len(v)/2]
}

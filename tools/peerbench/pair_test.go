package main

import (
	"strings"
	"testing"
)

func TestParsePerf(t *testing.T) {
	const report = "2912,,raw_syscalls:sys_enter,1968000,100.00,,\n<not counted>,,context-switches,0,100.00,,\n"
	if n, err := parsePerf(report, callEvent); n != 2912 || err != nil {
		t.Errorf("got %v system calls, %v", n, err)
	}
	for _, event := range []string{switchEvent, "cycles"} {
		if n, err := parsePerf(report, event); err == nil {
			t.Errorf("got %v for %s, which has no count", n, event)
		}
	}
}

func TestPairComparesEachRoundWithItself(t *testing.T) {
	samples := [2][]sample{{{cpu: 40}, {cpu: 90}, {cpu: 70}}, {{cpu: 50}, {cpu: 100}, {cpu: 100}}}
	got := pairTable("proxied", samples, [2]events{{6, 0.25}, {7, 0.5}})
	for _, want := range []string{" 0.80 ", "0.70 to 0.90", "6.00 against 7.00", "0.25 against 0.50"} {
		if !strings.Contains(got, want) {
			t.Errorf("the table lacks %q:\n%s", want, got)
		}
	}
}

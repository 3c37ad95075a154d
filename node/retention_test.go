package node

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// publishing stores a slot of some size after each pause, and returns those that remain, newest first.
func publishing(slotBytes int64, pauses ...[]time.Duration) (slots []datedSlot) {
	for i, pause := range slices.Concat(pauses...) {
		for j := range slots {
			slots[j].age += pause
		}
		slots = slices.Insert(slots, 0, datedSlot{name: fmt.Sprint("v", i+1)})
		kept := map[string]bool{}
		for _, s := range slots[:min(len(slots), recentSlots)] {
			kept[s.name] = true
		}
		for _, name := range selectHistory(slots, func(names []string) int64 { return slotBytes * int64(len(names)) }) {
			kept[name] = true
		}
		slots = slices.DeleteFunc(slots, func(s datedSlot) bool { return !kept[s.name] })
	}
	return slots
}

func every(pause time.Duration, times int) []time.Duration {
	return slices.Repeat([]time.Duration{pause}, times)
}

func TestHistoryIsLimited(t *testing.T) {
	for name, tc := range map[string]struct {
		slots  []datedSlot
		count  int
		oldest string
	}{
		"hourly changes":    {publishing(1, every(time.Hour, 40)), 26, "v15"},
		"weekly changes":    {publishing(1, every(7*historyAge, 9)), recentSlots, "v5"},
		"too many":          {publishing(1, every(time.Second, 1100)), recentSlots + maxHistorySlots, "v1"},
		"too large":         {publishing(maxHistoryBytes/10, every(time.Second, 50)), recentSlots + 10, "v1"},
		"each is too large": {publishing(maxHistoryBytes+1, every(time.Second, 9)), recentSlots, "v5"},
	} {
		if oldest := tc.slots[len(tc.slots)-1].name; len(tc.slots) != tc.count || oldest != tc.oldest {
			t.Errorf("%s: %d slots back to %s, want %d back to %s", name, len(tc.slots), oldest, tc.count, tc.oldest)
		}
	}
}

func TestHistoryIsThinnedByAge(t *testing.T) {
	const slotBytes = maxHistoryBytes / 40
	steady := publishing(slotBytes, every(time.Minute, 1200))
	for i := recentSlots; i < len(steady); i++ {
		if newer, older := steady[i-1].age, steady[i].age; older-newer > older/3 {
			t.Errorf("no version is between %s and %s old", newer, older)
		}
	}
	burst := publishing(slotBytes, every(time.Hour, 4), every(time.Second, 500))
	if fourth := burst[len(burst)-4].name; fourth != "v4" {
		t.Errorf("a burst has displaced an earlier change: %v", burst)
	}
}

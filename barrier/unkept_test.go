package barrier_test

import (
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
)

// A member builds a newer generation, loses the store and records that it leaves its trial. That
// save deletes the new artefact from disk, so the member must store it again before relying on it.
func TestBuildIsRepeatedAfterSaveDeletesItsArtefact(t *testing.T) {
	base := barrier.Pointer{Generation: 1, Version: 1, Digest: "base"}
	trial := barrier.Pointer{Generation: 2, Version: 2, Digest: "trial"}
	newer := barrier.Pointer{Generation: 3, Version: 3, Digest: "newer"}
	s := barrier.Situation{
		Self: "m1", Boot: "b1", Clock: time.Minute, Timing: barrier.DefaultTiming,
		Memory: barrier.Memory{Confirmed: base, Trial: &barrier.Trial{Pointer: trial}, Highest: 2},
		Local:  barrier.Local{Running: trial, Revert: time.Second},
	}
	var view barrier.View
	view.Committed, view.Registration.Boot = newer, s.Boot
	step := func(act barrier.Act, p barrier.Pointer) {
		t.Helper()
		a := barrier.Step(s)
		if a.Act != act || a.Pointer != p {
			t.Fatalf("got %s %v, want %s %v", a.Act, a.Pointer, act, p)
		}
		s = s.After(a, barrier.Result{})
	}

	s = s.Observe(view, s.Clock)
	step(barrier.ActBuild, newer)
	s = s.Missed().Missed()
	step(barrier.ActRemember, base)
	s = s.Observe(view, s.Clock)
	step(barrier.ActBuild, newer)
	step(barrier.ActRemember, newer)
	step(barrier.ActSwap, newer)
}

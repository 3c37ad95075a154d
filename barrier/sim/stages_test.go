package sim

import "testing"

// Each safeguard of stages is necessary: the simulator finds a violation without it.
func TestStageAblations(t *testing.T) {
	for ablation, want := range map[Ablation]Property{IgnoredStages: Exposure, StaleStages: S4, UncheckedStage: StageOrder} {
		t.Run(ablation.String(), func(t *testing.T) {
			f, _ := Search(Options{Stages: true, Ablation: ablation, Ignore: []Property{Goes, I3}}, 5000)
			if f == nil || f.Result.Violation.Property != want {
				t.Fatalf("got %v, want a violation of %s", f, want)
			}
		})
	}
}

// In this schedule a three-stage trial begins after the faults end, and outlasts the vote deadline.
func TestTrialAfterFaultsHasItsOwnDeadline(t *testing.T) {
	if r := Run(Options{Seed: 80730, Stages: true}); r.Violation != nil {
		t.Error(r.Violation)
	}
}

// In these schedules a waiting member withdraws after the confirm deadline, and then restarts.
func TestRestartAfterALateWithdrawal(t *testing.T) {
	for _, seed := range []uint64{8538, 18081, 22725} {
		if r := Run(Options{Seed: seed, Stages: true}); r.Violation != nil {
			t.Errorf("seed %d: %v", seed, r.Violation)
		}
	}
}

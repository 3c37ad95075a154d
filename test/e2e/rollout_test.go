package e2e_test

import (
	"testing"

	"github.com/guardyn-edge/guardyn/api"
)

// TestRolloutWithWindow publishes to real processes on SQLite, first directly and then in a
// coordinated rollout with a confirm window.
func TestRolloutWithWindow(t *testing.T) {
	t.Parallel()
	f := newFleet(t, "", 2, func(f *fleet) { f.cohort = true })
	m := newMarked(f)
	version, err := m.publish(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	f.serving(version)
	f.answers("1")

	if err := m.write(t.Context(), 2); err != nil {
		t.Fatal(err)
	}
	f.gdn("apply", "--coordinated", "--confirm-window", "1m", "--soak", "4s",
		"--accept-disruption", "--wait", "-m", "trial")
	r, err := m.c.Rollout(t.Context(), api.CurrentRollout)
	if err != nil {
		t.Fatal(err)
	}
	if r.State != "confirmed" || len(r.Members) != 2 {
		t.Errorf("got %+v, want a rollout confirmed by two members", r)
	}
	f.answers("2")
}

package rollout

import (
	"slices"
	"testing"
	"time"
)

func TestOnlyAShorterBakeIsWeaker(t *testing.T) {
	required := ClusterSettings{Rollout: RolloutCoordinated, ConfirmWindow: time.Minute}
	required.Policy.RequireMethod, required.Policy.Bake = "on", "30m"
	for bake, want := range map[string][]string{"": {"bake=30m"}, "10m": {"bake=30m"}, "1800s": nil, "1h": nil} {
		used := required
		used.Policy.Bake = bake
		if got := required.unmetBy(used); !slices.Equal(got, want) {
			t.Errorf("bake %q: got %q, want %q", bake, got, want)
		}
	}
}

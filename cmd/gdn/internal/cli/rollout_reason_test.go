package cli

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api"
)

func TestSharedCauseIsPrintedOnce(t *testing.T) {
	const cause = "origin is down; hosts 0/1"
	r := &api.Rollout{
		State: "reverted", Reason: "failed on b: " + cause + "; c: disk full; a: " + cause,
		Members: []api.RolloutMember{{ID: "1", Name: "a", Withdrawn: cause}, {ID: "2", Name: "b", Withdrawn: cause}, {ID: "3", Name: "c", Withdrawn: "disk full"}},
	}
	if got, want := reasonText(r), "failed on b, a: "+cause+"; c: disk full"; got != want {
		t.Errorf("reason %q, want %q", got, want)
	}
	var progress strings.Builder
	(&app{Env: Env{Stderr: &progress}}).progressView().show(r)
	for _, output := range []string{progress.String() + outcome(r).Error(), strings.Join(rolloutTable(r), "\n")} {
		if strings.Count(output, cause) != 1 || strings.Count(output, "disk full") != 1 {
			t.Errorf("want each cause once:\n%s", output)
		}
	}
}

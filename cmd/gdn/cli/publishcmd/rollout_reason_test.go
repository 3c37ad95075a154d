package publishcmd

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
)

func TestSharedCauseIsPrintedOnce(t *testing.T) {
	const cause = "origin is down; hosts 0/1"
	r := &client.Rollout{
		State: "reverted", ReasonCode: "failed", Reason: "failed on b: " + cause + "; c: disk full; a: " + cause,
		Members: []client.RolloutMember{{ID: "1", Name: "a", Withdrawn: cause}, {ID: "2", Name: "b", Withdrawn: cause}, {ID: "3", Name: "c", Withdrawn: "disk full"}},
	}
	if got, want := describe.RolloutReason(r), "failed on a, b: "+cause+"; c: disk full"; got != want {
		t.Errorf("reason %q, want %q", got, want)
	}
	var progress strings.Builder
	(&Publisher{Invocation: &cmdutil.Invocation{Env: cmdutil.Env{Stderr: &progress}}}).progressView().show(r)
	for _, output := range []string{progress.String() + outcome(r).Error(), strings.Join(rolloutTable(r), "\n")} {
		if strings.Count(output, cause) != 1 || strings.Count(output, "disk full") != 1 {
			t.Errorf("want each cause once:\n%s", output)
		}
	}
}

func TestAbortReasonOmitsRepetitionAndPendingVotes(t *testing.T) {
	members := []client.RolloutMember{{Name: "a", Vote: "nack", Reason: "disk full"}, {Name: "b", Vote: "nack", Reason: "disk full"}, {Name: "c"}}
	for _, tt := range []struct{ code, stored, want string }{
		{"nack", "refused by a: disk full; b: disk full; no vote from c", "refused by a, b: disk full"},
		{"deadline", "the deadline passed: no vote from c", "the deadline passed: no vote from c"},
	} {
		r := &client.Rollout{State: "aborted", ReasonCode: tt.code, Reason: tt.stored, Members: members}
		if got := outcome(r).Error(); !strings.HasSuffix(got, "aborted: "+tt.want) {
			t.Errorf("got %q, want the reason %q", got, tt.want)
		}
	}
}

package describe

import (
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
)

func TestTextDependsOnTheCodeAndTheMembers(t *testing.T) {
	const stored = "refused by x: quoted; no vote from y"
	type members = []client.RolloutMember
	nack := func(name, reason string) client.RolloutMember {
		return client.RolloutMember{Name: name, Vote: "nack", Reason: reason}
	}
	harm := &client.RolloutEvidence{Impact: &client.Impact{
		Harmful: true, Missing: []client.MissingNode{{Node: "c"}},
		Effects: []client.ImpactEffect{{Name: "www", Before: "200", After: "blocked", Harmful: true, Samples: 2, Share: 0.5}},
	}}
	for _, tt := range []struct {
		name string
		r    client.Rollout
		want string
	}{
		{"an operator's text", client.Rollout{ReasonCode: "operator", Members: members{nack("a", "full")}}, stored},
		{"no reason code", client.Rollout{Members: members{nack("a", "full")}}, stored},
		{"a listing", client.Rollout{ReasonCode: "nack"}, stored},
		{"the pooled verdict", client.Rollout{ReasonCode: "failed", Members: members{{Name: "a", Vote: "ack"}}}, stored},
		{"a restart during the vote", client.Rollout{ReasonCode: "restarted", State: "aborted", Members: members{{Name: "a", Restarted: true}}}, stored},
		{
			"a restart during the trial",
			client.Rollout{ReasonCode: "restarted", State: "reverted", Members: members{{Name: "a", Restarted: true}, {Name: "b", Withdrawn: "down"}}},
			"failed on a: restarted in the window; b: down",
		},
		{
			"a cause that looks like a reason",
			client.Rollout{ReasonCode: "nack", Members: members{nack("a", "x; no vote from b"), {Name: "b"}, nack("c", "x; no vote from b")}},
			"refused by a, c: x; no vote from b",
		},
		{
			"replay with different counts",
			client.Rollout{ReasonCode: "nack", Evidence: harm, Members: members{nack("a", "67%"), nack("b", "1%"), nack("c", "full")}},
			"refused by a, b: replay of recent traffic predicts harm: www: 50% of requests: 200 → blocked; c: full",
		},
		{
			"many causes",
			client.Rollout{ReasonCode: "nack", Members: members{nack("a", "1"), nack("b", "2"), nack("c", "3"), nack("d", "4"), nack("e", "5"), nack("f", "6")}},
			"refused by a: 1; b: 2; c: 3; d: 4; e: 5; and 1 more cause",
		},
	} {
		tt.r.Reason = stored
		if got := RolloutReason(&tt.r); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

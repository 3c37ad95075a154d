package publish

import (
	"testing"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/internal/safeguard/evidence"
	"github.com/guardyn-edge/guardyn/internal/safeguard/verdict"
)

func TestNodeFailure(t *testing.T) {
	aborted := func(cause barrier.Cause) barrier.Rollout {
		return barrier.Rollout{State: barrier.Aborted, Cause: cause}
	}
	reverted := func(cause barrier.Cause) barrier.Rollout {
		return barrier.Rollout{State: barrier.Reverted, Cause: cause}
	}
	trial := func(v verdict.Verdict, signal evidence.Signal) *evidence.HealthAssessment {
		return &evidence.HealthAssessment{Verdict: v, Findings: []evidence.HealthFinding{{Verdict: v, Signal: signal}}}
	}
	thin := trial(verdict.Inconclusive, evidence.ServerErrors)
	for name, tt := range map[string]struct {
		outcome rolloutOutcome
		want    bool
	}{
		"confirmed":               {rolloutOutcome{Rollout: barrier.Rollout{State: barrier.Confirmed}}, false},
		"aborted by an operator":  {rolloutOutcome{Rollout: barrier.Rollout{State: barrier.Aborted, DecidedBy: barrier.ByOperator("ops").String()}}, false},
		"restart during the vote": {rolloutOutcome{Rollout: aborted(barrier.ReasonRestarted)}, true},
		"missing vote":            {rolloutOutcome{Rollout: aborted(barrier.ReasonDeadline)}, true},
		"one node refuses":        {rolloutOutcome{Rollout: aborted(barrier.ReasonNack), acked: true}, true},
		"no node accepts":         {rolloutOutcome{Rollout: aborted(barrier.ReasonNack)}, false},
		"refusal names a zone":    {rolloutOutcome{Rollout: aborted(barrier.ReasonNack), acked: true, blame: []nodeproto.Blame{{Zone: "example.com"}}}, false},
		"replay predicts harm":    {rolloutOutcome{Rollout: aborted(barrier.ReasonNack), acked: true, harm: &Impact{}}, false},
		"window ends":             {rolloutOutcome{Rollout: reverted(barrier.ReasonDeadline), trial: thin}, true},
		"evidence is gone":        {rolloutOutcome{Rollout: reverted(barrier.ReasonDeadline)}, false},
		"on_inconclusive":         {rolloutOutcome{Rollout: reverted(barrier.ReasonFailed), trial: thin}, false},
		"node cannot switch":      {rolloutOutcome{Rollout: reverted(barrier.ReasonFailed), trial: trial(verdict.Inconclusive, evidence.NodeFailed)}, true},
		"serving node restarts":   {rolloutOutcome{Rollout: reverted(barrier.ReasonRestarted), trial: trial(verdict.Harmful, evidence.NodeFailed)}, false},
	} {
		if got := tt.outcome.nodeFailure(); got != tt.want {
			t.Errorf("%s: nodeFailure() = %t, want %t", name, got, tt.want)
		}
	}
}

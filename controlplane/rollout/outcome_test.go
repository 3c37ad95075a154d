package rollout

import (
	"testing"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/protocol/verdict"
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
		outcome Outcome
		want    bool
	}{
		"confirmed":               {Outcome{Rollout: barrier.Rollout{State: barrier.Confirmed}}, false},
		"aborted by an operator":  {Outcome{Rollout: barrier.Rollout{State: barrier.Aborted, DecidedBy: barrier.ByOperator("ops").String()}}, false},
		"restart during the vote": {Outcome{Rollout: aborted(barrier.ReasonRestarted)}, true},
		"missing vote":            {Outcome{Rollout: aborted(barrier.ReasonDeadline)}, true},
		"one node refuses":        {Outcome{Rollout: aborted(barrier.ReasonNack), acked: true}, true},
		"no node accepts":         {Outcome{Rollout: aborted(barrier.ReasonNack)}, false},
		"refusal names a zone":    {Outcome{Rollout: aborted(barrier.ReasonNack), acked: true, Blame: []nodeproto.Blame{{Zone: "example.com"}}}, false},
		"replay predicts harm":    {Outcome{Rollout: aborted(barrier.ReasonNack), acked: true, Harm: &Impact{}}, false},
		"window ends":             {Outcome{Rollout: reverted(barrier.ReasonDeadline), Trial: thin}, true},
		"evidence is gone":        {Outcome{Rollout: reverted(barrier.ReasonDeadline)}, false},
		"on_inconclusive":         {Outcome{Rollout: reverted(barrier.ReasonFailed), Trial: thin}, false},
		"node cannot switch":      {Outcome{Rollout: reverted(barrier.ReasonFailed), Trial: trial(verdict.Inconclusive, evidence.NodeFailed)}, true},
		"serving node restarts":   {Outcome{Rollout: reverted(barrier.ReasonRestarted), Trial: trial(verdict.Harmful, evidence.NodeFailed)}, false},
	} {
		if got := tt.outcome.NodeFailure(); got != tt.want {
			t.Errorf("%s: nodeFailure() = %t, want %t", name, got, tt.want)
		}
	}
}

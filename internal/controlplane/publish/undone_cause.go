package publish

import (
	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/safeguard/verdict"
	"github.com/guardyn-edge/guardyn/zone"
)

// nodeFailure reports whether the rollout ended because of nodes, the control plane or the store.
// The same change can then be tried again without new consent. It is false if an operator ended the
// rollout, or if the change may be the cause, as when a node crashes while it serves the change.
func (o rolloutOutcome) nodeFailure() bool {
	if o.harm != nil || o.State == barrier.Aborted && len(o.blame) > 0 ||
		o.State == barrier.Reverted && (o.trial == nil || o.trial.Verdict == verdict.Harmful) {
		return false
	}
	switch o.Resolution().Reason {
	case barrier.ReasonRestarted, barrier.ReasonDeadline, barrier.ReasonDeadman, barrier.ReasonRoster, barrier.ReasonBuild:
		return true
	case barrier.ReasonNack:
		return o.acked // the refusal names no zone, and another node could build the change
	case barrier.ReasonFailed:
		return restsOnNodeFailure(o.trial) // otherwise on_inconclusive reverted it
	}
	return false
}

// interruptedByBake reports whether the rollout was ended to make way for a bake's rollback.
func (o rolloutOutcome) interruptedByBake() bool {
	by, ok := o.DecidedByOperator()
	return ok && by == model.Actor(model.Principal{})
}

// blamesOthers reports whether the trial attributed all the harm that it found to other zones.
func (o rolloutOutcome) blamesOthers(name zone.Name) (others bool) {
	if _, byOperator := o.DecidedByOperator(); byOperator || o.trial == nil {
		return false
	}
	for _, f := range o.trial.Findings {
		if f.Verdict != verdict.Harmful {
			continue
		}
		if f.Zone == "" || f.Zone == name.String() {
			return false
		}
		others = true
	}
	return others
}

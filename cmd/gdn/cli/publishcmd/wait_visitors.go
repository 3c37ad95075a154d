package publishcmd

import (
	"context"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
)

// visitorWait is enough for a busy site to get a request, and for its node to report the failure.
const visitorWait = 500 * time.Millisecond

// awaitVisitors runs between printing a result and reading the problems that follow it.
//
// A node reports what it can find by itself, such as a missing directory, before it acknowledges a
// version. But only a request finds a failing backend, and none may ever come, so there is no report
// to wait for. For example, a first version gets no replay, and its dead origin shows with the first
// visitor. So a publication gets visitorWait if its checks have left a doubt and it had no trial.
func (a *Publisher) awaitVisitors(ctx context.Context, res liveResult) {
	hasWarnings := res.change != nil && len(res.change.Warnings) > 0
	if (a.inDoubt || hasWarnings) && !res.hadTrial() {
		wait.Sleep(ctx, visitorWait)
	}
}

// leavesDoubt reports whether the replay of a plan has predicted failures, or could not rule them out.
func leavesDoubt(p *client.Plan) bool {
	if slices.ContainsFunc(p.Zones, mayBringBackend) {
		return true
	}
	impact := p.Impact
	if impact == nil || impact.Nodes == 0 || len(impact.Unreplayed) > 0 {
		return true
	}
	if impact.Harmful || len(evidence.Warnings(impact.Effects)) > 0 {
		return true
	}
	// Replay sees through maintenance, so it does not test an origin that has broken during the pause.
	endsMaintenance := func(e evidence.ImpactEffect) bool { return e.Before == evidence.InMaintenance }
	if slices.ContainsFunc(impact.Effects, endsMaintenance) {
		return true
	}
	return slices.ContainsFunc(impact.Zones, func(z evidence.ZoneCoverage) bool { return z.OptedOut || z.NeedsTrial })
}

// mayBringBackend reports whether a change can add an origin or a function. Replay has no requests for
// a new site, and an origin that accepts its test connection can still fail them.
func mayBringBackend(z plan.ZoneChange) bool {
	isBackend := func(l plan.Line) bool { return l.Kind == "pools" || l.Kind == "functions" }
	return z.Action == plan.ActionAdd || slices.ContainsFunc(z.Lines, isBackend)
}

package rollout

import (
	"cmp"
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// The trial and bake of a safe change, unless the request or the cluster's settings say otherwise.
const (
	safeWindow = 10 * time.Minute
	safeSoak   = 5 * time.Second
	safeStages = "1,25%,100%"
	safeBake   = "30m"
)

// Scrutiny is how closely a safe change must be observed after replay.
type Scrutiny int

const (
	ReplayOnly Scrutiny = iota // replay has judged it
	needsBake                  // no traffic has shown whether it is harmful
	NeedsTrial                 // its effect depends on how a backend responds
)

// CheckAccepted validates the acceptances of a request.
func CheckAccepted(accepted []string) *model.Problem {
	if len(accepted) > evidence.MaxAccepted {
		return model.NewProblem("accept", "accept_invalid", "a change can accept at most %d effects; publish fewer zones at a time", evidence.MaxAccepted)
	}
	for _, text := range accepted {
		if _, err := evidence.ParseAcceptance(text); err != nil {
			return model.NewProblem("accept", "accept_invalid", "%v", err)
		}
	}
	return nil
}

// CheckSafe validates the rollout options, which may be nil, and the acceptances of a safe request.
func (s *Settings) CheckSafe(ctx context.Context, r *RolloutRequest, accepted []string) error {
	if err := model.JoinProblems(CheckAccepted(accepted), r.safeConflict()); err != nil {
		return err
	}
	return s.checkTrial(ctx, r)
}

// safeConflict returns a problem if r, which may be nil, has an option that a safe request cannot have.
func (r *RolloutRequest) safeConflict() *model.Problem {
	switch {
	case r == nil:
	case r.AcceptImpact:
		return model.NewProblem("accept_impact", "safe_conflict", "a safe apply accepts single effects: replace --accept-impact with --accept=ID, or omit --safe")
	case r.Mode != "", r.ConfirmWindow != nil && *r.ConfirmWindow == 0:
		return model.NewProblem("rollout", "safe_conflict", "a safe apply picks its own method: omit --direct, --coordinated and --confirm-window 0, or omit --safe")
	}
	return nil
}

// Floor returns the options that select the cluster's own method, which a safe change never weakens.
func Floor(r *RolloutRequest) *RolloutRequest {
	return &RolloutRequest{Override: model.Given(r, RolloutRequest{}).Override}
}

// leavesSoakOpen reports whether no operator has chosen the cluster's soak.
func (c ClusterSettings) leavesSoakOpen() bool {
	return c.ConfirmWindow == 0 && c.Soak == barrier.DefaultSoak
}

// trialFor returns r with the options of a safe trial that neither r nor c sets.
func (c ClusterSettings) trialFor(r RolloutRequest) *RolloutRequest {
	r.Mode = RolloutCoordinated
	if c.leavesSoakOpen() {
		r.Soak = cmp.Or(r.Soak, new(safeSoak))
	}
	c.Soak = model.Given(r.Soak, c.Soak)
	if c.ConfirmWindow == 0 {
		r.ConfirmWindow = cmp.Or(r.ConfirmWindow, new(min(max(safeWindow, 4*evidence.Patience*c.Soak), barrier.MaxWindow)))
	}
	c.ConfirmWindow = model.Given(r.ConfirmWindow, c.ConfirmWindow)
	if c.Policy.MostStages() < 2 && c.stageWindowProblem(3) == nil {
		r.Trial.Stages = cmp.Or(r.Trial.Stages, new(safeStages))
	}
	if c.Policy.BakeTime() == 0 {
		r.Trial.Bake = cmp.Or(r.Trial.Bake, new(safeBake))
	}
	return &r
}

// checkTrial returns the problems of the options that a safe request has for its trial, if it gets
// one. r may be nil.
func (s *Settings) checkTrial(ctx context.Context, r *RolloutRequest) error {
	if r == nil {
		return nil
	}
	settings, err := s.Cluster(ctx)
	if err != nil {
		return err
	}
	h := &Method{ClusterSettings: settings}
	problems := append(h.take(settings.trialFor(*r)), h.stageWindowProblem(h.Policy.MostStages()))
	h.Unmet = settings.unmetBy(h.ClusterSettings)
	return cmp.Or(model.JoinProblems(problems...), model.JoinProblems(h.Weakness()))
}

// Strengthen returns the method for safe changes that need the given scrutiny. floor is the cluster's
// method, and r holds their options. Its errors are those of resolve.
func (s *Settings) Strengthen(ctx context.Context, floor *Method, r *RolloutRequest, need Scrutiny) (*Method, error) {
	settings, err := s.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	onlyWarns := r.Trial.Bake == nil && settings.Policy.BakeTime() == 0 // nobody has requested the bake
	trial := settings.trialFor(*r)
	// A cluster that is set to coordinate every change promises all of the cohort or none.
	presentOnly := !floor.Coordinated()
	resolveTrial := func(options *RolloutRequest) (*Method, error) {
		h, err := s.resolve(ctx, options, presentOnly)
		if h == nil {
			return nil, err
		}
		h.onlyWarns = onlyWarns
		defaultSoak := r.Soak == nil && settings.leavesSoakOpen()
		if defaultSoak && len(h.stages) == shortStages {
			h.Soak = shortSoak
		}
		return h, err
	}
	switch {
	case need == ReplayOnly && floor.ConfirmWindow == 0:
		return floor, nil
	case need == ReplayOnly:
		return resolveTrial(r)
	case floor.Coordinated():
		return resolveTrial(trial)
	case need == NeedsTrial:
		census, err := s.presence.Census(ctx)
		if err != nil {
			return nil, err
		}
		if len(census.Members()) > 0 {
			return resolveTrial(trial)
		}
	}
	watched := *floor
	watched.onlyWarns = onlyWarns
	watched.Margin = model.Given(r.Margin, floor.Margin)
	watched.Watch = settings.Policy.With(PolicyEdit{TrialEdit: trial.Trial}).BakeTime()
	return &watched, nil
}

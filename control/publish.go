package control

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/config/gitops"
	"github.com/guardyn-edge/guardyn/internal/controlplane/autopublish"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/controlplane/status"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// Evidence collects what nodes observe about changes.
type Evidence struct{ s *Service }

// Evidence returns the Evidence of s.
func (s *Service) Evidence() *Evidence { return &Evidence{s} }

// Reviewer compares configurations.
type Reviewer struct{ s *Service }

// NewReviewer returns the Reviewer of s.
func NewReviewer(s *Service) Reviewer { return Reviewer{s} }

// ZoneHistory reads and restores the published versions of a zone.
type ZoneHistory struct{ s *Service }

// NewZoneHistory returns the ZoneHistory of s.
func NewZoneHistory(s *Service) ZoneHistory { return ZoneHistory{s} }

// Retention deletes old history on request.
type Retention struct{ s *Service }

// NewRetention returns the Retention of s.
func NewRetention(s *Service) Retention { return Retention{s} }

// AutoPublisher publishes pending changes that are valid and not disruptive.
type AutoPublisher struct{ impl *autopublish.Publisher }

// NewAutoPublisher calls [controlplane.Plane.NewAutoPublisher].
func NewAutoPublisher(s *Service) *AutoPublisher {
	return &AutoPublisher{s.plane().NewAutoPublisher()}
}

// Notifier delivers rollout events at least once.
type Notifier struct{ impl *rollout.Notifier }

// NewNotifier calls [rollout.Services.NewNotifier].
func NewNotifier(svc *Service, store EventStore, send func(context.Context, RolloutEvent) error) *Notifier {
	return &Notifier{svc.plane().Rollout().NewNotifier(store, send)}
}

// ChangedZones calls [model.ChangedZones].
func ChangedZones(parent, next *snapshot.Snapshot) []ChangedZone {
	return model.ChangedZones(parent, next)
}

// ConfigStatus is ZoneStatus for all of the caller's zones.
func (s *Service) ConfigStatus(ctx context.Context, p Principal) (ConfigStatus, error) {
	return s.ZoneStatus(ctx, p, "")
}

// Plan is [Reviewer.Plan] for all zones.
func (s *Service) Plan(ctx context.Context, p Principal) (PlanReport, error) {
	return s.PlanScope(ctx, p, nil, false)
}

// PlanHolding is Plan for an apply with HoldBroken.
func (s *Service) PlanHolding(ctx context.Context, p Principal) (PlanReport, error) {
	return s.PlanScope(ctx, p, nil, true)
}

// PlanScope is Plan for an apply with the given Scope, which may be nil, and HoldBroken.
func (s *Service) PlanScope(ctx context.Context, p Principal, scope *Scope, holdBroken bool) (PlanReport, error) {
	return NewReviewer(s).Plan(ctx, p, PlanRequest{Scope: scope, HoldBroken: holdBroken})
}

// Apply calls [publish.Applier.Apply].
func (s *Service) Apply(ctx context.Context, p Principal, r ApplyRequest) (ApplyResult, error) {
	return s.plane().Publish().Applier.Apply(ctx, p, r)
}

// Mode calls [autopublish.Publisher.Mode].
func (x *AutoPublisher) Mode(ctx context.Context, p Principal, workspace string) (string, error) {
	return x.impl.Mode(ctx, p, workspace)
}

// Run calls [autopublish.Publisher.Run].
func (x *AutoPublisher) Run(ctx context.Context) {
	x.impl.Run(ctx)
}

// SetMode calls [autopublish.Publisher.SetMode].
func (x *AutoPublisher) SetMode(ctx context.Context, p Principal, workspace, mode string) error {
	return x.impl.SetMode(ctx, p, workspace, mode)
}

// Step calls [autopublish.Publisher.Step].
func (x *AutoPublisher) Step(ctx context.Context) error {
	return x.impl.Step(ctx)
}

// Decided calls [rollout.Decider.Decided].
func (s *Service) Decided(ctx context.Context, f DecisionFacts) (Decision, error) {
	return s.plane().Rollout().Decider.Decided(ctx, f)
}

// MemberStore calls [rollout.Decider.MemberStore].
func (s *Service) MemberStore(cohort barrier.Store) barrier.Store {
	return s.plane().Rollout().Decider.MemberStore(cohort)
}

// Supervise calls [rollout.Decider.Supervise].
func (s *Service) Supervise(o barrier.CoordinatorOptions) barrier.CoordinatorOptions {
	return s.plane().Rollout().Decider.Supervise(o)
}

// Of calls [rollout.Evidence.Of].
func (x *Evidence) Of(ctx context.Context, p Principal, r *Rollout) (*RolloutEvidence, error) {
	return x.s.plane().Rollout().Evidence.Of(ctx, p, r)
}

// Report calls [rollout.Evidence.Report].
func (x *Evidence) Report(ctx context.Context, p Principal, id string, r NodeEvidence) (TrialTerms, error) {
	return x.s.plane().Rollout().Evidence.Report(ctx, p, id, r)
}

// Terms calls [rollout.Evidence.Terms].
func (x *Evidence) Terms(ctx context.Context, p Principal, id string) (TrialTerms, error) {
	return x.s.plane().Rollout().Evidence.Terms(ctx, p, id)
}

// Prune calls [history.History.Prune].
func (x Retention) Prune(ctx context.Context, p Principal, r PruneRequest) (PruneResult, error) {
	return x.s.plane().History().History.Prune(ctx, p, r)
}

// History calls [history.History.List].
func (s *Service) History(ctx context.Context, p Principal, page Page) (Listing[SnapshotRow], error) {
	return s.plane().History().History.List(ctx, p, page)
}

// Run calls [rollout.Notifier.Run].
func (x *Notifier) Run(ctx context.Context) {
	x.impl.Run(ctx)
}

// PendingPreviews calls [rollout.Previews.PendingPreviews].
func (x *Evidence) PendingPreviews(ctx context.Context, p Principal, seen string, wait time.Duration) (PendingPreviews, error) {
	return x.s.plane().Rollout().Previews.PendingPreviews(ctx, p, seen, wait)
}

// SignedPreview calls [rollout.Previews.SignedPreview].
func (x *Evidence) SignedPreview(ctx context.Context, p Principal, id string) (string, error) {
	return x.s.plane().Rollout().Previews.SignedPreview(ctx, p, id)
}

// Recover calls [publish.Recovery.Recover].
func (s *Service) Recover(ctx context.Context, p Principal, r RecoverRequest) (RecoverResult, error) {
	return s.plane().Publish().Recovery.Recover(ctx, p, r)
}

// PlanImpact calls [history.Reviewer.PlanImpact].
func (x *Evidence) PlanImpact(ctx context.Context, p Principal, req PlanRequest) (PlanReport, error) {
	return x.s.plane().History().Reviewer.PlanImpact(ctx, p, req)
}

// Diff calls [history.Reviewer.Diff].
func (x Reviewer) Diff(ctx context.Context, p Principal, from, to uint64, ref string) (*snapshot.Plan, error) {
	return x.s.plane().History().Reviewer.Diff(ctx, p, from, to, ref)
}

// Pending calls [history.Reviewer.Pending].
func (x Reviewer) Pending(ctx context.Context, p Principal, ref string) (snapshot.ZoneChange, error) {
	return x.s.plane().History().Reviewer.Pending(ctx, p, ref)
}

// Plan calls [history.Reviewer.Plan].
func (x Reviewer) Plan(ctx context.Context, p Principal, req PlanRequest) (PlanReport, error) {
	return x.s.plane().History().Reviewer.Plan(ctx, p, req)
}

// Rollback calls [publish.Rollbacks.Rollback].
func (s *Service) Rollback(ctx context.Context, p Principal, r RollbackRequest) (RollbackResult, error) {
	return s.plane().Publish().Rollbacks.Rollback(ctx, p, r)
}

// AbortRollout calls [rollout.Rollouts.AbortRollout].
func (s *Service) AbortRollout(ctx context.Context, p Principal, id, reason string) (Rollout, error) {
	return s.plane().Rollout().Rollouts.AbortRollout(ctx, p, id, reason)
}

// AwaitRollout calls [rollout.Rollouts.AwaitRollout].
func (s *Service) AwaitRollout(ctx context.Context, p Principal, id, seen string, wait time.Duration) (Rollout, error) {
	return s.plane().Rollout().Rollouts.AwaitRollout(ctx, p, id, seen, wait)
}

// RevertRollout calls [rollout.Rollouts.RevertRollout].
func (s *Service) RevertRollout(ctx context.Context, p Principal, id, reason string) (Rollout, error) {
	return s.plane().Rollout().Rollouts.RevertRollout(ctx, p, id, reason)
}

// Rollout calls [rollout.Rollouts.Get].
func (s *Service) Rollout(ctx context.Context, p Principal, id string) (Rollout, error) {
	return s.plane().Rollout().Rollouts.Get(ctx, p, id)
}

// Rollouts calls [rollout.Rollouts.List].
func (s *Service) Rollouts(ctx context.Context, p Principal, page Page) (Listing[Rollout], error) {
	return s.plane().Rollout().Rollouts.List(ctx, p, page)
}

// ClusterSettings calls [rollout.Settings.ClusterSettings].
func (s *Service) ClusterSettings(ctx context.Context, p Principal) (ClusterSettings, error) {
	return s.plane().Rollout().Settings.ClusterSettings(ctx, p)
}

// PutClusterSettings calls [rollout.Settings.PutClusterSettings].
func (s *Service) PutClusterSettings(ctx context.Context, p Principal, e ClusterSettingsEdit) (ClusterSettings, error) {
	return s.plane().Rollout().Settings.PutClusterSettings(ctx, p, e)
}

// SearchZones calls [status.Status.SearchZones].
func (x Reviewer) SearchZones(ctx context.Context, p Principal, q ZoneSearch) ([]ZoneState, map[string]int, error) {
	found, err := x.s.plane().Status().SearchZones(ctx, p, status.Search{ZoneSearch: q})
	return found.Items, found.Counts, err
}

// ZoneStatus calls [status.Status.ZoneStatus].
func (s *Service) ZoneStatus(ctx context.Context, p Principal, ref string) (ConfigStatus, error) {
	report, err := s.plane().Status().ZoneStatus(ctx, p, ref)
	return report.ConfigStatus, err
}

// States calls [status.Status.StatesAfterSync].
func (x *Syncer) States(ctx context.Context, p Principal, wanted []*gitops.Zone, plan *gitops.Plan) (*ZoneStates, error) {
	return x.s.plane().Status().StatesAfterSync(ctx, p, wanted, plan)
}

// Export calls [history.ZoneHistory.Export].
func (x ZoneHistory) Export(ctx context.Context, p Principal, ref string, version uint64) ([]byte, string, error) {
	return x.s.plane().History().ZoneHistory.Export(ctx, p, ref, version)
}

// Restore calls [history.ZoneHistory.Restore].
func (x ZoneHistory) Restore(ctx context.Context, p Principal, ref string, version uint64, dryRun bool) (*Restored, error) {
	return x.s.plane().History().ZoneHistory.Restore(ctx, p, ref, version, dryRun)
}

// RestoreIf calls [history.ZoneHistory.RestoreIf].
func (x ZoneHistory) RestoreIf(ctx context.Context, p Principal, ref string, version uint64, dryRun bool, fingerprint string) (*Restored, error) {
	return x.s.plane().History().ZoneHistory.RestoreIf(ctx, p, ref, version, dryRun, fingerprint)
}

// Versions calls [history.ZoneHistory.Versions].
func (x ZoneHistory) Versions(ctx context.Context, p Principal, ref string, all bool, page Page) (Listing[ZoneVersion], error) {
	return x.s.plane().History().ZoneHistory.Versions(ctx, p, ref, all, page)
}

// Zones calls [history.ZoneHistory.Zones].
func (x ZoneHistory) Zones(ctx context.Context, p Principal, version uint64) ([]string, error) {
	return x.s.plane().History().ZoneHistory.Zones(ctx, p, version)
}

package control

import (
	"context"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/snapshot"
)

// PlanReport describes what an apply would do. Live is nil before the first publication.
type PlanReport struct {
	Plan *snapshot.Plan // includes build warnings
	Live *SnapshotRow
	// Ahead, if non-nil, is the node whose newer activation blocks signing.
	Ahead *AheadNode
}

// Plan builds the saved configuration and compares it with the live snapshot. It returns a
// *ProblemsError if the build fails. The caller must be an operator.
func (s *Service) Plan(ctx context.Context, p Principal) (PlanReport, error) {
	if err := p.operates(); err != nil {
		return PlanReport{}, err
	}
	return s.report(ctx, false)
}

// PlanHolding is like Plan for an apply with HoldBroken. An invalid zone stays at its live
// configuration, or is omitted if it has none. Plan.Held lists these zones and their problems.
func (s *Service) PlanHolding(ctx context.Context, p Principal) (PlanReport, error) {
	if err := p.operates(); err != nil {
		return PlanReport{}, err
	}
	return s.report(ctx, true)
}

func (s *Service) report(ctx context.Context, hold bool) (PlanReport, error) {
	done, err := s.buildSlot(ctx)
	if err != nil {
		return PlanReport{}, err
	}
	defer done()
	pre, err := s.preview(ctx, hold)
	if err != nil {
		return PlanReport{}, err
	}
	return PlanReport{Plan: pre.plan, Live: pre.live, Ahead: pre.platform.Ahead}, nil
}

// buildSlot waits for a free build slot. The caller must call done to release it.
func (s *Service) buildSlot(ctx context.Context) (done func(), err error) {
	select {
	case s.builds <- struct{}{}:
		return func() { <-s.builds }, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("waiting for a build: %w", ctx.Err())
	}
}

// preview is a build of the saved configuration and the state it was compared with. It still
// carries the live version number.
type preview struct {
	platform Platform     // read before the zones; must be unchanged at publication
	live     *SnapshotRow // nil if nothing is published
	snap     *snapshot.Snapshot
	plan     *snapshot.Plan
}

// preview builds and diffs the saved configuration without allocating a version. The caller must
// hold a build slot.
func (s *Service) preview(ctx context.Context, hold bool) (preview, error) {
	platform, live, err := s.readLive(ctx)
	if err != nil {
		return preview{}, err
	}
	zones, err := s.store.ReadConfiguration(ctx)
	if err != nil {
		return preview{}, fmt.Errorf("reading the configuration: %w", err)
	}
	old, err := s.openLive(ctx, live)
	if err != nil {
		return preview{}, err
	}
	check, err := s.fleetCheck(ctx)
	if err != nil {
		return preview{}, err
	}
	snap, warnings, held, err := s.build(zones, old, hold, check)
	if err != nil {
		return preview{}, err
	}
	plan := s.diff(live, old, snap)
	plan.Warnings = append(plan.Warnings, warnings...)
	plan.Held = held
	return preview{platform: platform, live: live, snap: snap, plan: plan}, nil
}

// previewOf returns the preview of the content that r publishes.
func (s *Service) previewOf(ctx context.Context, r *ApplyRequest) (preview, error) {
	if !r.LiveOnly {
		return s.preview(ctx, r.HoldBroken)
	}
	platform, live, err := s.readLive(ctx)
	if err != nil {
		return preview{}, err
	}
	if live == nil {
		return preview{}, malformed("", "", "nothing_live", "there is no live snapshot to sign; publish one with gdn apply")
	}
	snap, err := s.openLive(ctx, live)
	if err != nil {
		return preview{}, err
	}
	return preview{platform: platform, live: live, snap: snap, plan: s.diff(live, snap, snap)}, nil
}

// diff returns the plan from the live snapshot old to next. A new signing key counts as a change.
func (s *Service) diff(live *SnapshotRow, old, next *snapshot.Snapshot) *snapshot.Plan {
	plan := snapshot.Diff(old, next)
	if live != nil && live.KeyID != s.key.ID() {
		plan.SigningKey = &snapshot.KeyChange{From: string(live.KeyID), To: string(s.key.ID())}
		plan.Changes++
	}
	return plan
}

// build validates zones and builds a snapshot with the metadata of old. If hold is set, invalid
// zones retain their configuration from old.
func (s *Service) build(zones []snapshot.ZoneInput, old *snapshot.Snapshot, hold bool, check zoneCheck) (
	snap *snapshot.Snapshot, warnings []snapshot.Problem, held []snapshot.HeldZone, err error,
) {
	var meta snapshot.Meta
	if old != nil {
		meta = old.Meta()
	}
	began := time.Now()
	in := snapshot.Input{Zones: zones, Now: s.now(), AllowedOrigins: s.allowedOrigins, Live: old, Check: check}
	if hold {
		snap, warnings, held, err = snapshot.BuildHolding(in, meta)
	} else {
		snap, warnings, err = snapshot.Build(in, meta)
	}
	s.count.builds.Add(1)
	s.count.buildNanos.Add(uint64(time.Since(began)))
	if err != nil {
		return nil, warnings, nil, buildProblems(err)
	}
	return snap, warnings, held, nil
}

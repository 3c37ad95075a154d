package publish

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
)

// RecoverRequest is a request to recover after a database restore. BumpEpoch or Adopt must be set.
type RecoverRequest struct {
	BumpEpoch bool
	// Message is recorded in the audit log. It is at most MaxMessage bytes of UTF-8.
	Message string
	// Adopt raises the epoch if necessary, and takes back the lost version that nodes serve. It
	// publishes that content as a new version, and replaces the saved zones in which it differs from
	// the database's live version.
	Adopt bool
	// AcceptDisruption lets Adopt take a lost version whose generation the database has passed.
	AcceptDisruption bool
	// DryRun makes Adopt only describe its edits.
	DryRun bool
}

// RecoverResult describes a completed recovery. Ahead is the proof that had blocked signing, if
// any.
type RecoverResult struct {
	EpochBefore uint64
	Epoch       uint64
	Ahead       *model.AheadNode
	// Adopted describes the lost version and the edits to the saved rows. Version is its new number.
	// Both are set only by Adopt.
	Adopted *history.Restored
	Version uint64
}

// actionRecover is the audit log action for a recovery.
const actionRecover = "config.recover"

// Recovery lets publishing resume after the database has lost history.
type Recovery struct {
	store    Store
	log      *slog.Logger
	audit    *access.AuditLog
	state    *live.State
	settings *rollout.Settings
	builder  *build.Builder
	pipeline *pipeline
	queue    *Queue
	restorer *history.Restorer
}

// Recover raises the epoch after the database is restored from an old backup, which clears
// AheadNodeError. Later activations supersede all those of earlier epochs, and version numbers that
// a node proved are not reused. Nodes move to the new epoch at the next apply, which publishes even
// if nothing else changed. The changes that were unfinished in the restored database end, and
// Recover returns up to a page of them.
//
// The caller must be an operator. Recover returns ErrConflict if a concurrent recovery commits
// first, and a *RolloutOpenError while a rollout is open.
func (s *Recovery) Recover(ctx context.Context, p model.Principal, r RecoverRequest) (_ RecoverResult, ended []*change.Change, _ error) {
	res, err := s.recoverWith(ctx, p, r)
	if err != nil || res.Epoch == res.EpochBefore {
		return res, nil, err
	}
	ended, err = s.queue.recent(ctx, change.Filter{LostIn: res.Epoch})
	if err != nil { // the recovery stands
		s.log.Warn("could not list the changes that the recovery ended; see gdn change list", "error", err)
	}
	return res, ended, nil
}

func (s *Recovery) recoverWith(ctx context.Context, p model.Principal, r RecoverRequest) (RecoverResult, error) {
	if err := model.RequireOperator(p); err != nil {
		return RecoverResult{}, err
	}
	var kind *model.Problem
	if !r.BumpEpoch && !r.Adopt {
		kind = &model.Problem{Object: "bump_epoch", Code: "recovery_unspecified", Message: "no recovery method given: set bump_epoch to raise the epoch, or adopt to keep the lost version"}
	}
	if r.DryRun && !r.Adopt {
		kind = &model.Problem{Object: "dry_run", Code: "malformed", Message: "a dry run applies only to adopt; raising the epoch changes no zone"}
	}
	if err := model.JoinProblems(kind, model.CheckMessage(r.Message)); err != nil {
		return RecoverResult{}, err
	}
	method := s.recoverEpoch
	if r.Adopt {
		method = s.adopt
	}
	res, err := method(ctx, p, r)
	if r.DryRun {
		return res, err
	}
	if err != nil {
		s.audit.RecordRefusal(ctx, p, actionRecover, "", err)
		return RecoverResult{}, err
	}
	s.log.Warn("database recovery recorded: the epoch was raised, so publishing can resume",
		"from", res.EpochBefore, "to", res.Epoch, "by", model.Actor(p))
	// Refresh the cached state. Plane.Run retries if this fails.
	_, err = s.state.Refresh(ctx)
	if err := errors.Join(err, s.state.Restore.Update(ctx)); err != nil {
		s.log.Warn("could not reload the live snapshot after recovery", "error", err)
	}
	return res, nil
}

func (s *Recovery) recoverEpoch(ctx context.Context, p model.Principal, r RecoverRequest) (RecoverResult, error) {
	// A restore that is noticed only afterwards would hold the new epoch.
	if err := s.state.Restore.Update(ctx); err != nil {
		return RecoverResult{}, err
	}
	platform, err := s.state.CheckedPlatform(ctx)
	if err != nil {
		return RecoverResult{}, fmt.Errorf("reading the platform state: %w", err)
	}
	res := RecoverResult{EpochBefore: platform.Epoch, Epoch: platform.Epoch + 1, Ahead: platform.Ahead}
	b := model.EpochBump{SeenEpoch: platform.Epoch}
	told := map[string]any{"before": platform.Epoch, "message": r.Message}
	if a := platform.Ahead; a != nil {
		res.Epoch = max(res.Epoch, a.Epoch+1)
		b.Version, b.Generation = a.Version, a.Generation
		told["node"], told["node_epoch"], told["node_generation"], told["node_version"] = a.Node, a.Epoch, a.Generation, a.Version
	}
	b.Epoch = res.Epoch
	b.Audit = s.audit.Entry(p, "", actionRecover, fmt.Sprintf("epoch %d", res.Epoch))
	b.Audit.Detail = model.AuditDetail(told)
	if err := s.store.BumpEpoch(ctx, b); err != nil {
		return RecoverResult{}, fmt.Errorf("recovering: %w", err)
	}
	return res, nil
}

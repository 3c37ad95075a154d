package node

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/node/internal/edits"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// hold keeps the host on an earlier snapshot. The agent goes on installing activations without
// swapping them in, so its marks still rise, and a release needs no control plane.
type hold struct {
	on    *installed      // what the host serves
	over  seal.Activation // the snapshot with the held-back edits
	edits edits.Set       // between the two
}

func newHold(on, over *installed) *hold {
	return &hold{on: on, over: over.Activation(), edits: edits.Between(on.Snapshot(), over.Snapshot())}
}

// endsWith reports whether i makes the hold unnecessary. Neither a trial nor the node's own revert of
// one does, because the cohort may still decide otherwise.
func (h *hold) endsWith(i *installed) bool {
	if i.provisional() || compareActivations(i.Activation(), h.over) <= 0 {
		return false
	}
	return !h.edits.AnyIn(i.Snapshot())
}

// errHeld is why a held node takes no part in trials.
var errHeld = errors.New("this node is held on an earlier version")

// HoldRequest begins, moves or ends a hold.
type HoldRequest struct {
	// Version selects one of the stored snapshots. Zero selects the one that is already held, or else
	// the last one with other content.
	Version uint64 `json:"version,omitzero"`
	// Release ends the hold instead, if there is one.
	Release bool `json:"release,omitzero"`
	// DryRun only describes the result.
	DryRun bool `json:"dry_run,omitzero"`
}

// HoldResult describes the effect of a HoldRequest.
type HoldResult struct {
	// From and To are the versions served before and after the request, and Plan is their difference.
	From uint64         `json:"from"`
	To   uint64         `json:"to"`
	Plan *snapshot.Plan `json:"plan"`
	// WasHeld reports whether the node was held before the request.
	WasHeld bool `json:"was_held"`
	// Stored lists the versions on which the node can be held, most recent first.
	Stored []uint64 `json:"stored"`
	// Unsaved, if set, is the disk error because of which a restart would reverse the request.
	Unsaved string `json:"unsaved,omitempty"`
}

// Hold serves one of the node's last confirmed snapshots until it is released, or until a confirmed
// activation has none of the edits that it holds back. It needs neither a control plane nor free disk
// space. Only the machine's administrator should be able to reach it.
func (a *Agent) Hold(ctx context.Context, req HoldRequest) (HoldResult, error) {
	a.work.Lock()
	defer a.work.Unlock()
	if a.home == nil {
		return HoldResult{}, errors.New("this node has no configuration yet")
	}
	earlier := a.earlier()
	from := a.visible()
	to, err := a.holdTarget(req, earlier)
	if err != nil {
		return HoldResult{}, err
	}
	res := HoldResult{
		From: from.Activation().Version, To: to.Activation().Version, Plan: snapshot.Diff(from.Snapshot(), to.Snapshot()),
		WasHeld: a.hold != nil, Stored: versionsOf(earlier),
	}
	if req.DryRun {
		return res, nil
	}
	var next *hold
	switch {
	case req.Release:
	case to == from:
		next = a.hold
	case to.Activation().ContentHash != a.home.Activation().ContentHash:
		// The mistake is older than any trial, whose edits must not prolong the hold.
		next = newHold(to, a.home)
	default:
		next = newHold(to, a.served)
	}
	if next != a.hold {
		if err := a.setHold(ctx, next, to); err != nil {
			return HoldResult{}, err
		}
		a.report(nil)
		a.nudge()
	}
	if err := a.recordHold(); err != nil {
		res.Unsaved = err.Error()
	}
	return res, nil
}

// holdTarget returns the snapshot that the host must serve after req.
func (a *Agent) holdTarget(req HoldRequest, earlier []seal.Activation) (*installed, error) {
	requested := func(act seal.Activation) bool { return req.Version == 0 || req.Version == act.Version }
	switch {
	case req.Release:
		return a.served, nil
	case a.hold != nil && requested(a.hold.on.Activation()):
		return a.hold.on, nil
	case len(earlier) == 0:
		return nil, fmt.Errorf("this node stores no earlier version that differs from %d; run gdn undo once the control plane is back",
			a.served.Activation().Version)
	}
	i := slices.IndexFunc(earlier, requested)
	if i < 0 {
		return nil, fmt.Errorf("version %d is not among the earlier versions that this node stores; choose one of %v", req.Version, versionsOf(earlier))
	}
	target, err := a.openStored(slotName(earlier[i]), a.served)
	if err != nil {
		return nil, fmt.Errorf("read version %d: %w; choose another of %v", earlier[i].Version, err, versionsOf(earlier))
	}
	return target, nil
}

func versionsOf(activations []seal.Activation) (versions []uint64) {
	for _, act := range activations {
		if !slices.Contains(versions, act.Version) { // a rollback activates a version again
			versions = append(versions, act.Version)
		}
	}
	return versions
}

// setHold replaces the hold with h, which may be nil, and makes the host serve target.
func (a *Agent) setHold(ctx context.Context, h *hold, target *installed) error {
	// The node has compiled target before, so the attempt need not be recorded on disk.
	act := target.Activation()
	prepared, err := a.compile(ctx, target.Candidate(), act.Epoch, act.Generation)
	if err != nil {
		return fmt.Errorf("load version %d: %w", act.Version, err)
	}
	a.hold = h
	a.show(target, prepared)
	return nil
}

// visible returns the snapshot that the host serves, or nil.
func (a *Agent) visible() *installed {
	if a.hold != nil {
		return a.hold.on
	}
	return a.served
}

// HeldBack returns the snapshot that the node would serve without its hold, or nil if there is none.
// A Replayer applies previews to it, or the held-back edits would count as effects of each change.
func (a *Agent) HeldBack() *snapshot.Snapshot { return a.heldBack.Load() }

// holdRemedy says how to take back the held-back edits. A plain gdn undo would choose a later change.
func (a *Agent) holdRemedy() string {
	on, over := a.hold.on.Activation(), a.hold.over
	recovered := a.served != nil && a.served.Activation().Epoch > over.Epoch
	switch {
	case recovered, a.Status().Ahead, over.Kind == seal.KindRollback:
		// The database may have lost the version, and a rollback has no version of its own.
		return "reverse the edits that gdn node release --dry-run lists and run gdn apply --direct"
	case over.Version > on.Version+1:
		return fmt.Sprintf("run gdn undo v%d and likewise for each published version after v%d", over.Version, on.Version)
	}
	return fmt.Sprintf("run gdn undo v%d", over.Version)
}

// holdError describes the hold in a form that control planes of every release display.
func (a *Agent) holdError() *AckError {
	newest := a.hold.over.Version
	if a.served != nil {
		newest = a.served.Activation().Version
	}
	return &AckError{Code: nodeproto.CodeHeld, Version: newest, Message: fmt.Sprintf(
		"held on version %d until the later edits up to version %d are undone; %s, or run gdn node release on the node",
		a.hold.on.Activation().Version, a.hold.over.Version, a.holdRemedy())}
}

// describeHold makes ack name the held snapshot instead of the installed one.
func (a *Agent) describeHold(ack *Ack) {
	if a.hold == nil {
		return
	}
	ack.Held = true
	if ack.Error != nil && ack.Error.Code == nodeproto.CodeHeld {
		ack.Error = a.holdError() // the remedy changes when the control plane loses history
	}
	equivocation := ack.Error != nil && ack.Error.Code == seal.CodeEquivocation
	if a.Status().Ahead || equivocation {
		return // the control plane needs the newest activation as proof that it has lost history
	}
	act := a.hold.on.Activation()
	ack.Version, ack.Generation, ack.Epoch, ack.ContentHash = act.Version, act.Generation, act.Epoch, act.ContentHash
	ack.Activation = a.hold.on.proof
}

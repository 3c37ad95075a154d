package node

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
)

var errNoConfiguration = errors.New("this node has no configuration yet")

// listAdvice ends the errors about a version that cannot be used.
const listAdvice = "gdn node hold --list shows the stored changes"

// HoldRequest begins, replaces or ends a hold. The zero value reverts the newest change, unless the
// node is already on hold. Dynamic updates are not changes, and stay. It also looks past renewed certificates.
type HoldRequest struct {
	// Version reverts every change after one of the stored snapshots.
	Version uint64 `json:"version,omitzero"`
	// Undo reverts only the StoredChange with this version. It needs Config.PrepareHeld.
	Undo uint64 `json:"undo,omitzero"`
	// Release ends the hold instead, if there is one.
	Release bool `json:"release,omitzero"`
	// DryRun only describes the result.
	DryRun bool `json:"dry_run,omitzero"`
	// List changes nothing, and returns only HoldResult.Changes.
	List bool `json:"list,omitzero"`
}

// HoldResult describes the effect of a HoldRequest.
type HoldResult struct {
	// From and To are the versions that the node reports before and after the request. On hold, it
	// reports the one before the held-back edits. Plan is the change in what it serves.
	From uint64         `json:"from"`
	To   uint64         `json:"to"`
	Plan *snapshot.Plan `json:"plan"`
	// Serves describes the result of a hold, as in "v17 without the edits of v16".
	Serves string `json:"serves,omitempty"`
	// Lifts has a clause for each protection that the request may lift, in any zone.
	Lifts []string `json:"lifts,omitempty"`
	// Replaced describes the edits that are not reverted, because later changes have replaced them.
	Replaced []string `json:"replaced,omitempty"`
	// WasHeld reports whether the node was held before the request.
	WasHeld bool `json:"was_held"`
	// Stored lists the versions on which the node can be held, most recent first.
	Stored []uint64 `json:"stored"`
	// Changes has all stored changes for List, and the last few for a dry run of the zero request.
	// The most recent comes first, or for that dry run the one that it would revert.
	Changes []StoredChange `json:"changes,omitempty"`
	// Unsaved, if set, is the disk error because of which a restart would reverse the request.
	Unsaved string `json:"unsaved,omitempty"`
}

// Hold reverts recent edits on this node until it is released, or until a confirmed activation has
// none of them. It needs neither a control plane nor free disk space. Only the machine's administrator
// should be able to reach it.
//
// It refuses to revert one change if the result is unclear or invalid, or lifts a protection that
// the change did not add.
func (a *Agent) Hold(ctx context.Context, req HoldRequest) (HoldResult, error) {
	if req.List {
		changes, err := a.listChanges(ctx, math.MaxInt, false)
		return HoldResult{Changes: changes}, err
	}
	res, err := a.changeHold(ctx, req)
	if err == nil && req == (HoldRequest{DryRun: true}) {
		// The newest change may not be the mistake.
		res.Changes, err = a.listChanges(ctx, recentSlots, true)
	}
	return res, err
}

func (a *Agent) changeHold(ctx context.Context, req HoldRequest) (HoldResult, error) {
	a.work.Lock()
	defer a.work.Unlock()
	if a.home == nil {
		return HoldResult{}, errNoConfiguration
	}
	next, err := a.requestedHold(req)
	if err != nil {
		return HoldResult{}, err
	}
	from, to := a.contentUnder(a.hold), a.contentUnder(next)
	res := HoldResult{
		From: from.Meta().Version, To: to.Meta().Version, Plan: snapshot.Diff(from, to),
		WasHeld: a.hold != nil, Stored: versionsOf(a.earlier()),
	}
	a.review(&res, next)
	if req.DryRun {
		return res, nil
	}
	if next != a.hold {
		if err := a.setHold(ctx, next); err != nil {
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

// requestedHold returns the hold that the node must have after req, or nil.
func (a *Agent) requestedHold(req HoldRequest) (*hold, error) {
	switch {
	case req.Release:
		return nil, nil
	case req.Undo != 0 && req.Version != 0:
		return nil, errors.New("a hold takes back either one change or all changes after a version, not both")
	case req.Undo != 0:
		return a.holdOfChange(req.Undo)
	case req.Version == 0 && a.hold != nil:
		return a.hold, nil
	}
	return a.holdOnVersion(req.Version)
}

// holdOnVersion returns a hold of all changes after a version, or of the newest change if version is 0.
func (a *Agent) holdOnVersion(version uint64) (*hold, error) {
	earlier, over := a.earlier(), a.lastEdited()
	i := slices.IndexFunc(earlier, func(act seal.Activation) bool {
		return version == act.Version || (version == 0 && compareActivations(act, over) < 0 && act.ContentHash != over.ContentHash)
	})
	switch {
	case len(earlier) == 0, i < 0 && version == 0:
		return nil, fmt.Errorf("this node stores no earlier version that differs from %d; run gdn undo once the control plane is back", over.Version)
	case i < 0:
		return nil, fmt.Errorf("version %d is not among the earlier versions that this node stores; %s", version, listAdvice)
	}
	if a.served.provisional() && earlier[i].ContentHash != a.home.Activation().ContentHash {
		over = a.home.Activation() // the mistake is older than the trial, whose edits must not prolong the hold
	}
	h, err := a.holdBetween(earlier[i], over)
	if err != nil || a.cfg.PrepareHeld == nil {
		return h, err
	}
	if version == 0 && h.edits.OnlyRenews() {
		// With no other change, the renewal itself must be meant.
		if older := a.lastChangeBesideRenewals(); older != 0 {
			return a.holdOfChange(older)
		}
	}
	if version == 0 {
		return a.beginHold(h)
	}
	// A whole version is the last resort, so it is never refused.
	h = h.following(a.home)
	return h, a.compose(h)
}

// lastChangeBesideRenewals returns the version of the newest stored change that does more than renew
// certificates, or 0. A hook may have run between a mistake and its hold.
func (a *Agent) lastChangeBesideRenewals() uint64 {
	for before, after := range storedChanges(a.served, a.stored(), a.openStored) {
		if !a.editsBetween(before, after).OnlyRenews() {
			return after.Activation().Version
		}
	}
	return 0
}

// lastEdited returns the oldest stored activation after which only dynamic updates were installed.
func (a *Agent) lastEdited() seal.Activation {
	last := a.served.Activation()
	for _, act := range a.stored() {
		run, isUpdate := a.journal.RunOf(positionOf(last))
		if act.ContentHash != last.ContentHash && (!isUpdate || !run.Has(positionOf(act))) {
			break
		}
		last = act
	}
	return last
}

// holdBetween returns a hold of the edits between two stored activations.
func (a *Agent) holdBetween(before, after seal.Activation) (*hold, error) {
	on, err := a.openForHold(before)
	if err != nil {
		return nil, err
	}
	over, err := a.openForHold(after)
	if err != nil {
		return nil, err
	}
	h, err := a.newHold(on, over)
	if err != nil {
		return nil, err
	}
	if compareActivations(before, after) >= 0 || len(h.edits) == 0 {
		return nil, fmt.Errorf("only dynamic updates follow version %d, and a hold keeps those; %s", before.Version, listAdvice)
	}
	return h, nil
}

// holdOfChange returns a hold of the stored change that led to a version.
func (a *Agent) holdOfChange(version uint64) (*hold, error) {
	if a.cfg.PrepareHeld == nil {
		return nil, errors.New("this node can only return to a whole version, because Config.PrepareHeld is not set")
	}
	history := append([]seal.Activation{a.served.Activation()}, a.stored()...)
	for i, before := range history[1:] {
		after := history[i]
		if after.Version != version || after.ContentHash == before.ContentHash {
			continue
		}
		h, err := a.holdBetween(before, after)
		if err != nil {
			return nil, err
		}
		if h.endsWith(a.home, a.home) {
			return nil, fmt.Errorf("the edits of version %d have already been undone or replaced; %s", version, listAdvice)
		}
		return a.beginHold(h)
	}
	return nil, fmt.Errorf("this node stores no change with version %d; %s", version, listAdvice)
}

func (a *Agent) openForHold(act seal.Activation) (*installed, error) {
	if compareActivations(act, a.served.Activation()) == 0 {
		return a.served, nil // it may exist only in memory
	}
	if compareActivations(act, a.home.Activation()) == 0 {
		return a.home, nil
	}
	i, err := a.openStored(slotName(act), a.served)
	if err != nil {
		return nil, fmt.Errorf("read version %d: %w; %s", act.Version, err, listAdvice)
	}
	return i, nil
}

func versionsOf(activations []seal.Activation) (versions []uint64) {
	for _, act := range activations {
		if !slices.Contains(versions, act.Version) { // a rollback activates a version again
			versions = append(versions, act.Version)
		}
	}
	return versions
}

package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/node/internal/edits"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// A hold is an undo on one node. The agent still installs activations, so its marks rise, and
// a release needs no control plane. The host serves each confirmed one without the held-back edits.
//
// For example, v8 adds a wrong rule, and v9 a record. A hold on v7 over v8 serves the record but not the
// rule. If v10 repairs an origin, the host gets that too. Once v11 removes the rule, the hold ends.
// Until then the node acknowledges v7, so that it does not count as a witness of a later version.
//
// These combinations are unreviewed, so each zone follows only those that pass edits.Zone.Follow.
// Had v10 edited the wrong rule again, its zone would stay at v9 without the rule, and be behind.
type hold struct {
	on    *installed      // the snapshot before the held-back edits
	over  seal.Activation // the snapshot with them
	edits edits.Set       // between the two
	// byUpdate means that over is the version of a dynamic update, which nobody should be told to undo.
	byUpdate bool

	reached seal.Activation        // the version that content follows
	zones   map[zone.Name]heldZone // one for each zone of edits

	content  *snapshot.Snapshot // what the host serves, with the metadata of on
	expiries []time.Time        // of the certificates in content that reached has replaced
	stuck    bool               // content could not follow the last activation
	shown    bool               // the host has content; false only during Boot
}

func (a *Agent) newHold(on, over *installed) (*hold, error) {
	h := &hold{
		on: on, over: over.Activation(), edits: a.editsBetween(on, over),
		byUpdate: zonedns.IsUpdateAuthor(over.Snapshot().Meta().CreatedBy),
		reached:  over.Activation(), zones: map[zone.Name]heldZone{}, content: on.Snapshot(),
	}
	return h, h.startAt(over, allZones)
}

// endsWith reports whether i, which follows previous, makes the hold unnecessary. Neither a trial nor the
// node's own revert of one does, because the cohort may still decide otherwise.
func (h *hold) endsWith(previous, i *installed) bool {
	if i.provisional() || compareActivations(i.Activation(), h.over) <= 0 {
		return false
	}
	return !h.edits.Outlasts(previous.Snapshot(), i.Snapshot())
}

// errHeld is why a held node takes no part in trials.
var errHeld = errors.New("this node is on hold")

// advanceHold serves the newest confirmed snapshot without the held-back edits, in one swap. If that
// fails, the host keeps what it has.
func (a *Agent) advanceHold(ctx context.Context) {
	defer a.publishStatus()
	if a.cfg.PrepareHeld == nil {
		a.log.Warn("not serving a version, because this node is on hold; gdn node release ends the hold", "version", a.served.Activation().Version)
		return
	}
	var next *hold
	if a.hold.shown {
		next = a.hold.following(a.home)
	} else {
		next = a.resumeHold()
	}
	err := a.serveHold(ctx, next)
	if err != nil {
		// The published version has compiled, so a held zone is at fault. The others must not wait for it.
		next = a.hold.staying(a.home, err)
		if !a.hold.shown {
			next.closeUnprotected()
		}
		err = a.serveHold(ctx, next)
	}
	a.hold.stuck = err != nil
	if err != nil {
		a.log.Error("cannot serve a version without the held-back edits; gdn node release ends the hold", "error", err)
		return
	}
	if next.hasZoneBehind() {
		a.log.Warn("a held zone does not follow the newest version", "hold", a.holdError().Message)
	}
	a.holdUnsaved = true
	if a.unstored == nil { // the marker must name a stored snapshot
		a.saveHold()
	}
}

func (a *Agent) serveHold(ctx context.Context, h *hold) error {
	if err := a.compose(h); err != nil {
		return err
	}
	return a.setHold(ctx, h)
}

// renewHold serves the published certificates in place of the held ones that have expired.
func (a *Agent) renewHold(ctx context.Context) {
	a.work.Lock()
	defer a.work.Unlock()
	if a.hold == nil || a.hold.stuck || !slices.ContainsFunc(a.hold.expiries, a.cfg.Now().After) {
		return
	}
	a.log.Warn("a certificate of a held zone has expired; serving the published one")
	a.advanceHold(ctx)
}

// setHold replaces the hold with h, which may be nil, and makes the host serve the result. It does not
// record the attempt on disk, which may be full.
func (a *Agent) setHold(ctx context.Context, h *hold) error {
	target := a.served
	if h != nil {
		target = h.on
	}
	act, content := target.Activation(), a.contentUnder(h)
	prepared, err := a.guardCompile(func() (Prepared, error) {
		if content.ContentHash() == act.ContentHash {
			return a.cfg.Host.Prepare(ctx, target.Candidate(), act.Epoch, act.Generation)
		}
		return a.cfg.PrepareHeld(ctx, content, act.Epoch, act.Generation)
	})
	if err != nil {
		return fmt.Errorf("load version %d: %w", act.Version, err)
	}
	if h != nil {
		h.shown = true
	}
	a.hold = h
	a.show(target, prepared)
	return nil
}

// contentUnder returns what the host serves if the hold is h, which may be nil.
func (a *Agent) contentUnder(h *hold) *snapshot.Snapshot {
	if h == nil {
		return a.served.Snapshot()
	}
	return h.content
}

// visible returns the snapshot whose version the host reports, or nil.
func (a *Agent) visible() *installed {
	if a.hold != nil {
		return a.hold.on
	}
	return a.served
}

// HeldBack returns the snapshot that the node would serve without its hold, or nil if there is none.
// A Replayer applies previews to it, or the held-back edits would count as effects of each change.
func (a *Agent) HeldBack() *snapshot.Snapshot { return a.heldBack.Load() }

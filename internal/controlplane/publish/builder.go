package publish

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/internal/controlplane/access"
	"github.com/guardyn-edge/guardyn/internal/controlplane/consent"
	"github.com/guardyn-edge/guardyn/internal/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/internal/controlplane/live"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/controlplane/ownership"
	"github.com/guardyn-edge/guardyn/internal/protocol/archive"
	"github.com/guardyn-edge/guardyn/internal/protocol/fair"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// Builder builds snapshots from the saved zones and compares them with the live one.
type Builder struct {
	store          Store
	cohort         model.Cohort     // may be nil
	consents       consent.Reader   // may be nil
	names          ownership.Reader // may be nil
	archive        *archive.Keeper  // may be nil
	finder         ZoneFinder       // may be nil
	clock          *model.Clock
	count          *model.Counters
	resolver       *access.Resolver
	workspaces     *access.Workspaces
	keys           *live.Keys
	state          *live.State
	versions       *live.Versions
	nodes          *fleet.Nodes
	grants         *fleet.Grants // may be nil
	certificates   *fleet.Certificates
	evidence       *Evidence
	allowedOrigins []netip.Prefix
	started        time.Time

	slots    *fair.Turns[string] // for builds, by workspace
	composer snapshot.Builder
	lastSet  atomic.Pointer[zoneSet]
}

// buildSlot waits for a free build slot for the platform's own work, such as publishing. The caller
// must call done to release it.
func (s *Builder) buildSlot(ctx context.Context) (done func(), err error) {
	return s.buildSlotFor(ctx, model.Principal{})
}

// buildSlotFor is like buildSlot for a request of p. Workspaces and the platform take turns.
func (s *Builder) buildSlotFor(ctx context.Context, p model.Principal) (done func(), err error) {
	if !s.slots.Acquire(p.Workspace, ctx.Done()) {
		return nil, fmt.Errorf("waiting for a build: %w", ctx.Err())
	}
	return s.slots.Release, nil
}

// preview is a build of the saved configuration and the state it was compared with. It still
// carries the live version number.
type preview struct {
	*savedRows
	built   *snapshot.Composition
	snap    *snapshot.Snapshot
	plan    *snapshot.Plan
	undone  map[zone.ID]undone
	repairs bool // the live version is damaged
	// takeovers holds the zones that take their name from another workspace.
	takeovers []zone.ID
	// operatorOnly says why zones of the plan must not be published unattended.
	operatorOnly map[zone.ID]model.Problem
}

func (pre *preview) sides() sides { return sides{pre.baseline(), pre.snap} }

// beyondReplay reports whether the zones are disruptive in a way that no traffic can show, so that
// even a safe change needs blanket consent.
func (pre *preview) beyondReplay(zones []snapshot.ZoneChange) bool {
	return !pre.forTenant && pre.plan.Disruptive && (pre.unknown != "" || pre.lost != nil) ||
		slices.ContainsFunc(zones, func(z snapshot.ZoneChange) bool { return slices.Contains(pre.takeovers, z.ID) })
}

// buildOptions selects the content of a build. The zero value selects all saved zones.
type buildOptions struct {
	Scope      *Scope
	LiveOnly   bool // build the live content, without pending edits
	HoldBroken bool // leave invalid zones at their live content
}

// preview builds and diffs the content that r selects, without allocating a version. The caller
// must hold a build slot.
func (s *Builder) preview(ctx context.Context, r buildOptions) (preview, error) {
	sel, err := s.resolveScope(ctx, r.Scope)
	if err != nil {
		return preview{}, err
	}
	saved, err := s.readSaved(ctx)
	switch {
	case err != nil:
		return preview{}, err
	case r.LiveOnly && sel != nil:
		return preview{}, model.Malformed("", "scope", "scope_invalid", "live_only publishes no edits; omit it or the scope")
	case r.LiveOnly && saved.live == nil:
		return preview{}, model.Malformed("", "", "nothing_live", "there is no live snapshot to sign; publish one with gdn apply")
	case r.LiveOnly && saved.unverified != nil:
		return preview{}, saved.unverified
	case r.LiveOnly:
		sel = &selection{ids: map[zone.ID]string{}}
	case sel != nil:
		saved.forTenant, saved.vouched = r.Scope.forTenant, r.Scope.vouched
		for i, zones := range sel.named {
			if !saved.hasAny(zones) {
				return preview{}, unknownZone(r.Scope.Zones[i])
			}
			for id := range zones {
				if e := saved.excluded[id]; e != nil && len(zones) == 1 && model.ZoneIn(saved.old, id) == nil {
					return preview{}, &model.ProblemsError{Problems: []model.Problem{e.problem}}
				}
			}
		}
	}
	pre, err := s.previewAllowed(ctx, saved, sel, r)
	if err == nil && sel == nil {
		err = s.checkStored(ctx, &pre)
	}
	if err == nil {
		err = s.nameWorkspaces(ctx, pre.plan, func(id zone.ID) string { return pre.find(id).Workspace })
	}
	return pre, err
}

// previewFrom builds a snapshot from the given sources and compares it with the live one.
func (s *Builder) previewFrom(ctx context.Context, saved *savedRows, src snapshot.Sources) (pre preview, err error) {
	if saved.unreadable && src.Saved != nil {
		return preview{}, saved.unverified // the other zones would be removed
	}
	pre = preview{savedRows: saved, built: s.compose(saved, src, !saved.forTenant)}
	if pre.snap, err = s.snapshotOf(ctx, saved, pre.built); err != nil {
		return preview{}, err
	}
	if pre.undone, err = s.findUndone(ctx, pre.built, nil); err != nil {
		return preview{}, err
	}
	pre.plan = s.diff(saved.live, saved.baseline(), pre.snap)
	pre.plan.Warnings = append(pre.plan.Warnings, pre.built.Warnings()...)
	pre.plan.Warnings = append(pre.plan.Warnings, saved.addressWarnings(pre.built)...)
	pre.plan.Warnings = append(pre.plan.Warnings, s.certificateWarnings(saved, pre.built)...)
	pre.plan.Warnings = append(pre.plan.Warnings, recordWarnings(saved.baseline(), pre.snap)...)
	pre.plan.Warnings = append(pre.plan.Warnings, saved.keyWarnings()...)
	pre.plan.Warnings = append(pre.plan.Warnings, saved.grantWarnings(pre.built)...)
	for _, e := range saved.excludedIn(src.Saved) {
		pre.plan.Warnings = append(pre.plan.Warnings, snapshot.Problem{Zone: e.Zone.Name, ID: e.Zone.ID, Code: e.problem.Code, Message: e.problem.Message})
	}
	pre.plan.Held = pre.built.Held()
	labelUndone(pre.plan, pre.undone)
	pre.markUnseenChanges()
	pre.markOperatorOnly()
	err = s.markTakeovers(ctx, &pre)
	pre.plan.PlanHash = pre.planHash()
	return pre, err
}

// diff returns the plan from the live snapshot old to next. A new signing key counts as a change.
func (s *Builder) diff(live *model.SnapshotRow, old, next *snapshot.Snapshot) *snapshot.Plan {
	plan := snapshot.Diff(old, next)
	if live != nil && live.KeyID != s.keys.Signing.ID() {
		plan.SigningKey = &snapshot.KeyChange{From: string(live.KeyID), To: string(s.keys.Signing.ID())}
		plan.Changes++
	}
	return plan
}

// planHash identifies the old and new content of the zones that change, and how that can interrupt
// traffic. Publishing other zones leaves it the same.
func (pre *preview) planHash() string {
	h := blake3.New()
	if old := pre.baseline(); old == nil {
		fmt.Fprintln(h, pre.snap.ContentHash())
	} else {
		before, _ := old.Changes(pre.snap)
		after, _ := pre.snap.Changes(old)
		fmt.Fprintln(h, before.ContentHash(), after.ContentHash())
	}
	fmt.Fprintln(h, pre.plan.Disruptive, disruptions(pre.plan.Zones))
	return fmt.Sprintf("%x", h.Sum(nil))
}

// matches reports whether the preview is what a reviewer saw. expected may be empty.
func (pre *preview) matches(expected string) bool {
	content, from := pre.snap.ContentHash(), ""
	if old := pre.baseline(); old != nil {
		from = old.ContentHash()
	}
	return expected == "" || expected == content || expected == pre.plan.PlanHash || expected == model.EarlierPlanHash(from, content)
}

// editors looks up in the audit log who has edited a zone since it was last published.
func (s *Builder) editors(ctx context.Context, saved *savedRows, id zone.ID, name zone.Name) (_ []string, err error) {
	var last model.ZoneVersion
	if model.ZoneIn(saved.old, id) != nil {
		if last, err = lastEdit(ctx, s.store, []zone.ID{id}, saved.live.Version); err != nil {
			return nil, err
		}
	}
	return s.store.ZoneEditors(ctx, saved.find(id).Workspace, name, last.CreatedAt)
}

// changesNothing reports whether the live version already is what the preview would publish.
func (pre *preview) changesNothing() bool {
	return pre.live != nil && pre.live.ContentHash == pre.snap.ContentHash() &&
		pre.plan.SigningKey == nil && !pre.outdated() && pre.lost == nil && !pre.repairs
}

// disruptions returns a sorted hash for each way in which a plan's zones can interrupt traffic.
func disruptions(zones []snapshot.ZoneChange) (hashes []string) {
	note := func(parts ...any) {
		hashes = append(hashes, fmt.Sprintf("%.8x", blake3.Sum256(fmt.Appendln(nil, parts...))))
	}
	for _, z := range zones {
		if z.Disruptive {
			note(z.ID, z.Action)
		}
		for _, l := range z.Lines {
			if l.Disruptive {
				note(z.ID, l.Kind, l.Text)
			}
		}
	}
	slices.Sort(hashes)
	return hashes
}

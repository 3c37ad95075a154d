package publish

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/internal/controlplane/access"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// merger turns a batch of changes into one version. It stores no state of changes itself.
type merger struct {
	store     Store
	clock     *model.Clock
	audit     *access.AuditLog
	settings  *Settings
	builder   *Builder
	previews  *Previews
	publisher *Publisher
	restorer  *Restorer
}

// verdicts holds the changes to leave out of a version. A change with a nil reason stays queued.
type verdicts map[*change.Change]*change.Reason

// attempt is what prepare makes of a batch.
type attempt struct {
	method  *publishing
	merged  *merged          // nil if there is nothing to publish
	decided []*change.Change // the changes whose progress must be stored
}

// holdTime is how long a change waits before a condition of the platform is checked again.
const holdTime = 5 * time.Second

// prepare decides which changes of a batch form the next version, and builds it. The changes must
// have the same method.
func (m *merger) prepare(ctx context.Context, batch []*change.Change) (*attempt, error) {
	a, now := new(attempt), m.clock.DatabaseNow()
	decide := func(c *change.Change, why *change.Reason, waits bool) {
		if c.UpdatedAt, a.decided = now, append(a.decided, c); waits && !awaited(c) {
			c.Reason, c.NotBefore = why, now.Add(holdTime)
		} else {
			refuse(c, why)
		}
	}
	saved, err := m.readFor(ctx, a, batch[0])
	if why, ok := errors.AsType[*change.Reason](err); ok {
		for _, c := range batch {
			decide(c, why, true)
		}
		return a, nil
	} else if err != nil {
		return nil, err
	}
	if !saved.forTenant {
		batch = batch[:1]
	}
	for len(batch) > 0 {
		mg, left, err := m.check(ctx, saved, batch)
		if err == nil && slices.Equal(without(batch, left), mg.changes) {
			var more verdicts
			more, err = m.replay(ctx, a.method, mg)
			maps.Copy(left, more)
		}
		if err != nil {
			return nil, err
		}
		for c, why := range left {
			if why != nil {
				decide(c, why, why.Code == codeImpactUnknown)
			}
		}
		if batch = without(batch, left); len(batch) == 0 || !slices.Equal(batch, mg.changes) {
			continue
		}
		need, apart := mg.scrutiny(a.method)
		for _, c := range apart { // their group goes next
			c.Group, c.UpdatedAt, a.decided, left[c] = apart[0].ID, now, append(a.decided, c), nil
		}
		if batch = without(batch, left); len(apart) > 0 {
			continue
		}
		if why, err := m.strengthen(ctx, a, batch[0], need); why != nil || err != nil {
			for _, c := range batch {
				decide(c, why, true)
			}
			return a, err
		}
		a.merged = mg
		break
	}
	if mg := a.merged; mg != nil && mg.changesNothing() && !batch[0].Reseal && !(batch[0].Urgent && batch[0].Author.Operator) {
		for _, c := range batch {
			c.Progress = change.Progress{
				State: change.Published, UpdatedAt: now, Version: mg.live.Version, Epoch: mg.live.Epoch, Generation: mg.platform.Generation,
				Rollout: c.Rollout, Retry: change.Retry{Reason: change.Because(change.CodeNoChanges, "the live version already has this content")},
			}
		}
		a.merged, a.decided = nil, append(a.decided, batch...)
	}
	return a, nil
}

// strengthen replaces a.method with the one that the safe change c needs. It returns the reason if the
// platform cannot use that method now.
func (m *merger) strengthen(ctx context.Context, a *attempt, c *change.Change, need scrutiny) (*change.Reason, error) {
	if !c.Safe {
		return nil, nil
	}
	method, err := m.settings.strengthen(ctx, a.method, methodOf(c), need)
	if e, ok := errors.AsType[*model.ProblemsError](err); ok {
		return errNodesNotReady(e), nil
	}
	if err != nil && !errors.Is(err, model.ErrRolloutOpen) {
		return nil, err
	}
	a.method, method.safe = method, true
	return nil, nil
}

func errNodesNotReady(e *model.ProblemsError) *change.Reason {
	return change.Because(e.Problems[0].Code, "the nodes are not ready for a rollout; an operator can see why with gdn apply --coordinated --dry-run")
}

// readFor sets a.method from the options of c, and reads the saved and live zones. It returns a
// *change.Reason if the platform cannot take the change now.
func (m *merger) readFor(ctx context.Context, a *attempt, c *change.Change) (saved *savedRows, err error) {
	options := methodOf(c)
	if c.Safe {
		options = options.floor()
	}
	a.method, err = m.settings.resolve(ctx, options)
	if e, ok := errors.AsType[*model.ProblemsError](err); ok {
		return nil, errNodesNotReady(e)
	}
	if err != nil && !errors.Is(err, model.ErrRolloutOpen) {
		return nil, err
	}
	if saved, err = m.builder.readSaved(ctx); err != nil {
		return nil, err
	}
	// Completing a recovery or a key rotation affects all zones, so an operator's change does it alone.
	saved.forTenant = !m.builder.needsOperator(saved)
	if m.publisher.maySign(saved.platform) != nil || saved.unverified != nil || !saved.forTenant && c.Priority() < change.PriorityOperator {
		return nil, change.Because(change.CodeOperator, "the platform is recovering or changing its signing key; an operator must publish first")
	}
	if saved.live == nil {
		a.method.unmet = nil // the first version can only be published directly
	}
	if c.Kind == change.KindRollback && a.method.override == "" {
		a.method.override = rollbackOverride(c.Message)
	}
	if e, ok := errors.AsType[*model.ProblemsError](a.method.checkMethod()); ok {
		return nil, change.Because(e.Problems[0].Code, "%s", e.Problems[0].Message)
	}
	return saved, nil
}

// without returns the changes that have no verdict, and do not follow a waiting change of their zone.
func without(changes []*change.Change, left verdicts) []*change.Change {
	waiting := map[zone.ID]bool{}
	return slices.DeleteFunc(slices.Clone(changes), func(c *change.Change) bool {
		why, out := left[c]
		if why == nil && (out || slices.ContainsFunc(c.Zones, func(z change.ZoneRef) bool { return waiting[z.ID] })) {
			for _, z := range c.Zones {
				waiting[z.ID] = true
			}
			return true
		}
		return out
	})
}

// check merges changes and finds those that must be left out. The result can be published if it
// contains none of them.
func (m *merger) check(ctx context.Context, saved *savedRows, changes []*change.Change) (*merged, verdicts, error) {
	mg, left, err := m.merge(ctx, saved, changes)
	var more verdicts
	switch problems, isInvalid := errors.AsType[*model.ProblemsError](err); {
	case isInvalid:
		more, err = m.isolate(ctx, mg, problems.Problems)
	case err == nil && len(mg.changes) > 0:
		more = mg.judge(m.clock.Now())
	}
	maps.Copy(left, more)
	return mg, left, err
}

// blame gives c the verdict why, unless other changes of its zones may be the cause.
func (mg *merged) blame(left verdicts, c *change.Change, why *change.Reason) {
	if !mg.sharesZone(left, c) {
		left[c] = why
	}
}

// sharesZone reports whether other changes edit a zone of c. The later half of those then waits for
// the next version.
func (mg *merged) sharesZone(left verdicts, c *change.Change) bool {
	for _, ref := range c.Zones {
		if sharing := mg.zones[ref.ID].changes; len(sharing) > 1 {
			left[sharing[len(sharing)/2]] = nil
			return true
		}
	}
	return false
}

// isolate finds the changes that make a merged version invalid.
func (m *merger) isolate(ctx context.Context, mg *merged, problems []model.Problem) (verdicts, error) {
	if len(mg.changes) == 1 {
		return verdicts{mg.changes[0]: invalid(mg.changes[0], problems)}, nil
	}
	named := map[string]bool{}
	for _, p := range problems {
		named[p.Zone] = true
	}
	suspects := slices.DeleteFunc(slices.Clone(mg.changes), func(c *change.Change) bool {
		return !slices.ContainsFunc(c.Zones, func(z change.ZoneRef) bool { return named[z.Name.String()] })
	})
	left := verdicts{}
	for _, c := range suspects {
		if mg.sharesZone(left, c) {
			continue
		}
		_, _, err := m.merge(ctx, mg.savedRows, []*change.Change{c})
		if alone, ok := errors.AsType[*model.ProblemsError](err); ok {
			left[c] = invalid(c, alone.Problems)
		} else if err != nil {
			return nil, err
		}
	}
	if len(left) == 0 { // each is valid alone, so they conflict with each other
		mg.halve(left)
	}
	return left, nil
}

// halve leaves the later half of the changes for the next version.
func (mg *merged) halve(left verdicts) {
	for _, c := range mg.changes[len(mg.changes)/2:] {
		left[c] = nil
	}
}

// maxReasonProblems limits the problems that are stored with a change.
const maxReasonProblems = 20

// invalid returns the reason for refusing c, without details of other zones.
func invalid(c *change.Change, problems []model.Problem) *change.Reason {
	own := slices.DeleteFunc(slices.Clone(problems), func(p model.Problem) bool {
		return p.Zone != "" && !slices.ContainsFunc(c.Zones, func(z change.ZoneRef) bool { return z.Name.String() == p.Zone })
	})
	if len(own) == 0 {
		own = []model.Problem{{Code: problems[0].Code, Message: "the change would make a parent or child zone invalid"}}
	}
	own = own[:min(len(own), maxReasonProblems)]
	for i := range own {
		own[i].EditedBy = "" // drafts are not part of the change
	}
	concealProblems(own)
	return &change.Reason{Code: change.CodeProblems, Message: (&model.ProblemsError{Problems: own}).Error(), Problems: own}
}

// judge checks each change against the consent and the conditions that it came with.
func (mg *merged) judge(now time.Time) verdicts {
	left, planned := verdicts{}, mg.planned()
	for _, c := range mg.changes {
		if why := mg.objection(c, planned[c], now); why != nil {
			mg.blame(left, c, why)
		}
	}
	return left
}

// objection returns why c must not be published with the given plan of its zones, or nil.
func (mg *merged) objection(c *change.Change, zones []snapshot.ZoneChange, now time.Time) *change.Reason {
	disruptive := slices.ContainsFunc(zones, func(z snapshot.ZoneChange) bool { return z.Disruptive })
	if c.Kind == change.KindRollback && !c.Consent.Expired {
		if mg.checkCertificates(now); mg.expired != nil {
			return invalid(c, []model.Problem{*mg.expired[0]})
		}
	}
	for _, z := range zones {
		if problem, barred := mg.bars(z.ID, c.Author.Vouches); barred && !c.Author.Operator && c.Kind != change.KindRollback {
			return invalid(c, []model.Problem{problem})
		}
	}
	switch {
	case c.IfContentHash != "" && c.IfContentHash != mg.snap.ContentHash(),
		c.Kind == change.KindApply && !isSubset(disruptions(zones), c.Content.Reviewed):
		return change.Because(change.CodePlanChanged, "its plan changed while it was waiting; review the plan and try again")
	case c.Kind == change.KindAutomatic && slices.ContainsFunc(zones, mg.needsReview):
		return change.Because(change.CodeDisruptive, "it needs a review; see gdn status")
	case !c.Consent.RolledBack && slices.ContainsFunc(zones, mg.wasVetoed):
		return errRolledBack()
	case c.Consent.Disruption, c.Safe && !mg.beyondReplay(zones), !disruptive && (mg.forTenant || !mg.plan.Disruptive):
		return nil
	}
	why := change.Because(change.CodeDisruptive, "the change can interrupt traffic; to publish it, repeat it with accept_disruption")
	plan := &snapshot.Plan{Zones: slices.Clone(zones)}
	for i := range plan.Zones {
		plan.Zones[i].Lines = slices.Clone(plan.Zones[i].Lines)
	}
	concealPlan(plan)
	for _, z := range plan.Zones {
		for _, l := range z.Lines {
			if l.Disruptive && len(why.Problems) < maxReasonProblems {
				why.Problems = append(why.Problems, model.Problem{Zone: z.Name.String(), Object: l.Kind, Code: change.CodeDisruptive, Message: l.Text})
			}
		}
	}
	return why
}

// wasVetoed reports whether publishing a zone's edits again needs its own consent.
func (pre *preview) wasVetoed(z snapshot.ZoneChange) bool { return pre.undone[z.ID].vetoed }

func errRolledBack() *change.Reason {
	return change.Because(change.CodeRolledBack, "the change repeats an edit that was rolled back; that needs accept_rolled_back, "+
		"from an operator or a token with the action republish")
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

func isSubset(some, sorted []string) bool {
	return !slices.ContainsFunc(some, func(s string) bool {
		_, found := slices.BinarySearch(sorted, s)
		return !found
	})
}

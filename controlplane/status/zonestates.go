package status

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// MaxZoneStates limits ZoneStates.Items.
const MaxZoneStates = 1000

// ZoneStates describes the zones of one workspace.
type ZoneStates struct {
	// Items lists zones with problems first, then pending zones, zones with warnings and the rest.
	Items  []model.ZoneState
	Counts map[string]int // by state, including zones that do not fit in Items
	// Unconsented lists the published zones of other workspaces that lack the consent of a parent
	// zone. An operator sees all of them, and a member those below the workspace's zones.
	Unconsented []model.Problem

	drafts  map[zone.ID]zoneDraft
	blocked bool
}

// zoneDraft describes the unpublished edits of a zone.
type zoneDraft struct {
	pending                  bool // there are some
	valid                    bool // nothing is known against them
	needsConsent, needsGrant bool // although they are valid
	onTrial                  bool // an open rollout contains some of them
}

// surveyedZone is what eachZoneState finds out about a zone.
type surveyedZone struct {
	model.ZoneState
	zoneDraft
	workspace   string
	unverified  bool
	saved, live *zone.Zone // either may be nil
}

func urgency(z *model.ZoneState, seen *Observations) int {
	switch {
	case len(z.Problems) > 0, seen.reportsFault(z.ID):
		return 0
	case z.State != model.ZoneLive:
		return 1
	case len(z.Warnings) > 0:
		return 2
	}
	return 3
}

// zoneStates describes p's zones, or those among them in only. It validates them against the live
// zones of other workspaces, so that their pending edits neither affect the result nor show in it.
// It adds the warnings of seen first. The caller must hold a build slot.
func (s *Status) zoneStates(ctx context.Context, p model.Principal, saved *build.Saved, only *build.Selection, seen *Observations, open []*change.Change) (*ZoneStates, error) {
	states := &ZoneStates{Counts: map[string]int{}, drafts: map[zone.ID]zoneDraft{}, Unconsented: s.unconsentedFor(ctx, p, saved, only)}
	var ranked [4][]model.ZoneState
	err := s.eachZoneState(ctx, p, saved, &build.Selection{Workspace: p.Workspace}, only, func(z *surveyedZone) {
		states.Counts[z.State]++
		// A queued apply has its consent. The advice to discard its edits would make it fail.
		acceptsEdits := func(c *change.Change) bool { return c.Kind == change.KindApply && len(c.Accept) > 0 && c.Touches(z.ID) }
		if z.needsConsent && slices.ContainsFunc(open, acceptsEdits) {
			z.needsConsent = false
			z.Warnings = slices.DeleteFunc(z.Warnings, func(w model.Problem) bool { return w.Code == build.CodeImpactHarmful })
		}
		if z.pending {
			states.drafts[z.ID] = z.zoneDraft
			wouldBeRefused := !z.valid || z.needsConsent || z.needsGrant
			states.blocked = states.blocked || wouldBeRefused
		}
		if group := &ranked[urgency(&z.ZoneState, seen)]; len(*group) < MaxZoneStates {
			z.Warnings = slices.Concat(seen.failing[z.ID], z.Warnings)
			*group = append(*group, z.ZoneState)
		}
	})
	if err != nil {
		return nil, err
	}
	for _, group := range ranked {
		slices.SortStableFunc(group, func(a, b model.ZoneState) int { return a.Name.Compare(b.Name) })
		states.Items = append(states.Items, group[:min(len(group), MaxZoneStates-len(states.Items))]...)
	}
	return states, nil
}

// eachZoneState calls visit for each zone in both own and only. The other zones count as published.
// visit must not retain its argument.
func (s *Status) eachZoneState(ctx context.Context, p model.Principal, saved *build.Saved, own, only *build.Selection, visit func(*surveyedZone)) error {
	contested := saved.Contested(own, own, "unverified zones of several workspaces claim the name") // only if own is nil
	uncontested := func(z *zone.Zone, workspace string) bool {
		if len(contested) == 0 {
			return own.Includes(z, workspace) // without reading the zone
		}
		_, out := contested[z.ID]
		return !out && own.Includes(z, workspace)
	}
	built := s.builder.Compose(saved, snapshot.Sources{Saved: uncontested, HoldBroken: true}, p.Operator)
	attempted, err := s.builder.FindUndone(ctx, built, only)
	if err != nil {
		return err
	}
	refused, err := s.builder.FindRefused(ctx, built)
	if err != nil {
		return err
	}
	updates, err := s.UpdateWarnings(ctx, own)
	if err != nil {
		return err
	}
	held := map[zone.ID][]snapshot.Problem{}
	for _, h := range built.Held() {
		held[h.ID] = h.Problems
	}
	refusals := saved.LiveRefusals()
	visitHeld := func(in snapshot.ZoneInput, problem model.Problem) {
		state := model.ZoneState{ID: in.Zone.ID, Name: in.Zone.Name, State: model.ZoneHeld, Problems: []model.Problem{problem}}
		if p.Scope != nil {
			build.ConcealProblems(state.Problems)
		}
		visit(&surveyedZone{
			ZoneState: state, zoneDraft: zoneDraft{pending: true},
			workspace: in.Workspace, unverified: in.Unverified, saved: in.Zone, live: model.ZoneIn(saved.Old, state.ID),
		})
	}
	for _, e := range saved.ExcludedIn(own.Includes) {
		if only.Includes(e.Zone, e.Workspace) && model.ScopeCovers(p.Scope, e.Zone.Name) {
			visitHeld(e.ZoneInput, e.Problem)
		}
	}
	for id, problem := range contested {
		if in := saved.Find(id); only.Includes(in.Zone, in.Workspace) {
			visitHeld(in, problem)
		}
	}
	unverified := map[zone.ID]bool{}
	for _, c := range saved.UnverifiedIn(own) {
		unverified[c.Zone] = true
	}
	st := new(surveyedZone)
	for z := range built.Selected() {
		if !only.Includes(cmp.Or(z.Saved, z.Live), z.Workspace) || !model.ScopeCovers(p.Scope, z.Name()) || saved.Excluded[z.ID] != nil {
			continue
		}
		*st = surveyedZone{workspace: z.Workspace, unverified: unverified[z.ID], saved: z.Saved, live: z.Live}
		st.ZoneState = model.ZoneState{ID: z.ID, Name: z.Name(), State: model.ZoneLive, Deleted: z.Saved == nil}
		st.Warnings = append(model.ProblemsOf(z.Warnings), s.bakes.WarningsOf(z.ID)...)
		st.Warnings = append(st.Warnings, updates[z.ID]...)
		if st.unverified {
			st.Warnings = append(st.Warnings, build.UnverifiedProblem(z.Saved))
		}
		ungranted := saved.Ungranted(z.Saved, z.Workspace)
		st.Warnings = append(st.Warnings, model.ProblemsOf(ungranted)...)
		st.zoneDraft = zoneDraft{pending: z.Pending, onTrial: attempted[z.ID].OnTrial}
		set := func(state string, why model.Problem) {
			why.Zone = st.Name.String()
			st.State, st.Problems = state, []model.Problem{why}
		}
		switch u := attempted[z.ID]; {
		case z.Held:
			st.State, st.Problems = model.ZoneHeld, model.ProblemsOf(held[z.ID])
		case u.Rejection != "":
			set(model.ZoneRejected, model.AboutParts(u.Rejected(), u.Parts(z)))
		case u.How != "":
			set(model.ZoneRolledBack, model.AboutParts(u.Problem(st.Name, model.RightsOf(p, z.Workspace == p.Workspace)), u.Parts(z)))
		case z.Pending:
			st.State = model.ZonePending
			warning, isRefused := refused[z.ID]
			// The edits of a trial have their consent.
			st.needsConsent = isRefused && !st.onTrial
			if st.needsConsent {
				st.Warnings = append(st.Warnings, warning)
			}
			st.needsGrant = len(ungranted) > len(saved.Ungranted(z.Live, z.Workspace))
			st.valid = true
		default:
			if why := rollout.BlameFor(refusals, z.Live); why != "" {
				set(model.ZoneRejected, model.Problem{Code: build.CodeZoneRejected, Message: "nodes cannot load the published zone: " + why})
			}
		}
		if p.Scope != nil {
			build.ConcealProblems(st.Problems)
		}
		visit(st)
	}
	return nil
}

// unconsentedFor describes the published child zones without consent that p may withdraw.
func (s *Status) unconsentedFor(ctx context.Context, p model.Principal, r *build.Saved, only *build.Selection) (problems []model.Problem) {
	names := map[string]string{}
	for _, c := range r.Unconsented {
		selected := only.Includes(r.Old.Zone(c.ID), c.Workspace) || only.Includes(&zone.Zone{ID: c.Parent.ID}, c.Parent.Workspace)
		if !selected || p.Scope != nil || !p.Operator && c.Parent.Workspace != p.Workspace || len(problems) == MaxZoneStates {
			continue
		}
		if _, known := names[c.Workspace]; !known {
			w, _ := s.store.WorkspaceByID(ctx, c.Workspace) // the problem is useful even without the name
			names[c.Workspace] = w.Name
		}
		problem := model.Problem{Zone: c.Name.String(), Workspace: names[c.Workspace], Code: model.CodeConsentMissing, Message: fmt.Sprintf(
			"is served without the consent of parent zone %s; run gdn zone consent add or gdn zone consent rm", c.Parent.Name)}
		if e := r.Excluded[c.ID]; e != nil && e.Problem.Code == model.CodeConsentWithdrawn {
			problem.Code, problem.Message = model.CodeConsentWithdrawn, "is still served after its consent was withdrawn; an operator must apply its removal"
		} else if e != nil {
			problem.Code, problem.Message = e.Problem.Code, "is still served although another workspace owns the name; an operator must apply its removal"
		}
		problems = append(problems, problem)
	}
	return problems
}

package publish

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/protocol/nodeproto"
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
	workspace string
	pending   bool // there are some
	valid     bool // nothing is known against them
	onTrial   bool // an open rollout contains some of them
}

func urgency(z *model.ZoneState) int {
	switch {
	case len(z.Problems) > 0:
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
// The caller must hold a build slot.
func (s *Status) zoneStates(ctx context.Context, p model.Principal, saved *savedRows, only *selection) (*ZoneStates, error) {
	states := &ZoneStates{Counts: map[string]int{}, drafts: map[zone.ID]zoneDraft{}, Unconsented: s.unconsentedFor(ctx, p, saved, only)}
	var ranked [4][]model.ZoneState
	err := s.eachZoneState(ctx, p, saved, &selection{workspace: p.Workspace}, only, func(st model.ZoneState, d zoneDraft) {
		if states.Counts[st.State]++; d.pending {
			states.drafts[st.ID], states.blocked = d, states.blocked || !d.valid
		}
		if group := &ranked[urgency(&st)]; len(*group) < MaxZoneStates {
			*group = append(*group, st)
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
func (s *Status) eachZoneState(ctx context.Context, p model.Principal, saved *savedRows, own, only *selection, visit func(model.ZoneState, zoneDraft)) error {
	contested := saved.contested(own, own, "unverified zones of several workspaces claim the name") // only if own is nil
	uncontested := func(z *zone.Zone, workspace string) bool {
		_, out := contested[z.ID]
		return !out && own.includes(z, workspace)
	}
	built := s.builder.compose(saved, snapshot.Sources{Saved: uncontested, HoldBroken: true}, p.Operator)
	attempted, err := s.builder.findUndone(ctx, built, only)
	if err != nil {
		return err
	}
	updates, err := s.failedUpdates(ctx, own)
	if err != nil {
		return err
	}
	held := map[zone.ID][]snapshot.Problem{}
	for _, h := range built.Held() {
		held[h.ID] = h.Problems
	}
	refusals := saved.liveRefusals()
	for _, e := range saved.excludedIn(own.includes) {
		if only.includes(e.Zone, e.Workspace) && model.ScopeCovers(p.Scope, e.Zone.Name) {
			st := model.ZoneState{ID: e.Zone.ID, Name: e.Zone.Name, State: model.ZoneHeld, Problems: []model.Problem{e.problem}}
			if p.Scope != nil {
				concealProblems(st.Problems)
			}
			visit(st, zoneDraft{workspace: e.Workspace, pending: true})
		}
	}
	for id, problem := range contested {
		if in := saved.find(id); only.includes(in.Zone, in.Workspace) {
			visit(model.ZoneState{ID: id, Name: in.Zone.Name, State: model.ZoneHeld, Problems: []model.Problem{problem}}, zoneDraft{workspace: in.Workspace, pending: true})
		}
	}
	unverified := map[zone.ID]bool{}
	for _, c := range saved.unverifiedIn(own) {
		unverified[c.Zone] = true
	}
	for z := range built.Selected() {
		if !only.includes(cmp.Or(z.Saved, z.Live), z.Workspace) || !model.ScopeCovers(p.Scope, z.Name()) || saved.excluded[z.ID] != nil {
			continue
		}
		st := model.ZoneState{ID: z.ID, Name: z.Name(), State: model.ZoneLive, Deleted: z.Saved == nil, Warnings: model.ProblemsOf(z.Warnings)}
		st.Warnings = slices.Concat(st.Warnings, s.bakes.warningsOf(z.ID), updates[z.ID])
		if unverified[z.ID] {
			st.Warnings = append(st.Warnings, unverifiedProblem(z.Saved))
		}
		st.Warnings = append(st.Warnings, model.ProblemsOf(saved.ungranted(z.Saved, z.Workspace))...)
		set := func(state, code, message string) {
			st.State, st.Problems = state, []model.Problem{{Zone: st.Name.String(), Code: code, Message: message}}
		}
		switch u := attempted[z.ID]; {
		case z.Held:
			st.State, st.Problems = model.ZoneHeld, model.ProblemsOf(held[z.ID])
		case u.rejection != "":
			set(model.ZoneRejected, u.code, u.rejection)
		case u.how != "":
			set(model.ZoneRolledBack, "change_"+u.how, u.problem())
		case z.Pending:
			st.State = model.ZonePending
		default:
			if why := blameFor(refusals, z.Live); why != "" {
				set(model.ZoneRejected, codeZoneRejected, "nodes cannot load the published zone: "+why)
			}
		}
		if p.Scope != nil {
			concealProblems(st.Problems)
		}
		visit(st, zoneDraft{workspace: z.Workspace, pending: z.Pending, valid: st.State == model.ZonePending, onTrial: attempted[z.ID].onTrial})
	}
	return nil
}

// liveRefusals returns the distinct failures that nodes report for zones of the live version.
func (r *savedRows) liveRefusals() (blame []nodeproto.Blame) {
	for _, n := range r.nodes {
		switch ack, e := n.Acked, n.LastError; {
		case r.live == nil || ack == nil:
		case ack.Version != r.live.Version && e != nil && e.Version == r.live.Version:
			blame = append(blame, nodeproto.ParseBlame(e.Message)...)
		case ack.Version == r.live.Version && ack.FailedHosts != nil:
			for _, h := range ack.FailedHosts.Hosts {
				blame = append(blame, nodeproto.Blame{Host: h.Host, Message: h.Title() + ": " + h.Message})
			}
		}
	}
	slices.SortFunc(blame, func(a, b nodeproto.Blame) int {
		return cmp.Or(cmp.Compare(a.Zone, b.Zone), cmp.Compare(a.Message, b.Message))
	})
	return slices.Compact(blame)
}

// unconsentedFor describes the published child zones without consent that p may withdraw.
func (s *Status) unconsentedFor(ctx context.Context, p model.Principal, r *savedRows, only *selection) (problems []model.Problem) {
	names := map[string]string{}
	for _, c := range r.unconsented {
		selected := only.includes(r.old.Zone(c.ID), c.Workspace) || only.includes(&zone.Zone{ID: c.Parent.ID}, c.Parent.Workspace)
		if !selected || p.Scope != nil || !p.Operator && c.Parent.Workspace != p.Workspace || len(problems) == MaxZoneStates {
			continue
		}
		if _, known := names[c.Workspace]; !known {
			w, _ := s.store.WorkspaceByID(ctx, c.Workspace) // the problem is useful even without the name
			names[c.Workspace] = w.Name
		}
		problem := model.Problem{Zone: c.Name.String(), Workspace: names[c.Workspace], Code: model.CodeConsentMissing, Message: fmt.Sprintf(
			"is served without the consent of parent zone %s; run gdn zone consent add or gdn zone consent rm", c.Parent.Name)}
		if e := r.excluded[c.ID]; e != nil && e.problem.Code == model.CodeConsentWithdrawn {
			problem.Code, problem.Message = model.CodeConsentWithdrawn, "is still served after its consent was withdrawn; an operator must apply its removal"
		} else if e != nil {
			problem.Code, problem.Message = e.problem.Code, "is still served although another workspace owns the name; an operator must apply its removal"
		}
		problems = append(problems, problem)
	}
	return problems
}

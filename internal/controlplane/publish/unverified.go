package publish

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/controlplane/ownership"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// Codes of the problems of unverified zones.
const (
	codeUnverified = "zone_unverified"
	codeReserved   = "zone_reserved"
	codeContested  = "zone_contested"
	codeTaken      = "zone_taken"
)

func claimOf(in snapshot.ZoneInput) ownership.Claim {
	return ownership.Claim{Name: in.Zone.Name, Zone: in.Zone.ID, Workspace: in.Workspace}
}

// unverifiedIn returns the unverified zones of a selection.
func (r *savedRows) unverifiedIn(sel *selection) (claims []ownership.Claim) {
	for _, in := range r.zones {
		if in.Unverified && sel.includes(in.Zone, in.Workspace) {
			claims = append(claims, claimOf(in))
		}
	}
	return claims
}

// contested returns a problem for each unverified zone of sel that overlaps one of another workspace
// in others.
func (r *savedRows) contested(sel, others *selection, message string) map[zone.ID]model.Problem {
	problems := map[zone.ID]model.Problem{}
	for id := range ownership.Overlaps(r.unverifiedIn(sel), slices.Values(r.unverifiedIn(others))) {
		problems[id] = model.Problem{
			Zone: r.find(id).Zone.Name.String(), Code: codeContested,
			Message: message + "; see gdn zone claims, and choose one with gdn zone approve NAME --workspace WORKSPACE",
		}
	}
	return problems
}

// checkOwnership excludes the unverified zones whose names another workspace holds or has reserved.
// The others stay marked as unverified, unless they are live or the cluster does not verify zones.
func (r *savedRows) checkOwnership(ctx context.Context, store ownership.Reader, withdrawn map[zone.ID]bool) error {
	claims := r.unverifiedIn(nil)
	if len(claims) == 0 || store == nil {
		return nil
	}
	required, err := store.Required(ctx)
	var reserved []ownership.Claim
	if err == nil && required {
		reserved, err = store.Reservations(ctx)
	}
	if err != nil {
		return err
	}
	held := ownership.Overlaps(claims, func(yield func(ownership.Claim) bool) {
		for _, in := range r.zones {
			if !in.Unverified && !withdrawn[in.Zone.ID] && !yield(claimOf(in)) {
				return
			}
		}
		slices.Values(reserved)(yield)
	})
	for _, c := range claims {
		switch other, ok := held[c.Zone]; {
		case other.State == ownership.Reserved:
			r.exclude(c.Zone, codeReserved, "another workspace has deleted this zone, a parent or a child, and still reserves the name; "+
				ownership.Advice(c.Name, c.Zone))
		case ok:
			r.exclude(c.Zone, codeTaken, "another workspace has verified this zone, a parent or a child; "+
				"gdn zone prove "+c.Name.String()+" shows what this zone needs")
		case !required || model.ZoneIn(r.old, c.Zone) != nil:
			i, _ := r.index(c.Zone)
			r.zones[i].Unverified = false
		}
	}
	r.dropExcluded()
	return nil
}

func unverifiedProblem(z *zone.Zone) model.Problem {
	return model.Problem{
		Zone: z.Name.String(), Code: codeUnverified,
		Message: "the zone is unverified, so only an operator can publish it; " + ownership.Advice(z.Name, z.ID),
	}
}

// markOperatorOnly finds the zones of the plan that must not be published unattended.
func (pre *preview) markOperatorOnly() {
	pre.operatorOnly = map[zone.ID]model.Problem{}
	for i := range pre.plan.Zones {
		z := &pre.plan.Zones[i]
		if in := pre.find(z.ID); in.Unverified {
			z.Unverified, pre.operatorOnly[z.ID] = true, unverifiedProblem(in.Zone)
		}
	}
	pre.markSharedOrigins() // last, because no token may vouch for these
}

// bars returns why someone who is not an operator cannot publish a zone of the plan.
func (pre *preview) bars(id zone.ID, vouches bool) (_ model.Problem, barred bool) {
	problem, ok := pre.operatorOnly[id]
	return problem, ok && !(vouches && problem.Code == codeUnverified)
}

// previewAllowed builds the selection without the zones that the request cannot publish, so that
// they do not hold up the others. They become warnings, or errors if the request names its zones.
func (s *Builder) previewAllowed(ctx context.Context, saved *savedRows, sel *selection, r buildOptions) (preview, error) {
	omitted := saved.contested(sel, sel, "is left out, because unverified zones of several workspaces claim the name")
	for {
		if len(omitted) > 0 && sel != nil && len(sel.named) > 0 {
			return preview{}, &model.ProblemsError{Problems: slices.SortedFunc(maps.Values(omitted), compareProblems)}
		}
		src := snapshot.Sources{HoldBroken: r.HoldBroken}
		if sel != nil || len(omitted) > 0 {
			src.Saved = func(z *zone.Zone, workspace string) bool {
				_, out := omitted[z.ID]
				return !out && sel.includes(z, workspace)
			}
		}
		pre, err := s.previewFrom(ctx, saved, src)
		if err != nil {
			return pre, err
		}
		before := len(omitted)
		for id := range pre.operatorOnly {
			if problem, barred := pre.bars(id, saved.vouched); barred && saved.forTenant {
				omitted[id] = problem
			}
		}
		if len(omitted) > before {
			continue
		}
		warnings := map[zone.ID]model.Problem{}
		if !saved.forTenant {
			warnings = saved.contested(sel, nil, "another workspace also claims this name, and loses it if this zone is published")
		}
		maps.Copy(warnings, omitted)
		for _, id := range slices.Sorted(maps.Keys(warnings)) {
			p := warnings[id]
			pre.plan.Warnings = append(pre.plan.Warnings, snapshot.Problem{Zone: saved.find(id).Zone.Name, ID: id, Code: p.Code, Message: p.Message})
		}
		return pre, nil
	}
}

func compareProblems(a, b model.Problem) int { return strings.Compare(a.Zone, b.Zone) }

// nameWorkspaces adds the names of their workspaces to the zones of a plan.
func (s *Builder) nameWorkspaces(ctx context.Context, plan *snapshot.Plan, workspaceOf func(zone.ID) string) error {
	names := map[string]string{"": ""}
	for i := range plan.Zones {
		z := &plan.Zones[i]
		id := workspaceOf(z.ID)
		if _, known := names[id]; !known {
			w, err := s.store.WorkspaceByID(ctx, id)
			if err != nil && !errors.Is(err, model.ErrNotFound) {
				return err
			}
			names[id] = w.Name
		}
		z.Workspace = names[id]
	}
	return nil
}

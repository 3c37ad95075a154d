package fleet

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/origingrant"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// codeCutOff marks a published origin or directory that a change of grants closes to its workspace.
const codeCutOff = evidence.CodeGrantCutsOff

// cutOffEffects returns the one effect of a grant that cuts something off, or nil.
func cutOffEffects(subject string, lost []model.Problem) []evidence.ImpactEffect {
	if len(lost) == 0 {
		return nil
	}
	var details, users []string
	for _, p := range lost {
		details = append(details, p.Zone+": "+p.Object+": "+p.Message)
		users = append(users, cmp.Or(p.Workspace, "a deleted workspace"))
	}
	slices.Sort(details)
	slices.Sort(users)
	before := "used by " + strings.Join(slices.Compact(users), ", ")
	return []evidence.ImpactEffect{evidence.Loss(codeCutOff, subject, subject, before, "closed to them, so their visitors get errors", details...)}
}

// liveZones reads the published zones and their workspaces.
type liveZones struct {
	store    Store
	state    *live.State
	versions *live.Versions
}

// snapshot returns the live content, or nil if nothing is published.
func (l liveZones) snapshot(ctx context.Context) (*snapshot.Snapshot, error) {
	_, row, err := l.state.ReadLive(ctx)
	if err != nil {
		return nil, err
	}
	current, err := l.versions.OpenLive(ctx, row)
	return current.Snap, err
}

// withPrivateBackends returns the zones that have a directory or a private origin, and their workspaces.
func (l liveZones) withPrivateBackends(ctx context.Context) ([]*zone.Zone, map[zone.ID]string, error) {
	current, err := l.snapshot(ctx)
	if err != nil || current == nil {
		return nil, nil, err
	}
	var zones []*zone.Zone
	var ids []zone.ID
	for z := range current.Zones() {
		if len(origingrant.Paths(z))+len(origingrant.PrivateOrigins(z)) > 0 {
			zones, ids = append(zones, z), append(ids, z.ID)
		}
	}
	owners, err := l.store.ZoneOwners(ctx, ids)
	return zones, owners, err
}

// with returns r with other grants of ranges and directories.
func (r Reservations) with(grants []origingrant.Grant) Reservations {
	r.Ranges.Reserved = origingrant.NewTable(grants)
	r.Directories = origingrant.NewDirectoryRule(grants, r.Directories.NeedsGrant)
	return r
}

// A backend is a directory, a socket or a private origin of a zone.
type backend struct {
	object, name string
	code         string // of the problem that it is not granted
}

// denied returns the backends of z, which may be nil, that workspace may not use.
func (r Reservations) denied(z *zone.Zone, workspace string) (all []backend) {
	for _, o := range origingrant.PrivateOrigins(z) {
		if r.Ranges.Denies(o.Addr, workspace) {
			all = append(all, backend{o.Object, "origin " + o.Endpoint, "origin_not_granted"})
		}
	}
	for _, p := range origingrant.Paths(z) {
		if !r.Directories.Allows(z.ID, workspace, p.Name) {
			all = append(all, backend{p.Object, p.String(), string(problem.NotGrantedPath(p))})
		}
	}
	return all
}

// newlyDenied compares two results of denied.
func newlyDenied(before, after []backend) []backend {
	return slices.DeleteFunc(after, func(b backend) bool { return slices.Contains(before, b) })
}

// CheckTransfer refuses to move a zone to a workspace that could not use one of its saved or published
// backends. It calls readSaved only if there are grants.
func (s *Grants) CheckTransfer(ctx context.Context, from string, to model.Workspace, readSaved func() (*zone.Zone, error)) error {
	grants, err := s.Reservations(ctx)
	if err != nil || grants.IsEmpty() {
		return err
	}
	saved, err := readSaved()
	if err != nil {
		return err
	}
	current, err := s.live.snapshot(ctx)
	if err != nil {
		return err
	}
	for _, z := range []*zone.Zone{saved, model.ZoneIn(current, saved.ID)} {
		lost := newlyDenied(grants.denied(z, from), grants.denied(z, to.ID))
		if len(lost) > 0 {
			return model.Malformed(saved.Name.String(), lost[0].object, lost[0].code,
				"%s is not granted to workspace %s, so the transfer would cut it off; run gdn origin-grant add first", lost[0].name, to.Name)
		}
	}
	return nil
}

// cutOffBetween is cutOff for two lists of grants.
func (s *Grants) cutOffBetween(ctx context.Context, existing, next []origingrant.Grant) ([]model.Problem, error) {
	current, err := s.Reservations(ctx)
	if err != nil {
		return nil, err
	}
	return s.cutOff(ctx, current.with(existing), current.with(next))
}

// cutOff returns the published origins and directories that work before a change of grants, but not after it.
func (s *Grants) cutOff(ctx context.Context, before, after Reservations) (lost []model.Problem, _ error) {
	zones, owners, err := s.live.withPrivateBackends(ctx)
	if err != nil {
		return nil, fmt.Errorf("finding the zones that would lose access: %w", err)
	}
	names := map[string]string{}
	for _, z := range zones {
		workspace := owners[z.ID]
		for _, b := range newlyDenied(before.denied(z, workspace), after.denied(z, workspace)) {
			if _, known := names[workspace]; !known {
				w, _ := s.workspaces.Find(ctx, workspace) // it may have been deleted
				names[workspace] = w.Name
			}
			lost = append(lost, model.Problem{
				Zone: z.Name.String(), Object: b.object, Workspace: names[workspace], Code: codeCutOff,
				Message: fmt.Sprintf("workspace %q loses %s", names[workspace], b.name),
			})
		}
	}
	return lost, nil
}

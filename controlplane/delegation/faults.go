package delegation

import (
	"context"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

// A fault is a change from working to broken. A check that fails on the control plane's side neither
// starts nor ends one.

// findFaults sets the faults of a new check, after Continue. leaving means that the zone is moving to
// another provider on purpose.
func findFaults(d *zonedns.Delegation, before zonedns.Delegation, leaving bool) {
	add := func(code problem.Code, cause string, servers []string) {
		f := zonedns.Fault{Code: string(code), Since: d.At, Cause: safetext.Clip(cause, problem.MaxText), Servers: servers}
		if earlier := faultOf(before, code); earlier != nil {
			f.Since = earlier.Since
		}
		d.Faults = append(d.Faults, f)
	}
	mayStillServe := func(s zonedns.Server) bool {
		return !s.Observed() && slices.Contains(d.Known, zonedns.KnownServer{Name: s.Name, Own: true})
	}
	served := d.Any(zonedns.Server.Own)
	switch {
	case d.Error != "", !served && d.Any(mayStillServe):
		d.Faults, d.Accepted = before.Faults, before.Accepted
		return
	case leaving:
		return
	case !served:
		if wasServed(before) || faultOf(before, problem.DelegationLost) != nil {
			add(problem.DelegationLost, "resolvers no longer reach a node or secondary: "+d.Reason(), nil)
		}
		return
	}

	if d.StaleDS {
		add(problem.StaleDS, "its parent has a DS record, but it is not signed, so validating resolvers reject it", nil)
	}
	var faulty []string
	for _, name := range d.Names(func(s zonedns.Server) bool { return isFaulty(s, *d, before) }) {
		if slices.Contains(before.Accepted, name) {
			d.Accepted = append(d.Accepted, name)
		} else {
			faulty = append(faulty, name)
		}
	}
	if faulty != nil {
		isCause := func(s zonedns.Server) bool { return s.Finding != zonedns.Current && slices.Contains(faulty, s.Name) }
		add(problem.PartlyDelegated, "it is partly delegated: "+d.Describe(isCause), faulty)
	}
}

// wasServed reports whether the delegation led to a node or secondary when it was last seen.
func wasServed(d zonedns.Delegation) bool {
	return slices.ContainsFunc(d.Known, func(k zonedns.KnownServer) bool { return k.Own })
}

// isFaulty reports whether a server of d gives resolvers other answers than the nodes, or none.
func isFaulty(s zonedns.Server, d, before zonedns.Delegation) bool {
	switch {
	case !s.Observed():
		earlier := faultOf(before, problem.PartlyDelegated)
		return slices.Contains(before.Accepted, s.Name) || (earlier != nil && slices.Contains(earlier.Servers, s.Name))
	case s.Finding == zonedns.Behind:
		return !d.At.Before(s.ExpectedBy)
	}
	return s.Finding != zonedns.Current
}

func faultOf(d zonedns.Delegation, code problem.Code) *zonedns.Fault {
	for i, f := range d.Faults {
		if f.Code == string(code) {
			return &d.Faults[i]
		}
	}
	return nil
}

func (o *Observer) logFaults(z model.ZoneRow, before, after zonedns.Delegation) {
	for _, f := range after.Faults {
		if faultOf(before, problem.Code(f.Code)) == nil {
			o.cfg.Log.Warn("a zone's delegation is broken", "zone", z.Name.String(), "code", f.Code, "cause", f.Cause)
		}
	}
	for _, f := range before.Faults {
		if faultOf(after, problem.Code(f.Code)) == nil {
			o.cfg.Log.Info("a fault of a zone's delegation has ended", "zone", z.Name.String(), "code", f.Code)
		}
	}
}

// Accept ends the faults that a user may have intended. A stale DS record is never one of them.
func (o *Observer) Accept(ctx context.Context, z model.ZoneRow, a model.AuditEntry) (zonedns.Delegation, error) {
	release, err := o.budget.lock(ctx, z.ID)
	if err != nil {
		return zonedns.Delegation{}, err
	}
	defer release()
	d, err := o.stored(ctx, z.ID)
	if err != nil || d.At.IsZero() {
		return d, err
	}
	if f := faultOf(d, problem.PartlyDelegated); f != nil {
		d.Accepted = append(d.Accepted, f.Servers...)
	}
	if faultOf(d, problem.DelegationLost) != nil {
		for i := range d.Known {
			d.Known[i].Own = false
		}
	}
	d.Faults = slices.DeleteFunc(d.Faults, func(f zonedns.Fault) bool { return f.Code != string(problem.StaleDS) })
	return d, o.cfg.Store.Accept(ctx, z.ID, d, o.nextCheck(d), a)
}

// Problems returns the faults of a workspace's published zones, or of all if it is empty.
func (o *Observer) Problems(ctx context.Context, workspace string) (found []fleet.Problem, _ error) {
	faulty, err := o.cfg.Store.Faulty(ctx, workspace)
	if err != nil || len(faulty) == 0 {
		return nil, err
	}
	live, err := o.cfg.Platform.Live(ctx)
	if err != nil {
		return nil, err
	}
	for _, z := range faulty {
		if model.ZoneIn(live, z.ID) == nil {
			continue
		}
		for _, f := range z.Faults {
			object := problem.Object{Kind: problem.Zone, Name: z.Name.String()}
			p := problem.Problem{Object: object, Code: problem.Code(f.Code), Cause: f.Cause, Since: f.Since}
			found = append(found, fleet.Problem{Problem: p, Zone: z.Name, ZoneID: z.ID})
		}
	}
	return found, nil
}

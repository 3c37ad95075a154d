package fleet

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/filename"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/origingrant"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/feature"
)

// GrantStore holds the grants of private ranges and directories. Each write also records its audit
// entry and the managed state that nodes enforce, in one transaction.
type GrantStore interface {
	// Grants lists the grants by range, including the revoked ones that deny a directory.
	Grants(ctx context.Context) ([]origingrant.Grant, error)
	// AddGrants ignores existing grants. It returns origingrant.ErrLimit if there would be too many.
	AddGrants(ctx context.Context, p netip.Prefix, workspaces []string, a model.AuditEntry) error
	// RemoveGrant returns ErrNotFound if there is no such grant.
	RemoveGrant(ctx context.Context, p netip.Prefix, workspace string, a model.AuditEntry) error
	// SendOwners writes the missing or wrong owner records of zones. That of a saved zone names its stored
	// workspace, and any other expires soon. It records no audit entry.
	SendOwners(ctx context.Context, workspaces map[zone.ID]string) error

	// AddSubject and RemoveSubject are like AddGrants and RemoveGrant for a directory. AddSubject can
	// also return origingrant.ErrPathsTooLong.
	AddSubject(ctx context.Context, subject string, workspaces []string, a model.AuditEntry) error
	RemoveSubject(ctx context.Context, subject, workspace string, a model.AuditEntry) error
	HasSeveralWorkspaces(ctx context.Context) (bool, error)

	// Confined returns origingrant.RangeRule.Confined. Unconfined lists the other workspaces by name, if there
	// are several in all.
	Confined(ctx context.Context) (map[string]bool, error)
	Unconfined(ctx context.Context) ([]origingrant.Grant, error)
	SetConfined(ctx context.Context, workspaces []string, isConfined bool, a model.AuditEntry) error
}

// Grants lets operators reserve private ranges and directories for workspaces.
type Grants struct {
	store      GrantStore
	audit      *access.AuditLog
	workspaces *access.Workspaces
	nodes      *Nodes
	live       liveZones
}

// GrantStatus lists the grants, and the active nodes that are too old to enforce them.
type GrantStatus struct {
	Grants []origingrant.Grant
	// Unreserved holds the grants of origingrant.Unreserved, which have only a workspace.
	Unreserved []origingrant.Grant
	OldNodes   []string
	// CutOff is set by Add and Remove. It lists what workspaces have published and lose.
	CutOff []model.Problem
	// Effects is set by Add. It has one effect for all of CutOff.
	Effects []evidence.ImpactEffect
}

// GrantRequest is a request to grant a range or a directory.
type GrantRequest struct {
	Subject    string
	Workspaces []string // names or IDs
	// A grant that stops sites needs AcceptDisruption, or its effect in Accept.
	Accept           []string
	AcceptDisruption bool
	DryRun           bool
}

// Ranges returns the current grants of ranges.
func (s *Grants) Ranges(ctx context.Context) (origingrant.RangeRule, error) {
	all, err := s.Reservations(ctx)
	return all.Ranges, err
}

// Reservations holds what decides whether a workspace may use a range or a directory.
type Reservations struct {
	Ranges      origingrant.RangeRule
	Directories origingrant.DirectoryRule
}

// IsEmpty reports whether there are no grants.
func (r Reservations) IsEmpty() bool {
	return r.Ranges.IsEmpty() && len(r.Directories.Reserved)+len(r.Directories.Inherited) == 0
}

// Reservations returns the current grants.
func (s *Grants) Reservations(ctx context.Context) (Reservations, error) {
	// This comes first, because the second workspace is stored together with inherited grants.
	several, err := s.store.HasSeveralWorkspaces(ctx)
	if err != nil {
		return Reservations{}, err
	}
	all, err := s.store.Grants(ctx)
	if err != nil {
		return Reservations{}, err
	}
	r := Reservations{Directories: origingrant.DirectoryRule{NeedsGrant: several}}.with(all)
	if several {
		r.Ranges.Confined, err = s.store.Confined(ctx)
	}
	return r, err
}

// Directories returns the directories that are granted to the caller's workspace, and whether it can use
// only those. It requires the viewer role.
func (s *Grants) Directories(ctx context.Context, p model.Principal) (granted []string, onlyThose bool, _ error) {
	if err := model.Require(p, model.RoleViewer); err != nil {
		return nil, false, err
	}
	several, err := s.store.HasSeveralWorkspaces(ctx)
	if err != nil {
		return nil, false, err
	}
	all, err := s.store.Grants(ctx)
	for _, g := range all {
		if g.Directory != "" && g.Workspace == p.Workspace && !g.Terms.Revoked {
			granted = append(granted, g.Directory)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(granted))), several, err
}

// SendOwners sends nodes the workspaces of zones that are about to be tested or published. Nodes refuse granted
// ranges to a zone without one, and the periodic pass can lag behind in a large installation.
func (s *Grants) SendOwners(ctx context.Context, workspaces map[zone.ID]string) error {
	return s.store.SendOwners(ctx, workspaces)
}

// Lacking returns the names of the nodes that do not have a feature.
func (nodes Active) Lacking(feature string) (names []string) {
	for i := range nodes {
		if !HasFeature(&nodes[i], feature) {
			names = append(names, nodes[i].Name)
		}
	}
	return names
}

// Status returns all grants. The caller must be an operator.
func (s *Grants) Status(ctx context.Context, p model.Principal) (st GrantStatus, _ error) {
	if err := model.RequireOperator(p); err != nil {
		return st, err
	}
	nodes, err := s.nodes.Active(ctx)
	if err != nil {
		return st, err
	}
	st.OldNodes = nodes.Lacking(feature.OriginGrants)
	st.Unreserved, err = s.store.Unconfined(ctx)
	if err != nil {
		return st, err
	}
	st.Grants, err = s.store.Grants(ctx)
	return st, err
}

// Allows reports whether GUARDYN_ALLOWED_ORIGINS includes any part of a range.
func (s *Grants) Allows(p netip.Prefix) bool {
	return slices.ContainsFunc(s.nodes.allowedOrigins, p.Overlaps)
}

// parseSubject returns a grant with only its range or directory, and the name of that in problems.
func parseSubject(text string) (g origingrant.Grant, object string, err error) {
	noun := "range"
	if origingrant.IsDirectory(text) {
		noun = "directory"
		g.Directory, err = filename.ParseDirectory(text)
	} else {
		g.Range, err = origingrant.ParseRange(text)
	}
	if err != nil {
		return g, "", model.Malformed("", fmt.Sprintf("%s %.80q", noun, text), "range_invalid", "%v", err)
	}
	return g, noun + " " + g.Subject(), nil
}

// Add grants a range or a directory to workspaces, and so closes it to all others. It fails
// if an active node would not enforce that. The caller must be an operator.
func (s *Grants) Add(ctx context.Context, p model.Principal, r GrantRequest) (GrantStatus, error) {
	st, err := s.Status(ctx, p)
	if err != nil {
		return st, err
	}
	if r.Subject == origingrant.Unreserved {
		return s.addUnreserved(ctx, p, r)
	}
	g, object, err := parseSubject(r.Subject)
	switch {
	case err != nil:
		return st, err
	case len(st.OldNodes) > 0 && g.Directory == "": // such a node serves no files
		return st, model.Malformed("", object, "feature_unsupported",
			"%s would not enforce the grant; upgrade gdn there, or remove the node", NameNodes(st.OldNodes))
	}
	ids, names, err := s.findWorkspaces(ctx, object, r.Workspaces)
	if err != nil {
		return st, err
	}
	next := st.Grants
	for _, g.Workspace = range ids {
		next = origingrant.Add(next, g)
	}
	st.CutOff, err = s.cutOffBetween(ctx, st.Grants, next)
	st.Effects = cutOffEffects(r.Subject, st.CutOff)
	if err != nil || r.DryRun {
		return st, err
	}
	if st.Effects != nil && !r.AcceptDisruption && !evidence.Accepts(r.Accept, &st.Effects[0]) {
		const message = "this grant would stop sites of other workspaces; nothing was granted"
		return st, &change.Reason{Code: change.CodeConsent, Message: message, Problems: st.CutOff, Effects: st.Effects}
	}
	a := s.audit.Entry(p, "", "origin_grant.add", g.Subject())
	a.Detail = model.AuditDetail(map[string]any{"workspaces": names})
	if g.Directory != "" {
		err = s.store.AddSubject(ctx, g.Directory, ids, a)
	} else {
		err = s.store.AddGrants(ctx, g.Range, ids, a)
	}
	if errors.Is(err, origingrant.ErrLimit) || errors.Is(err, origingrant.ErrPathsTooLong) {
		return st, model.Malformed("", object, "ceiling_exceeded", "%v", err)
	} else if err != nil {
		return st, fmt.Errorf("granting %s: %w", g.Subject(), err)
	}
	st.Grants, err = s.store.Grants(ctx)
	return st, err
}

// findWorkspaces returns the IDs and names of the workspaces to which object is granted.
func (s *Grants) findWorkspaces(ctx context.Context, object string, refs []string) (ids, names []string, _ error) {
	if len(refs) == 0 || len(refs) > origingrant.MaxGrants {
		return nil, nil, model.Malformed("", object, "workspace_missing", "name between 1 and %d workspaces", origingrant.MaxGrants)
	}
	for _, ref := range refs {
		w, err := s.workspaces.Find(ctx, ref)
		if err != nil {
			return nil, nil, err
		}
		ids, names = append(ids, w.ID), append(names, w.Name)
	}
	return ids, names, nil
}

// Remove revokes the grant of a range or a directory to a workspace, given by name or ID. The caller
// must be an operator.
func (s *Grants) Remove(ctx context.Context, p model.Principal, text, workspace string) (GrantStatus, error) {
	st, err := s.Status(ctx, p)
	if err != nil {
		return st, err
	}
	if text == origingrant.Unreserved {
		return s.removeUnreserved(ctx, p, st.Unreserved, workspace)
	}
	revoked, _, err := parseSubject(text)
	if err != nil {
		return st, err
	}
	err = model.ErrNotFound
	if i := slices.IndexFunc(st.Grants, func(g origingrant.Grant) bool {
		return g.Subject() == revoked.Subject() && workspace != "" && (g.Workspace == workspace || g.WorkspaceName == workspace)
	}); i >= 0 {
		a := s.audit.Entry(p, "", "origin_grant.remove", revoked.Subject())
		a.Detail = model.AuditDetail(map[string]any{"workspace": workspace})
		if revoked.Directory != "" {
			err = s.store.RemoveSubject(ctx, revoked.Directory, st.Grants[i].Workspace, a)
		} else {
			err = s.store.RemoveGrant(ctx, revoked.Range, st.Grants[i].Workspace, a)
		}
	}
	if err != nil {
		return st, fmt.Errorf("grant of %s to workspace %.80q: %w", revoked.Subject(), workspace, err)
	}
	before := st.Grants
	st.Grants, err = s.store.Grants(ctx)
	if err != nil {
		return st, err
	}
	st.CutOff, _ = s.cutOffBetween(ctx, before, st.Grants) // the revocation has succeeded even without this list
	return st, nil
}

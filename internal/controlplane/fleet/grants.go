package fleet

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/config/feature"
	"github.com/guardyn-edge/guardyn/internal/controlplane/access"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/protocol/origingrant"
	"github.com/guardyn-edge/guardyn/zone"
)

// GrantStore holds the grants of private ranges. Each write also records its audit entry and the
// managed state that nodes enforce, in one transaction.
type GrantStore interface {
	// Grants lists the grants by range.
	Grants(ctx context.Context) ([]origingrant.Grant, error)
	// AddGrants ignores existing grants. It returns origingrant.ErrLimit if there would be too many.
	AddGrants(ctx context.Context, p netip.Prefix, workspaces []string, a model.AuditEntry) error
	// RemoveGrant returns ErrNotFound if there is no such grant.
	RemoveGrant(ctx context.Context, p netip.Prefix, workspace string, a model.AuditEntry) error
	// SendOwners writes the missing or wrong owner records of saved zones. It records no audit entry.
	SendOwners(ctx context.Context, zones []zone.ID) error
}

// Grants lets operators reserve private ranges for workspaces.
type Grants struct {
	store      GrantStore
	audit      *access.AuditLog
	workspaces *access.Workspaces
	nodes      *Nodes
}

// GrantStatus lists the grants, and the active nodes that are too old to enforce them.
type GrantStatus struct {
	Grants   []origingrant.Grant
	OldNodes []string
}

// Table returns the current grants. s may be nil.
func (s *Grants) Table(ctx context.Context) (origingrant.Table, error) {
	if s == nil {
		return nil, nil
	}
	all, err := s.store.Grants(ctx)
	return origingrant.NewTable(all), err
}

// SendOwners sends nodes the workspaces of zones that are about to be published. Nodes refuse granted
// ranges to a zone without one, and the periodic pass can lag behind in a large installation.
func (s *Grants) SendOwners(ctx context.Context, zones []zone.ID) error {
	return s.store.SendOwners(ctx, zones)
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
	st.Grants, err = s.store.Grants(ctx)
	return st, err
}

// Allows reports whether GUARDYN_ALLOWED_ORIGINS includes any part of a range.
func (s *Grants) Allows(p netip.Prefix) bool {
	return slices.ContainsFunc(s.nodes.allowedOrigins, p.Overlaps)
}

func parseRange(text string) (netip.Prefix, error) {
	p, err := origingrant.ParseRange(text)
	if err != nil {
		return p, model.Malformed("", fmt.Sprintf("range %.80q", text), "range_invalid", "%v", err)
	}
	return p, nil
}

// Add grants a range to workspaces, given by name or ID, and so closes it to all others. It fails
// if an active node would not enforce that. The caller must be an operator.
func (s *Grants) Add(ctx context.Context, p model.Principal, text string, workspaces []string) (GrantStatus, error) {
	st, err := s.Status(ctx, p)
	if err != nil {
		return st, err
	}
	prefix, err := parseRange(text)
	object := "range " + prefix.String()
	switch {
	case err != nil:
		return st, err
	case len(workspaces) == 0 || len(workspaces) > origingrant.MaxGrants:
		return st, model.Malformed("", object, "workspace_missing", "name between 1 and %d workspaces", origingrant.MaxGrants)
	case len(st.OldNodes) > 0:
		return st, model.Malformed("", object, "feature_unsupported",
			"%s would not enforce the grant; upgrade gdn there, or remove the node", NameNodes(st.OldNodes))
	}
	var ids, names []string
	for _, ref := range workspaces {
		w, err := s.workspaces.Find(ctx, ref)
		if err != nil {
			return st, err
		}
		ids, names = append(ids, w.ID), append(names, w.Name)
	}
	a := s.audit.Entry(p, "", "origin_grant.add", prefix.String())
	a.Detail = model.AuditDetail(map[string]any{"workspaces": names})
	if err := s.store.AddGrants(ctx, prefix, ids, a); errors.Is(err, origingrant.ErrLimit) {
		return st, model.Malformed("", object, "ceiling_exceeded", "%v", err)
	} else if err != nil {
		return st, fmt.Errorf("granting %s: %w", prefix, err)
	}
	return s.Status(ctx, p)
}

// Remove revokes the grant of a range to a workspace, given by name or ID. The caller must be an
// operator.
func (s *Grants) Remove(ctx context.Context, p model.Principal, text, workspace string) (GrantStatus, error) {
	st, err := s.Status(ctx, p)
	if err != nil {
		return st, err
	}
	prefix, err := parseRange(text)
	if err != nil {
		return st, err
	}
	err = model.ErrNotFound
	if i := slices.IndexFunc(st.Grants, func(g origingrant.Grant) bool {
		return g.Range == prefix && workspace != "" && (g.Workspace == workspace || g.WorkspaceName == workspace)
	}); i >= 0 {
		a := s.audit.Entry(p, "", "origin_grant.remove", prefix.String())
		a.Detail = model.AuditDetail(map[string]any{"workspace": workspace})
		err = s.store.RemoveGrant(ctx, prefix, st.Grants[i].Workspace, a)
	}
	if err != nil {
		return st, fmt.Errorf("grant of %s to workspace %.80q: %w", prefix, workspace, err)
	}
	return s.Status(ctx, p)
}

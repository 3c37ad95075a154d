package edit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/ownership"
	"github.com/guardyn-edge/guardyn/zone"
)

// NameStore holds who owns which name. Each change is one transaction that excludes the creation and
// deletion of zones. It returns a *model.NameHeldError if another workspace's zone is in the way.
type NameStore interface {
	ownership.Reader
	SetRequired(ctx context.Context, required bool, a model.AuditEntry) error
	// Named returns the saved zones and the reservation with exactly this name, by workspace name.
	Named(ctx context.Context, name zone.Name) ([]ownership.Claim, error)
	// Open returns the unverified zones and reserved names of a workspace, or of all if it is empty.
	// They are sorted by name and workspace ID.
	Open(ctx context.Context, workspace string) ([]ownership.Claim, error)
	// Entitled reports whether a parent zone or a reservation gives an unverified zone its name.
	Entitled(ctx context.Context, c ownership.Claim) (bool, error)
	// Verify gives an unverified or withdrawn zone its name. An operator's decision also counts as a parent's consent.
	Verify(ctx context.Context, c ownership.Claim, byOperator bool, a model.AuditEntry) error
	Release(ctx context.Context, c ownership.Claim, a model.AuditEntry) error
	// Transfer moves a zone and its history to the workspace with the ID to, and verifies it.
	Transfer(ctx context.Context, c ownership.Claim, to string, entries ...model.AuditEntry) error
}

// LookupTXT returns the TXT records of exactly name in public DNS. It must not follow a CNAME
// record, because a wildcard one would let whoever controls its target prove any name below it.
type LookupTXT func(ctx context.Context, name string) ([]string, error)

// Names verifies and transfers zones, and releases reserved names.
type Names struct {
	store      NameStore
	zones      *Zones
	grants     TransferChecker
	audit      *access.AuditLog
	workspaces *access.Workspaces
	proving    sync.Map // a chan struct{} for each workspace, which allows it one DNS query at a time
}

// NewNames returns the service for a store.
func NewNames(store NameStore, a access.Services, zones *Zones, grants TransferChecker) *Names {
	return &Names{store: store, zones: zones, grants: grants, audit: a.Audit, workspaces: a.Workspaces}
}

// Required reports whether tenants' new zones must be verified.
func (s *Names) Required(ctx context.Context) (bool, error) { return s.store.Required(ctx) }

// SetRequired turns verification on or off for the cluster. The caller must be an operator.
func (s *Names) SetRequired(ctx context.Context, p model.Principal, required bool) error {
	if err := model.RequireOperator(p); err != nil {
		return err
	}
	a := s.audit.Entry(p, "", "cluster.verify_zones", "cluster")
	a.Detail = model.AuditDetail(map[string]any{"verify_zones": required})
	return s.store.SetRequired(ctx, required, a)
}

// List returns the unverified zones and reserved names of the caller's workspace, or of all
// workspaces for an operator.
func (s *Names) List(ctx context.Context, p model.Principal) ([]ownership.Claim, error) {
	workspace := ""
	if model.RequireOperator(p) != nil {
		if workspace = p.Workspace; p.MayView() != nil {
			return nil, p.MayView()
		}
	}
	claims, err := s.store.Open(ctx, workspace)
	if err != nil {
		return nil, err
	}
	required, err := s.store.Required(ctx)
	return slices.DeleteFunc(claims, func(c ownership.Claim) bool { return !required || !model.ScopeCovers(p.Scope, c.Name) }), err
}

// Get returns a zone or reserved name of the caller's workspace. It requires the viewer role.
func (s *Names) Get(ctx context.Context, p model.Principal, name string) (ownership.Claim, error) {
	c, err := s.own(ctx, p, model.RoleViewer, name, anyClaim)
	if err != nil || c.State != ownership.Unverified {
		return c, err
	}
	if _, err := s.store.Entitled(ctx, c); err != nil {
		refused, ok := errors.AsType[*model.ProblemsError](refusal(p, c, err))
		if !ok {
			return c, err
		}
		c.Obstacle = refused.Problems[0].Message
		return c, nil
	}
	required, err := s.store.Required(ctx)
	if !required {
		c.State = ownership.Verified
	}
	return c, err
}

// Prove verifies a zone of the caller's workspace if its parent allows it, or else if public DNS has
// its proof. It requires the editor role.
func (s *Names) Prove(ctx context.Context, p model.Principal, name string, lookup LookupTXT) (ownership.Claim, error) {
	c, err := s.own(ctx, p, model.RoleEditor, name, savedZone)
	if err != nil || c.State == ownership.Verified {
		return c, err
	}
	entitled, err := s.store.Entitled(ctx, c)
	if err != nil {
		return c, refusal(p, c, err)
	}
	required, err := s.store.Required(ctx)
	method := "parent"
	if err == nil && !required {
		method = "not_required"
	} else if err == nil && !entitled {
		method, err = "txt", s.checkProof(ctx, c, lookup)
	}
	if err != nil {
		return c, err
	}
	return s.verify(ctx, p, c, method)
}

func (s *Names) checkProof(ctx context.Context, c ownership.Claim, lookup LookupTXT) error {
	turn, _ := s.proving.LoadOrStore(c.Workspace, make(chan struct{}, 1))
	select {
	case turn.(chan struct{}) <- struct{}{}:
		defer func() { <-turn.(chan struct{}) }()
	case <-ctx.Done():
		return ctx.Err()
	}
	owner, want := ownership.Proof(c.Name, c.Zone)
	fail := func(code, format string, args ...any) error {
		return model.Malformed(c.Name.String(), "", code, format, args...)
	}
	if _, err := zone.ParseOwner(owner); err != nil {
		return fail("proof_missing", "the name is too long for a proof; ask an operator to run gdn zone approve")
	}
	texts, err := lookup(ctx, owner)
	// Some providers store the quotes and spaces that were pasted into their form.
	matches := func(text string) bool { return strings.EqualFold(strings.Trim(text, `" `), want) }
	switch {
	case err != nil:
		failed := model.Problem{Zone: c.Name.String(), Code: "proof_lookup_failed", Message: fmt.Sprintf("could not look up %s: %v", owner, err)}
		fix := fmt.Sprintf("try again later, or ask an operator to run gdn zone approve %s if the domain is delegated to this platform already", c.Name)
		return &model.ProblemsError{Problems: []model.Problem{model.WithFix(failed, fix)}}
	case len(texts) == 0:
		return fail("proof_missing", "%s has no TXT record; add one with the text %q at the domain's current DNS provider, "+
			"and allow resolvers a few minutes to see it", owner, want)
	case !slices.ContainsFunc(texts, matches):
		return fail("proof_missing", "no TXT record of %s has the text %q; add one, and allow resolvers a few minutes to see it", owner, want)
	}
	return nil
}

// Approve verifies a zone without a proof. workspace may be empty if only one has the zone. The caller
// must be an operator.
func (s *Names) Approve(ctx context.Context, p model.Principal, name, workspace string) (ownership.Claim, error) {
	c, err := s.anyones(ctx, p, name, workspace, savedZone)
	if err != nil || c.State == ownership.Verified {
		return c, err
	}
	return s.verify(ctx, p, c, "operator")
}

func (s *Names) verify(ctx context.Context, p model.Principal, c ownership.Claim, method string) (ownership.Claim, error) {
	a := s.audit.Entry(p, c.Workspace, "zone.verify", c.Name.String())
	a.Detail = model.AuditDetail(map[string]any{"method": method})
	if err := s.store.Verify(ctx, c, method == "operator", a); err != nil {
		return c, refusal(p, c, err)
	}
	c.State = ownership.Verified
	return c, nil
}

// refusal explains why a zone cannot have its name.
func refusal(p model.Principal, c ownership.Claim, err error) error {
	held, _ := errors.AsType[*model.NameHeldError](err)
	switch {
	case held != nil && held.Clash.Kind == model.ClashAbove && p.Operator:
		return model.Malformed(c.Name.String(), "", "zone_not_delegated", "the child zone %s would be in another workspace, %s; "+
			"add NS records for it to this zone first", held.Zone, held.Workspace)
	case held != nil && held.Clash.Kind == model.ClashAbove:
		return model.Malformed(c.Name.String(), "", "zone_not_delegated", "a child zone belongs to another workspace; "+
			"add NS records for it to this zone, or contact a platform operator")
	}
	return model.ClashToProblem(model.ConcealHolder(err, !p.Operator))
}

// Release ends a reservation. The caller must be an editor of its workspace, or an operator.
func (s *Names) Release(ctx context.Context, p model.Principal, name string) (c ownership.Claim, err error) {
	if model.RequireOperator(p) == nil {
		c, err = s.anyones(ctx, p, name, "", reservation)
	} else {
		c, err = s.own(ctx, p, model.RoleEditor, name, reservation)
	}
	if err != nil {
		return c, err
	}
	return c, s.store.Release(ctx, c, s.audit.Entry(p, c.Workspace, "zone.release", c.Name.String()))
}

// A claimKind selects claims, and names them in errors.
type claimKind string

const (
	anyClaim    claimKind = "zone or reserved name"
	savedZone   claimKind = "zone"
	reservation claimKind = "reserved name"
)

// find returns the claims of a kind to a name, which are at least one. workspace may be empty.
func (s *Names) find(ctx context.Context, p model.Principal, text, workspace string, kind claimKind) (claims []ownership.Claim, err error) {
	if name, invalid := zone.ParseName(text); invalid == nil && model.ScopeCovers(p.Scope, name) {
		claims, err = s.store.Named(ctx, name)
	}
	claims = slices.DeleteFunc(claims, func(c ownership.Claim) bool {
		return workspace != "" && c.Workspace != workspace || kind != anyClaim && (c.State == ownership.Reserved) != (kind == reservation)
	})
	if err == nil && len(claims) == 0 {
		err = fmt.Errorf("%s %.300q: %w", kind, text, model.ErrNotFound)
	}
	return claims, err
}

func (s *Names) own(ctx context.Context, p model.Principal, role model.Role, name string, kind claimKind) (ownership.Claim, error) {
	if err := model.Require(p, role); err != nil {
		return ownership.Claim{}, err
	}
	claims, err := s.find(ctx, p, name, p.Workspace, kind)
	if err != nil {
		return ownership.Claim{}, err
	}
	return claims[0], nil
}

// anyones finds a claim in any workspace for an operator. A verified zone is preferred.
func (s *Names) anyones(ctx context.Context, p model.Principal, name, workspace string, kind claimKind) (none ownership.Claim, err error) {
	var in model.Workspace
	if err = model.RequireOperator(p); err == nil && workspace != "" {
		in, err = s.workspaces.Find(ctx, workspace)
	}
	if err != nil {
		return none, err
	}
	claims, err := s.find(ctx, p, name, in.ID, kind)
	if err != nil {
		return none, err
	}
	var names []string
	for _, c := range claims {
		if c.State == ownership.Verified || len(claims) == 1 {
			return c, nil
		}
		names = append(names, c.WorkspaceName)
	}
	return none, model.Malformed(claims[0].Name.String(), "workspace", "workspace_ambiguous",
		"several workspaces have this zone: %s; name one with --workspace", strings.Join(names, ", "))
}

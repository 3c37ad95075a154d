package api

import (
	"cmp"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/control"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
)

// tokenScope lists the actions that give access to a route. A scoped token needs any one of them.
// The route's handler must access only the token's zones. Package control enforces this whenever it
// resolves a zone reference.
type tokenScope []control.TokenAction

// Values of route.scope. They must not be modified.
var (
	scopeRead        = tokenScope{control.TokenRead}
	scopeEdit        = tokenScope{control.TokenEdit}
	scopePurge       = tokenScope{control.TokenPurge}
	scopePurgeStatus = tokenScope{control.TokenRead, control.TokenPurge}
	scopeStatus      = tokenScope{control.TokenRead, control.TokenPlan}
	scopePlan        = tokenScope{control.TokenPlan}
	scopePublish     = tokenScope{control.TokenPublish}
	// These two also admit tokens that are limited to records. See model.TokenEditRecords.
	scopeEditRecords    = tokenScope{model.TokenEditRecords}
	scopePublishRecords = tokenScope{model.TokenPublishRecords}

	scopeAny = tokenScope(control.TokenActions())
)

// requestable returns s with the actions that a request for a token names.
func (s tokenScope) requestable() (out tokenScope) {
	whole := map[control.TokenAction]control.TokenAction{model.TokenEditRecords: control.TokenEdit, model.TokenPublishRecords: control.TokenPublish}
	for _, a := range s {
		out = append(out, cmp.Or(whole[a], a))
	}
	return out
}

// admit returns the principal with which p may use the route.
func (rt *route) admit(p control.Principal) (control.Principal, error) {
	if rt == nil {
		return p, control.ErrNoRoute
	}
	p, err := p.For(rt.scope...)
	publishes := slices.Equal(rt.scope, scopePlan) || slices.Equal(rt.scope, scopePublish)
	if !rt.access.admits(p) && !p.InScope && !(publishes && model.PublishesAsAdmin(p)) {
		return p, control.ErrNoRoute
	}
	return p, err
}

func tokenScopeOf(s *control.TokenScope) *client.TokenScope {
	if s == nil {
		return nil
	}
	s, limits := model.SplitScope(s)
	out := &client.TokenScope{Zones: s.Zones, RecordNames: limits.Names, RecordTypes: limits.Types}
	for _, a := range s.Actions {
		out.Actions = append(out.Actions, string(a))
	}
	return out
}

func tokenRequest(in NewToken) (r control.TokenRequest, err error) {
	r = control.TokenRequest{Name: in.Name, User: in.User, Workspace: in.Workspace, ExpiresAt: in.ExpiresAt}
	if in.Scope != nil {
		r.Scope = &control.TokenScope{Zones: in.Scope.Zones}
		for _, a := range in.Scope.Actions {
			r.Scope.Actions = append(r.Scope.Actions, control.TokenAction(a))
		}
		r.Scope, err = model.LimitScope(r.Scope, model.RecordLimits{Names: in.Scope.RecordNames, Types: in.Scope.RecordTypes})
	}
	return r, err
}

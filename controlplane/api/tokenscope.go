package api

import (
	"cmp"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// tokenScope lists the actions that give access to a route. A scoped token needs any one of them.
// The route's handler must access only the token's zones. The control plane enforces this whenever it
// resolves a zone reference.
type tokenScope []model.TokenAction

// Values of route.scope. They must not be modified.
var (
	scopeRead        = tokenScope{model.TokenRead}
	scopeEdit        = tokenScope{model.TokenEdit}
	scopePurge       = tokenScope{model.TokenPurge}
	scopePurgeStatus = tokenScope{model.TokenRead, model.TokenPurge}
	scopeStatus      = tokenScope{model.TokenRead, model.TokenPlan}
	scopePlan        = tokenScope{model.TokenPlan}
	scopePublish     = tokenScope{model.TokenPublish}
	// These two also admit tokens that are limited to records. See model.TokenEditRecords.
	scopeEditRecords    = tokenScope{model.TokenEditRecords}
	scopePublishRecords = tokenScope{model.TokenPublishRecords}

	scopeAny = tokenScope(model.TokenActions())
)

// requestable returns s with the actions that a request for a token names.
func (s tokenScope) requestable() (out tokenScope) {
	whole := map[model.TokenAction]model.TokenAction{model.TokenEditRecords: model.TokenEdit, model.TokenPublishRecords: model.TokenPublish}
	for _, a := range s {
		out = append(out, cmp.Or(whole[a], a))
	}
	return out
}

// admit returns the principal with which p may use the route.
func (rt *route) admit(p model.Principal) (model.Principal, error) {
	if rt == nil {
		return p, model.ErrNoRoute
	}
	p, err := p.For(rt.scope...)
	publishes := slices.Equal(rt.scope, scopePlan) || slices.Equal(rt.scope, scopePublish)
	if !rt.access.admits(p) && !p.InScope && !(publishes && model.PublishesAsAdmin(p)) {
		return p, model.ErrNoRoute
	}
	return p, err
}

func tokenScopeOf(s *model.TokenScope) *client.TokenScope {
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

func tokenRequest(in client.NewToken) (r access.TokenRequest, err error) {
	r = access.TokenRequest{Name: in.Name, User: in.User, Workspace: in.Workspace, ExpiresAt: in.ExpiresAt}
	if in.Scope != nil {
		r.Scope = &model.TokenScope{Zones: in.Scope.Zones}
		for _, a := range in.Scope.Actions {
			r.Scope.Actions = append(r.Scope.Actions, model.TokenAction(a))
		}
		r.Scope, err = model.LimitScope(r.Scope, model.RecordLimits{Names: in.Scope.RecordNames, Types: in.Scope.RecordTypes})
	}
	return r, err
}

package access

import (
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// maxTokenZones limits the zones that one token names.
const maxTokenZones = 100

// scopeIncludes reports whether s, which must not be nil, allows everything that other does.
func scopeIncludes(s *model.TokenScope, other *model.TokenScope) bool {
	s, limits := model.SplitScope(s)
	other, otherLimits := model.SplitScope(other)
	if other != nil && !limits.Includes(otherLimits) && !slices.Equal(other.Actions, []model.TokenAction{model.TokenRead}) {
		return false
	}
	if other == nil || slices.ContainsFunc(other.Actions, func(a model.TokenAction) bool { return !model.ScopeAllows(s, a) }) {
		return false
	}
	outside := func(name string) bool { return !slices.Contains(s.Zones, name) }
	return !model.ScopeNamesZones(s) || model.ScopeNamesZones(other) && !slices.ContainsFunc(other.Zones, outside)
}

// normalizeScope validates s and returns a sorted copy without duplicates.
func normalizeScope(s *model.TokenScope) (*model.TokenScope, error) {
	if s == nil {
		return nil, nil
	}
	s, limits := model.SplitScope(s)
	unknown := func(a model.TokenAction) bool { return !slices.Contains(model.TokenActions(), a) }
	if len(s.Actions) == 0 || slices.ContainsFunc(s.Actions, unknown) {
		return nil, model.Malformed("", "scope", "scope_invalid", "actions must be one or more of read, edit, purge, plan, publish and republish")
	}
	if len(s.Zones) > maxTokenZones {
		return nil, model.Malformed("", "scope", "scope_invalid", "a token can name at most %d zones", maxTokenZones)
	}
	out := &model.TokenScope{Actions: slices.Compact(slices.Sorted(slices.Values(s.Actions)))}
	for _, name := range s.Zones {
		apex, err := model.ParseApex(name)
		if err != nil {
			return nil, err
		}
		out.Zones = append(out.Zones, apex.String())
	}
	slices.Sort(out.Zones)
	out.Zones = slices.Compact(out.Zones)
	return model.LimitScope(out, limits)
}

// needsGrant reports whether only an operator can grant an action.
func needsGrant(a model.TokenAction) bool {
	return a == model.TokenPlan || a == model.TokenPublish || a == model.TokenRepublish || a == model.TokenPublishRecords
}

// limitedBy applies the restrictions of t to its user's principal.
func limitedBy(p model.Principal, t model.Token) model.Principal {
	p = model.IssuedBy(p, t.Issuer)
	p.Delegated, p.Expires = t.Delegated, t.ExpiresAt
	p.Operator = p.Operator && !t.Delegated
	if t.Scope == nil {
		return p
	}
	p.Scope, p.GrantedBy = t.Scope, t.GrantedBy
	if t.GrantedBy == "" || p.Role == "" && !p.Operator {
		p.Scope = &model.TokenScope{Zones: t.Scope.Zones, Actions: slices.DeleteFunc(slices.Clone(t.Scope.Actions), needsGrant)}
	}
	p.Operator = false
	return model.VouchedBy(p, t)
}

// restrict sets the scope of a token that p creates, and passes on the restrictions of p.
func restrict(t *model.Token, p model.Principal, scope *model.TokenScope) (err error) {
	if t.Scope, err = normalizeScope(scope); err != nil {
		return err
	}
	t.Delegated = t.Delegated || p.Delegated
	switch {
	case p.Scope == nil:
		if t.Scope != nil && slices.ContainsFunc(t.Scope.Actions, needsGrant) {
			if !p.Operator {
				return model.Malformed("", "scope", "operator_required", "only an operator can grant the actions plan and publish")
			}
			t.GrantedBy = p.UserID
		}
	case !scopeIncludes(p.Scope, t.Scope):
		return fmt.Errorf("a token with more zones, actions or records is %w", model.ErrOutOfScope)
	case outlives(t.ExpiresAt, p):
		return fmt.Errorf("a token that is valid after %s is %w", p.Expires.Format(time.RFC3339), model.ErrOutOfScope)
	default:
		t.Parent, t.GrantedBy = p.TokenID, p.GrantedBy
	}
	return nil
}

// outlives reports whether a token with that expiry would be valid after the token of p.
func outlives(expiry time.Time, p model.Principal) bool {
	return !p.Expires.IsZero() && (expiry.IsZero() || expiry.After(p.Expires))
}

func restricted(t *model.Token) bool { return t.Scope != nil || t.Delegated }

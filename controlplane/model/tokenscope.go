package model

import (
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/zone"
)

// TokenAction is a class of operations that a scoped token may perform.
type TokenAction string

// Token actions. TokenEdit includes TokenRead, and TokenPublish includes TokenPlan.
const (
	TokenRead    TokenAction = "read"
	TokenEdit    TokenAction = "edit"
	TokenPurge   TokenAction = "purge"
	TokenPlan    TokenAction = "plan"
	TokenPublish TokenAction = "publish"
	// TokenRepublish includes TokenPublish, and can also repeat an edit that was rolled back.
	TokenRepublish TokenAction = "republish"
)

// TokenActions returns every action that a request for a token can name.
func TokenActions() []TokenAction {
	return []TokenAction{TokenRead, TokenEdit, TokenPurge, TokenPlan, TokenPublish, TokenRepublish}
}

// TokenScope limits a token to some actions on the zones of its workspace. A nil *TokenScope is
// unlimited.
type TokenScope struct {
	Actions []TokenAction `json:"actions"`
	// Zones holds zone names. If it is empty, the scope covers the whole workspace.
	Zones []string `json:"zones,omitempty"`
}

// ScopeAllows reports whether s permits an action.
func ScopeAllows(s *TokenScope, a TokenAction) bool {
	if s == nil || slices.Contains(s.Actions, a) {
		return true
	}
	switch a {
	case TokenRead:
		return ScopeAllows(s, TokenEdit)
	case TokenPlan, TokenPublishRecords:
		return ScopeAllows(s, TokenPublish)
	case TokenPublish:
		return ScopeAllows(s, TokenRepublish)
	case TokenEditRecords:
		_, limited := recordGrant(s)
		return limited || ScopeAllows(s, TokenEdit)
	}
	return false
}

// ScopeNamesZones reports whether s is limited to some zones.
func ScopeNamesZones(s *TokenScope) bool { return s != nil && len(s.Zones) > 0 }

// ScopeCovers reports whether s includes a zone.
func ScopeCovers(s *TokenScope, name zone.Name) bool {
	return !ScopeNamesZones(s) || slices.Contains(s.Zones, name.String())
}

// ErrOutOfScope means that the token's scope does not allow the operation. It wraps ErrForbidden.
var ErrOutOfScope = fmt.Errorf("%w by the token's scope", ErrForbidden)

// For returns the principal to use for an operation that any one of actions permits. Require
// rejects a scoped principal that did not pass through For, so operations are denied by default.
func (p Principal) For(actions ...TokenAction) (Principal, error) {
	if p.Scope == nil {
		return p, nil
	}
	if !slices.ContainsFunc(actions, func(a TokenAction) bool { return ScopeAllows(p.Scope, a) }) {
		return p, ErrOutOfScope
	}
	p.InScope = true
	return p, nil
}

// ScopeCoversRef is like ScopeCovers for a zone reference. A scope that names zones does not cover
// their IDs.
func ScopeCoversRef(s *TokenScope, ref string) bool {
	name, _ := zone.ParseName(ref)
	return ScopeCovers(s, name)
}

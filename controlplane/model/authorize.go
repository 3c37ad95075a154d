package model

import "fmt"

// RoleRank orders roles by privilege. It returns 0 for an empty or unknown role.
func RoleRank(r Role) int {
	switch r {
	case RoleViewer:
		return 1
	case RoleEditor:
		return 2
	case RoleAdmin:
		return 3
	}
	return 0
}

// Require checks that p has at least role r in its workspace. Nodes and users without a role get
// ErrNoRoute.
func Require(p Principal, r Role) error {
	if p.UserID == "" || p.Workspace == "" || RoleRank(p.Role) == 0 {
		return ErrNoRoute
	}
	if p.Scope != nil && !p.InScope {
		return ErrOutOfScope
	}
	if RoleRank(p.Role) < RoleRank(r) {
		return ErrForbidden
	}
	return nil
}

// MayView checks that p has at least the viewer role. Use it for data that is the same in every
// workspace.
func (p Principal) MayView() error { return Require(p, RoleViewer) }

// ReadsKeys reports whether p may read the sealed keys of TLS hosts, which takes the right to
// replace them.
func ReadsKeys(p Principal) bool {
	return Require(p, RoleEditor) == nil && ScopeAllows(p.Scope, TokenEdit)
}

// RequireOperator checks that p is a platform operator.
func RequireOperator(p Principal) error {
	if p.UserID == "" || !p.Operator {
		return ErrNoRoute
	}
	return nil
}

// WithAdminPublish returns p with the setting that lets the admins of its workspace publish.
func WithAdminPublish(p Principal, on bool) Principal {
	p.adminsPublish = on
	return p
}

// AdminsPublish reports whether the admins of p's workspace may publish, whatever p's own role is.
func AdminsPublish(p Principal) bool { return p.adminsPublish }

// PublishesAsAdmin reports whether p may publish its workspace's zones because it is an admin there.
// That right covers only the safe path. Operators and scoped tokens have their own rights instead.
func PublishesAsAdmin(p Principal) bool {
	return p.Scope == nil && !p.Operator && p.Role == RoleAdmin && p.adminsPublish
}

// ErrSafeOnly means that an admin tried to bypass the safe path. It wraps ErrForbidden.
var ErrSafeOnly = fmt.Errorf("%w for a workspace's admins, who publish only by the safe path", ErrForbidden)

// Vouches reports whether p publishes unverified zones as an operator does.
func Vouches(p Principal) bool { return p.Operator || p.vouches }

// VouchedBy lets p publish unverified zones if its token t is an operator's own publishing token, or
// one whose zones an operator has named. The zones of a derived token are its creator's choice.
func VouchedBy(p Principal, t Token) Principal {
	p.vouches = t.GrantedBy != "" && (t.GrantedBy == p.UserID || t.Parent == "" && ScopeNamesZones(t.Scope))
	return p
}

// RequireNode checks that p is a node.
func RequireNode(p Principal) error {
	if p.NodeID == "" {
		return ErrNoRoute
	}
	return nil
}

// Actor returns the name recorded for p in the audit log.
func Actor(p Principal) string {
	switch {
	case p.NodeID != "":
		return "node " + p.NodeName
	case p.Email != "":
		return userActor(p)
	}
	return "system"
}

// Republishes reports whether p may consent to repeating an edit that was rolled back.
func Republishes(p Principal) bool {
	if p.Scope == nil {
		return p.Operator
	}
	return ScopeAllows(p.Scope, TokenRepublish)
}

// IsTenant reports whether p can publish only the zones of its workspace, if any, and must learn
// nothing of the others.
func IsTenant(p Principal) bool { return p.Scope != nil || !p.Operator }

// MayPublish checks that p is an operator, an admin whom an operator lets publish, or has a scoped
// token that an operator granted action.
func MayPublish(p Principal, action TokenAction) error {
	tokenAllows := p.Scope != nil && p.InScope && ScopeAllows(p.Scope, action)
	if tokenAllows || PublishesAsAdmin(p) {
		return nil
	}
	return RequireOperator(p)
}

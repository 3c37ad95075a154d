package model

import "testing"

func TestRoles(t *testing.T) {
	member := func(r Role) Principal { return Principal{UserID: "u", Workspace: "w", Role: r} }
	rows := []struct {
		name string
		p    Principal
		asks Role
		want error
	}{
		{"viewer reads", member(RoleViewer), RoleViewer, nil},
		{"viewer edits", member(RoleViewer), RoleEditor, ErrForbidden},
		{"editor edits", member(RoleEditor), RoleEditor, nil},
		{"editor administers", member(RoleEditor), RoleAdmin, ErrForbidden},
		{"admin administers", member(RoleAdmin), RoleAdmin, nil},
		{"no role", member(""), RoleViewer, ErrNoRoute},
		{"unknown role", member("owner"), RoleViewer, ErrNoRoute},
		{"operator without a role", Principal{UserID: "u", Operator: true, Workspace: "w"}, RoleViewer, ErrNoRoute},
		{"node", Principal{NodeID: "n", Workspace: "w", Role: RoleAdmin}, RoleViewer, ErrNoRoute},
		{"nobody", Principal{}, RoleViewer, ErrNoRoute},
	}
	for _, r := range rows {
		if got := Require(r.p, r.asks); got != r.want {
			t.Errorf("%s: %v, want %v", r.name, got, r.want)
		}
	}
}

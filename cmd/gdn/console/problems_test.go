package console_test

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
)

func TestAPIErrorsAppearBesideTheirField(t *testing.T) {
	p := newPlane(t)
	must(p.client.CreateNode(t.Context(), client.NewNode{Name: "fra-1"}))
	must(p.client.SetMember(t.Context(), "operator@example.com", "viewer")) // leaves one admin
	long := strings.Repeat("x", 1000)
	for _, tt := range []struct{ role, path, form, input, invalid string }{
		{"operator", "/policy", "policy", "method,trial,window,1s,soak,1m", "window"},
		{"operator", "/policy", "policy", "method,trial,stages,x,bake,2d,deadline,9d,canary,x", "stages bake deadline canary"},
		{"operator", "/fleet/new", "node", "name,fra-1", "name"},
		{"operator", "/fleet/new", "node", "name," + long, "name"},
		{"operator", "/fleet/nodes/fra-1", "labels", "labels,a b=c", "labels"},
		{"admin", "/members", "member", "email,nobody", "email"},
		{"admin", "/members?email=admin@example.com", "member", "email,admin@example.com,role,viewer", "role"},
		{"admin", "/tokens", "token", "name," + long, "name"},
		{"admin", "/tokens", "token", "name,ci,zones,a..b", "zones"},
		{"admin", "/tokens", "token", "name,ci,member,nobody", "member"},
		{"admin", "/tokens", "token", "name,ci,member,nobody@example.com", "member"},
	} {
		t.Run(tt.form+" "+tt.invalid, func(t *testing.T) {
			v := p.signIn(tt.role)
			v.t = t
			got := v.get(tt.path).submit(tt.form, strings.Split(tt.input, ",")...)
			for name := range strings.FieldsSeq(tt.invalid) {
				got.want(200, `class="error" id="`+tt.form+"-"+name+`-note"`, `!class="alert bad"`)
			}
		})
	}
}

package storetest

import (
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

var auditClauses = []clause{
	{name: "all fields of an entry round-trip", run: func(f *fixture) {
		want := model.AuditEntry{
			ID: id(), At: f.now(), Workspace: f.ws, Actor: "node fra1", From: "[2001:db8::1]:4711", Action: "config.node_rejected",
			Target: "version 42", Outcome: "signature_invalid", Detail: `{"message":"\u001b[31m"}`,
		}
		f.ok(f.store.Append(f.ctx, want))
		f.same("entry", f.auditOf(f.ws)[0], want)
	}},
	{name: "a duplicate id is rejected and the first entry is unchanged", run: func(f *fixture) {
		first := f.entry("first")
		f.ok(f.store.Append(f.ctx, first))
		second := f.entry("second")
		second.ID = first.ID
		if err := f.store.Append(f.ctx, second); err == nil {
			f.Error("written twice")
		}
		f.same("newest", f.auditOf(f.ws)[0], first)
	}},
	{name: "listing pages through one or all workspaces in reverse insertion order", alone: true, run: func(f *fixture) {
		all := f.auditOf("")
		at := f.now()
		for i := range 12 {
			e := f.entry("x")
			e.Workspace = []string{f.ws, f.other, ""}[i%3]
			e.At = at.Add([]time.Duration{0, 2 * time.Hour, -24 * time.Hour}[i/2%3]) // simulate clock skew
			f.ok(f.store.Append(f.ctx, e))
			all = slices.Insert(all, 0, e)
		}
		f.same("all", f.auditOf(""), all)
		var mine []model.AuditEntry
		for _, e := range all {
			if e.Workspace == f.ws {
				mine = append(mine, e)
			}
		}
		list := func(ws string) func(model.Page) (model.Listing[model.AuditEntry], error) {
			return func(p model.Page) (model.Listing[model.AuditEntry], error) {
				return f.index.AuditPage(f.ctx, ws, access.AuditFilter{}, p)
			}
		}
		for _, limit := range []int{1, 2, 5, 1000} {
			f.same("all", listed(f, limit, list("")), all)
			f.same("mine", listed(f, limit, list(f.ws)), mine)
		}
		refusesLimits(f, list(f.ws))
	}},
}

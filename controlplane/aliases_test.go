package controlplane_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/snapshot"
)

func TestOnlyOperatorsSeeAliasesIntoAnotherWorkspace(t *testing.T) {
	w := newWorld(t)
	w.zone(t, w.stranger, "example.net")
	w.record(t, w.stranger, "example.net", "lb", "A", "192.0.2.1")
	w.zone(t, w.editor, "example.com")
	w.zone(t, w.editor, "example.org")
	w.record(t, w.editor, "example.org", "lb", "A", "192.0.2.2")
	w.record(t, w.editor, "example.com", "own", "ALIAS", "lb.example.org")
	w.record(t, w.editor, "example.com", "cdn", "CNAME", "lb.example.net")
	w.apply(t, publish.ApplyRequest{})
	expect := func(as model.Principal, want string) {
		t.Helper()
		report, err := w.svc.History().Reviewer.Plan(t.Context(), as, history.PlanRequest{})
		if err != nil {
			t.Fatal(err)
		}
		got := slices.DeleteFunc(report.Plan.Warnings, func(p snapshot.Problem) bool { return p.Code != "alias_other_workspace" })
		if len(got) != min(len(want), 1) || want != "" && !strings.HasPrefix(got[0].String(), want) || report.Plan.Disruptive {
			t.Errorf("got %v, disruptive = %v; want %q", got, report.Plan.Disruptive, want)
		}
	}
	expect(w.operator, "")

	w.record(t, w.editor, "example.com", "@", "ALIAS", "lb.example.net")
	w.record(t, w.editor, "example.com", "shop", "ALIAS", "cdn.example.com")
	const warning = "example.net: The zone decides the addresses of 2 flattened records in other workspaces, such as example.com;"
	expect(w.operator, warning)
	for _, tenant := range []model.Principal{w.editor, w.stranger} {
		tenant.Scope, tenant.InScope = &model.TokenScope{Actions: []model.TokenAction{model.TokenPlan}}, true
		expect(tenant, "")
	}
	w.apply(t, publish.ApplyRequest{})
	expect(w.operator, warning)
}

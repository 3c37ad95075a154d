package controlplane_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

func TestNodesWithoutAddressesAreReported(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		w.published(t)
		w.zone(t, w.stranger, "example.net")
		for name, build := range map[string]*nodeproto.Build{
			"first-release": nil, "no-report-or-no-dns": {Version: "v"}, "bare": {Version: "v", ServesDNS: true},
			"ipv6": {Version: "v", ServesDNS: true, Addresses: []netip.Addr{netip.MustParseAddr("2001:db8::1")}},
		} {
			succeeds(t, w.svc.Fleet().Delivery.Ack(t.Context(), w.node(t, name), nodeproto.Ack{Boot: strings.Repeat("a", 32), Build: build}))
		}
		expect := func(p model.Principal, inPlan, inStatus string) {
			t.Helper()
			status := fmt.Sprint(got(w.svc.Status().ZoneStatus(t.Context(), p, ""))(t).NotServed)
			if !p.Operator {
				p.Scope, p.InScope = &model.TokenScope{Actions: []model.TokenAction{model.TokenPlan}}, true
			}
			plan := fmt.Sprint(got(w.svc.History().Reviewer.Plan(t.Context(), p, history.PlanRequest{}))(t).Plan.Warnings)
			for _, c := range [][2]string{{plan, inPlan}, {status, inStatus}} {
				if strings.Contains(c[0], "GUARDYN_EDGE_ADDRESSES") != (c[1] != "") || !strings.Contains(c[0], c[1]) {
					t.Errorf("got %q, want %q", c[0], c[1])
				}
			}
		}
		expect(w.operator, "", "")
		got(w.svc.Edit().Records.AddRecord(t.Context(), w.editor, "example.com", edit.RecordInput{Name: "shop", Type: "A", Content: "192.0.2.9", Proxied: true}))(t)
		expect(w.operator, "node bare cannot", "")
		w.apply(t, publish.ApplyRequest{AcceptDisruption: true})
		expect(w.operator, "node bare cannot", "node bare cannot")
		expect(w.editor, "1 of 4 nodes cannot", "1 of 4 nodes cannot")
		expect(w.stranger, "", "")
	})
}

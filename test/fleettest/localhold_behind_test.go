package fleettest_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/node"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	cartRule     = `http.path == "/cart"`
	narrowedRule = `http.path == "/cart/debug"`
	adminRule    = `http.path == "/admin"`
	reportsRule  = `http.path.startsWith("/reports")`
)

func (f fleet) publishBlocks(expressions ...string) {
	f.t.Helper()
	f.block(expressions...)
	f.gdn(exitGood, "apply", "--direct", "--accept-disruption")
	elapse(5 * time.Second)
}

// startHeldBehind holds back v2 on the first node. Its zone follows v3, which blocks /admin, but not v4.
func startHeldBehind(t *testing.T, nodes int) (fleet, *rig.Node) {
	f := startSite(t, nodes)
	f.publishBlocks(cartRule)
	f.Must(f.Nodes[0].Hold(t.Context(), node.HoldRequest{Undo: 2}))
	f.publishBlocks(cartRule, adminRule)
	f.publishBlocks(narrowedRule, adminRule)
	return f, f.Nodes[0]
}

func TestHeldZoneKeepsLaterBlocksWhenTheMistakeIsEdited(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f, n := startHeldBehind(t, 2)
		for range 2 {
			f.visit(homePage+"admin", http.StatusForbidden, n)
			f.visit(homePage+"cart", http.StatusOK, n)
			f.matches("node list", "serves v4 without the edits of v2, but one zone stays at v3.*gdn node release", "!gdn undo")
			f.restartNodes()
		}
		f.matches("status", "cannot serve the changes of example.com after v3")
		f.matches("keys check", "on hold: edge-1")

		_, err := f.Nodes[1].Hold(t.Context(), node.HoldRequest{Undo: 2})
		if err == nil {
			t.Fatal("a node holds back a rule that was edited again")
		}
		wantText(t, err.Error(), "cannot be separated", "/admin", "gdn node hold --version 1")
		res, err := f.Nodes[1].Hold(t.Context(), node.HoldRequest{Version: 1, DryRun: true})
		f.Must(res, err)
		wantText(t, strings.Join(res.Lifts, "\n"), "/admin", "/cart/debug")

		f.block(narrowedRule, adminRule, reportsRule)
		_, notes := f.gdn(exitGood, "apply", "--direct", "--accept-disruption", "--wait")
		wantText(t, notes, "waits on a hold, and is not served by edge-1", "may be open")
		f.Must(n.Hold(t.Context(), node.HoldRequest{Release: true}))
		f.visit(homePage+"reports", http.StatusForbidden, n)
	})
}

func TestNewSiteWaitsBehindAHeldBlock(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		n := f.Nodes[0]
		f.publishBlocks(`http.host == "admin.example.com"`)
		res, err := n.Hold(t.Context(), node.HoldRequest{Undo: 2})
		f.Must(res, err)
		elapse(5 * time.Second)

		f.gdn(exitGood, "site", "add", "admin.example.com", "--origin", f.Origin("private"), "--no-tls")
		_, notes := f.gdn(exitError, "apply", "--direct", "--accept-disruption", "--wait")
		f.visit("http://admin.example.com/", http.StatusNotFound, n)
		wantText(t, notes, "waits on a hold", "gdn node release")
		wantText(t, strings.Join(res.Lifts, "\n"), "admin.example.com")
	})
}

// Earlier releases do not record how far a hold has followed later versions.
func TestHoldWithAnUnknownPastOpensNothing(t *testing.T) {
	for lost, pattern := range map[string]string{"progress": "hold.*.*.*", "held-back version": "slot-1-2", "basis": "slot-1-3"} {
		t.Run(lost, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f, n := startHeldBehind(t, 1)
				n.Stop()
				files, err := filepath.Glob(filepath.Join(n.StateDir(), pattern))
				f.Must(files, err)
				f.Must(nil, os.Remove(files[0]))
				n.Start()
				for range 2 {
					f.wantOnHold(n, true)
					f.visit(homePage+"admin", http.StatusServiceUnavailable, n)
					wantText(t, n.Status().LastError.Message, "503 for www.example.com")
					f.restartNodes()
				}
				f.Must(n.Hold(t.Context(), node.HoldRequest{Release: true}))
				f.visit(homePage, http.StatusOK, n)
			})
		})
	}
}

func TestPublishersLearnWhatHeldNodesServe(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 2)
		tenants := f.pipelines(2)
		f.withSites(tenants[0])
		f.withSites(tenants[1])
		tenants[0].publish(blockPath("/cart"))
		f.holdAll()
		as := func(p *pipeline) fleet {
			scope := &client.TokenScope{Actions: []string{"read", "edit", "publish"}, Zones: []string{p.zone}}
			token, err := f.API.CreateToken(t.Context(), client.NewToken{Name: "cli", User: "ci@" + p.zone, Workspace: p.zone, Scope: scope})
			f.Must(token, err)
			tenant := f
			tenant.token = token.Secret
			return tenant
		}
		owner, neighbour := as(tenants[0]), as(tenants[1])
		owner.matches("record add t0.example a TXT text --publish --wait", "live on 2 nodes", "serves v5 without the edits of v4")

		repair := client.Ruleset{Rules: []zone.Rule{{Expression: narrowedRule, Action: zone.ActionBlock}}}
		err := rig.PutCustomRules(t.Context(), tenants[0].admin, tenants[0].zone, repair.Rules)
		f.Must(nil, err)
		f.gdn(exitGood, "apply", "--direct", "--accept-disruption")
		owner.rejects(strings.Fields("record add t0.example b TXT text --publish --wait"), "waits on a hold", "gdn node release")
		neighbour.matches("record add t1.example a TXT text --publish --wait", "live on 2 nodes", "!t0.example", "!waits")
		f.gdn(exitGood, "record", "add", rig.Zone, "a", "TXT", "text")
		f.matches("apply --safe", "2 nodes", "!refused", "!waits")
		neighbour.matches("status", "while on hold", "!t0.example")
		owner.matches("status", "changes of t0.example after v5")

		f.gdn(exitGood, "site", "add", "shop.example.com", "--origin", f.Origin("page"), "--no-tls")
		f.gdn(exitGood, "apply", "--direct", "--accept-disruption", "--wait")
		f.gdn(exitGood, "site", "set", "shop.example.com", "--origin", f.Origin("page"))
		const stillQueued = 5
		_, notes := f.gdn(stillQueued, "apply", "--safe", "--timeout=1m")
		wantText(t, notes, "with 2 on hold", "gdn node release")
	})
}

func TestUpdatesReachAZoneThatIsHeldBehind(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 2)
		n, p := f.Nodes[0], f.pipelines(1)[0]
		p.publish(disruptive(op("set", "old", "A", "192.0.2.8")))
		u := p.addKey(client.NewTSIGKey{Name: "dhcp"})
		p.publish(blockPath("/cart"))
		f.Must(n.Hold(t.Context(), node.HoldRequest{}))
		elapse(5 * time.Second)
		p.publish(blockPath("/cart/debug"))
		if c := p.publish(addText("waits")); c.Reason == nil || c.Reason.Code != "held_behind" || c.Serving != 1 {
			t.Errorf("the change that waits is %+v", c)
		}
		u.want("NOERROR", "add host 60 A 192.0.2.9")
		u.want("NOERROR", "delete old A")
		elapse(5 * time.Minute) // the log drops the updates once they are published
		for range 2 {
			f.answers("host."+p.zone, dns.TypeA, "192.0.2.9")
			f.answers("old."+p.zone, dns.TypeA)
			if m, err := n.Lookup("waits."+p.zone, dns.TypeTXT); err != nil || len(m.Answer) > 0 {
				t.Errorf("the record that waits has the answer %v, %v", m, err)
			}
			f.restartNodes()
		}
	})
}

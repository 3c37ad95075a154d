package fleettest_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/test/support/suite"
	"github.com/guardyn-edge/guardyn/test/support/testpg"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestMain(m *testing.M) { testpg.Main(m) }

// simulate runs a parallel test in virtual time.
func simulate(t *testing.T, test func(*testing.T)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, test)
}

// onEachDatabase simulates a test on SQLite. The integration suite runs it on PostgreSQL instead,
// and in real time, because the server has its own clock.
func onEachDatabase(t *testing.T, test func(t *testing.T, database rig.Option)) {
	t.Helper()
	if !suite.Integration {
		simulate(t, func(t *testing.T) { test(t, rig.WithControl(func(*controlhost.ControlConfig) {})) })
		return
	}
	t.Parallel()
	test(t, rig.WithControl(func(c *controlhost.ControlConfig) { c.DatabaseURL = migratedPostgres.URL(t) }))
}

var migratedPostgres = testpg.NewTemplate(controlhost.Migrate)

// fleet serves a TXT record that identifies the version, and a proxied host.
type fleet struct {
	*rig.Fleet
	t *testing.T
	// token replaces the operator's token in commands.
	token string
}

func startFleet(t *testing.T, nodes int, options ...rig.Option) fleet {
	t.Helper()
	return fleet{Fleet: rig.NewFleet(t, nodes, options...), t: t}
}

// edit sets the text of v.example.com and the origin of www.example.com in the draft.
func (f fleet) edit(text, origin string) {
	f.t.Helper()
	f.Edit("v TXT "+text, "www A 192.0.2.1 ; proxied")
	f.putPool(rig.Zone, "default", zone.Pool{Origins: []zone.Origin{{Name: "a", Address: origin}}})
}

// breakOrigin moves the site to a closed port, which only a trial can notice.
func (f fleet) breakOrigin(text string) {
	f.t.Helper()
	f.edit(text, rig.Refused)
	f.gdn(exitGood, "settings", "set", rig.Zone, "no_compare=on")
}

func (f fleet) putPool(zoneName, name string, pool zone.Pool) {
	f.t.Helper()
	_, _, err := f.API.PutPool(f.t.Context(), zoneName, name, pool, client.WriteOptions{})
	f.Must(nil, err)
}

// rollOut runs a rollout of the draft, which must end in the state want.
func (f fleet) rollOut(o *client.RolloutOptions, want barrier.State) *client.Rollout {
	f.t.Helper()
	return f.AwaitEnd(f.StartRollout(o), want)
}

// soak is short, because the tests on PostgreSQL wait for it in real time.
const soak = 4 * time.Second

func withoutTrial() *client.RolloutOptions { return &client.RolloutOptions{Mode: "coordinated"} }
func withTrial() *client.RolloutOptions    { return window(time.Minute, soak) }

func window(d, s time.Duration) *client.RolloutOptions {
	return &client.RolloutOptions{Mode: "coordinated", ConfirmWindow: new(client.Duration(d)), Soak: new(client.Duration(s))}
}

// eventually waits until check returns nil for each of the nodes.
func (f fleet) eventually(what string, nodes []*rig.Node, check func(*rig.Node) error) {
	f.t.Helper()
	for _, n := range nodes {
		testwait.Eventually(f.t, what+" on "+n.Name, func() error { return check(n) })
	}
}

// serves waits until the nodes, by default all, answer with txt over DNS and page over HTTP.
func (f fleet) serves(txt, page string, nodes ...*rig.Node) {
	f.t.Helper()
	if nodes == nil {
		nodes = f.Nodes
	}
	f.eventually("version "+txt, nodes, func(n *rig.Node) error {
		answer, err := n.Lookup("v.example.com", dns.TypeTXT)
		if err != nil || len(answer.Answer) != 1 || answer.Answer[0].(*dns.TXT).Txt[0] != txt {
			return fmt.Errorf("DNS answer %v, %v", answer, err)
		}
		resp, body, err := n.Request("http://www.example.com/")
		if err != nil || resp.StatusCode != 200 || body != page {
			return fmt.Errorf("HTTP response %v %q, %v", resp, body, err)
		}
		return nil
	})
}

// health is /deephealth. Rollout has the documented field names.
type health struct {
	Version    uint64
	Generation uint64
	Rollout    map[string]any
}

func (f fleet) deepHealth(n *rig.Node) (h health) {
	f.t.Helper()
	f.Must(nil, json.Unmarshal([]byte(n.Admin("/deephealth")), &h))
	return h
}

// reports waits until the rollout section of every node's /deephealth has these fields.
func (f fleet) reports(want map[string]any) {
	f.t.Helper()
	f.eventually(fmt.Sprint(want), f.Nodes, func(n *rig.Node) error {
		h := f.deepHealth(n)
		for name, v := range want {
			if got, there := h.Rollout[name]; !there || fmt.Sprint(got) != fmt.Sprint(v) {
				return fmt.Errorf("%s is %v, not %v: %v", name, got, v, h.Rollout)
			}
		}
		return nil
	})
}

// hasLines returns an error unless each of the lines is in a page of metrics.
func hasLines(metrics string, lines ...string) error {
	for _, line := range lines {
		if !strings.Contains(metrics, "\n"+line+"\n") {
			return fmt.Errorf("the metrics lack %q:\n%s", line, metrics)
		}
	}
	return nil
}

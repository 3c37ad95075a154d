//go:build integration

package e2e_test

import (
	"cmp"
	"crypto/x509"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/support/testcert"
	"github.com/guardyn-edge/guardyn/test/support/testpg"
	"github.com/guardyn-edge/guardyn/test/support/testproc"
)

var allDrills = flag.Bool("drills", false, "run every drill instead of the short subset, and print a table")

// drillCase is a change that a coordinated rollout publishes to three real nodes under traffic. The
// drills of the safe path are simulated, in test/fleettest/drill.
type drillCase struct {
	name string
	// stoppedBy is the layer that must stop the change: build, replay, trial or bake. It is empty for
	// a harmless change.
	stoppedBy string
	short     bool // part of the integration suite
	// alone keeps other drills from running at the same time. Set it if replay needs so much CPU
	// that "plan --impact" would otherwise time out.
	alone bool
	flags string
	// before prepares the first version and the traffic, and change edits the configuration.
	before, change func(*drill)
	during         func(*drill) // runs once the first node serves the trial
	after          func(*drill) // runs once the rollout has ended
}

// drill is a fleet with example.com and example.net, two control planes on PostgreSQL, and visitors.
type drill struct {
	*fleet
	client *client.Client
	ca     *testcert.Pair
	roots  *x509.CertPool

	rates     [3]float64 // requests per second for example.com, by node
	otherRate float64    // for example.net
	paths     []string
	outage    atomic.Bool // makes the origins that use inOutage fail
	tally     visitTally
	visitors  sync.WaitGroup
	stop      chan struct{}
}

func TestIntegrationDrills(t *testing.T) {
	t.Parallel()
	cases := slices.DeleteFunc(slices.Concat(harmfulDrills(), outageDrills(), harmlessDrills()),
		func(c drillCase) bool { return !c.short && !*allDrills })
	rows := make([]string, len(cases))
	t.Cleanup(func() {
		if *allDrills {
			w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
			fmt.Fprint(w, "CHANGE\tOUTCOME\tSTOPPED BY\tFAILED REQUESTS\tFAILING FOR\tPLAN --IMPACT\n", strings.Join(rows, ""))
			_ = w.Flush()
		}
	})
	for i, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			if !c.alone {
				t.Parallel()
			}
			rows[i] = c.name + "\t" + newDrill(t).run(c) + "\n"
		})
	}
}

func newDrill(t *testing.T) *drill {
	id := newIdentity(t)
	f := newFleet(t, testpg.URL(t), 3, func(f *fleet) { f.cohort, f.identity, f.recipient = true, id.String(), id.Recipient().String() })
	// The busiest node reports to the control plane that does not coordinate.
	second := *f
	second.apiAddr = freeAddr(t)
	second.startControl()
	f.nodes[0].Kill()
	f.nodes[0].f = &second
	f.nodes[0].start()
	d := &drill{
		fleet: f, client: newClient(t, f.apiAddr, f.token, false), stop: make(chan struct{}),
		rates: [3]float64{40, 4, 4}, paths: []string{"/shop/1", "/api/cart", "/static/app.js", "/"},
	}
	d.addSite("example.com", usual)
	d.addSite("example.net", usual)
	d.gdn("record", "add", "example.com", "@", "MX", "10 mail.example.org.")
	d.gdn("record", "add", "example.com", "db", "A", "192.0.2.20")
	d.issueCertificate()
	return d
}

// run publishes the change, checks the outcome and returns the cells of its row.
func (d *drill) run(c drillCase) string {
	step := func(f func(*drill)) {
		if f != nil {
			f(d)
		}
	}
	step(c.before)
	if c.stoppedBy == "trial" { // otherwise the vote would already find a broken backend
		d.gdn("settings", "set", "example.com", "no_compare=on")
		d.gdn("settings", "set", "example.net", "no_compare=on")
	}
	d.gdn("apply", "--accept-disruption", "--wait")
	d.startTraffic()
	stop := sync.OnceFunc(func() { close(d.stop); d.visitors.Wait() })
	defer stop()
	// This waits for the coordinator's lock delay, while the visitors build up some history.
	d.gdn("apply", "--reseal", "--coordinated", "--wait")
	d.awaitVisits(int(6 * (d.rates[0] + d.rates[1] + d.rates[2])))
	c.change(d)

	began := time.Now()
	plan, _ := d.try("plan", "--impact")
	planTime := time.Since(began)
	outcome, layer := "refused", "build"
	if detail, ok := d.try(strings.Fields("apply --accept-disruption --coordinated --confirm-window 15s --soak 5s " + c.flags)...); !ok {
		plan = detail
	} else {
		if c.during != nil {
			d.awaitRollout("the trial starts", func(r *client.Rollout) bool {
				return !r.Open || slices.ContainsFunc(r.Members, func(m client.RolloutMember) bool { return m.Converged })
			})
			c.during(d)
		}
		d.awaitRollout("the rollout ends", func(r *client.Rollout) bool { return !r.Open })
		step(c.after)
		outcome, layer = d.outcome()
	}
	detail := plan + d.gdn("rollout", "status")
	d.awaitVisits(int(d.rates[0])) // failures may continue until every node has reverted
	stop()
	d.t.Log(detail)

	failed := 0
	for _, n := range d.tally.failed {
		failed += n
	}
	_, impact, _ := strings.Cut(plan, "Impact on recent traffic (3 of 3 nodes")
	switch predicted := strings.Contains(impact, "\n  ! "); {
	case layer != c.stoppedBy:
		d.t.Errorf("the change was %s by %q, want it stopped by %q", outcome, layer, c.stoppedBy)
	case predicted != (layer == "replay" || strings.Contains(c.flags, "--accept-impact")):
		d.t.Errorf("plan --impact predicted harm: %t, but the change was %s", predicted, outcome)
	case (layer == "replay" || layer == "build") && failed > 0:
		d.t.Errorf("failed requests: %v, want none", d.tally.failed)
	case layer == "trial" && strings.Contains(c.flags, "--stages") && failed != d.tally.failed["edge-1"]:
		d.t.Errorf("failed requests: %v, want them only on the first stage", d.tally.failed)
	}
	return fmt.Sprintf("%s\t%s\t%d of %d\t%.1f s\t%.1f s", outcome, cmp.Or(layer, "-"), failed, d.tally.sent,
		d.tally.last.Sub(d.tally.first).Seconds(), planTime.Seconds())
}

// outcome waits for any bake, and returns the rollout's fate and the layer that decided it.
func (d *drill) outcome() (outcome, layer string) {
	r := d.awaitRollout("the bake ends", func(r *client.Rollout) bool { return r.Evidence.Bake == nil || r.Evidence.Bake.State != "watching" })
	switch e := r.Evidence; {
	case r.State == "aborted" && e.Impact.Harmful:
		return r.State, "replay"
	case r.State == "reverted" && e.Trial.Verdict == "harmful":
		return r.State, "trial"
	case r.State != "confirmed":
		return r.State, "deadline"
	case e.Bake != nil && e.Bake.State == "rolled_back":
		return "rolled back", "bake"
	}
	return r.State, ""
}

func (d *drill) awaitRollout(what string, reached func(*client.Rollout) bool) *client.Rollout {
	r := new(client.Rollout)
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	d.await(what, func() (err error) {
		<-tick.C
		if r, err = d.client.Rollout(d.t.Context(), client.CurrentRollout); err == nil && !reached(r) {
			err = fmt.Errorf("the rollout is %s", r.State)
		}
		return err
	})
	return r
}

// awaitVisits waits for n more visits to finish.
func (d *drill) awaitVisits(n int) {
	sent := func() int {
		d.tally.mu.Lock()
		defer d.tally.mu.Unlock()
		return d.tally.sent
	}
	want := sent() + n
	d.await("visits", func() error {
		if got := sent(); got < want {
			return fmt.Errorf("got %d, want %d", got, want)
		}
		return nil
	})
}

// try runs a command that may fail.
func (d *drill) try(args ...string) (output string, ok bool) {
	cmd := exec.Command(gdn, args...)
	cmd.Env = testproc.Environ("GUARDYN_API_URL=http://"+d.apiAddr, "GUARDYN_TOKEN="+d.token)
	out, err := cmd.CombinedOutput()
	return string(out), err == nil
}

func (d *drill) addSite(zone string, b behaviour) {
	d.gdn("zone", "create", zone)
	d.gdn("record", "add", zone, "www", "A", "192.0.2.10", "--proxied")
	d.setOrigin(zone, d.newOrigin(b))
}

func (d *drill) setOrigin(zone, address string, more ...string) {
	d.gdn("pool", "set", zone, "default", d.file("pool.yaml", fmt.Sprintf("origins: [{name: a, address: %q}]\n%s", address, strings.Join(more, "\n"))))
}

func (d *drill) setRules(zone, phase string, rules ...string) {
	d.gdn("rules", "set", zone, phase, d.file("rules.yaml", "rules:\n- "+strings.Join(rules, "\n- ")+"\n"))
}

func (d *drill) inOutage(*http.Request) int {
	if d.outage.Load() {
		return http.StatusInternalServerError
	}
	return 0
}

func (d *drill) setCertificate(cert, key []byte) {
	d.gdn("tls", "add", "example.com", "www.example.com", "--cert", d.file("cert.pem", string(cert)), "--key", d.file("key.pem", string(key)))
}

// issueCertificate gives www.example.com a new certificate from a private CA that visitors trust.
func (d *drill) issueCertificate() {
	if d.roots == nil {
		d.ca = testcert.New(testcert.Authority("Drill CA"), nil)
		d.roots = d.ca.Pool()
	}
	pair := testcert.New(testcert.Server("www.example.com"), d.ca)
	d.setCertificate(pair.CertPEM, pair.KeyPEM)
}

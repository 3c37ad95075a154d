//go:build integration

package acceptance

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
)

var (
	rounds = flag.Int("rounds", 1, "how often to hand a name over in each direction")
	seed   = flag.Uint64("seed", 1, "the seed of the random edits")
	edits  = flag.Int("edits", 12, "the number of random edits")
)

const zoneConfig = `
resource "guardyn_zone" "it" {
  name = "example.com"
}
`

// resource returns a resource in the zone of zoneConfig.
func resource(kind, label string, lines ...string) string {
	return fmt.Sprintf("resource \"guardyn_%s\" %q {\nzone = guardyn_zone.it.name\n%s\n}\n", kind, label, strings.Join(lines, "\n"))
}

func recordSet(label, name, rrtype, content string) string {
	return resource("record_set", label, fmt.Sprintf("name = %q\ntype = %q\ncontents = [%q]", name, rrtype, content))
}

func site(label, host string, lines ...string) string {
	return resource("site", label, append(lines, fmt.Sprintf("host = %q\norigins = [var.origin]\ntls = \"none\"", host))...)
}

// lookUp returns the first address or target of a name in example.com, or "".
func (f *fleet) lookUp(node int, name string) string {
	query := new(dns.Msg).SetQuestion(name+".example.com.", dns.TypeA)
	resolver := dns.Client{Net: "tcp", Timeout: time.Minute}
	reply, _, err := resolver.Exchange(query, f.env[fmt.Sprintf("GUARDYN_NODE%d_DNS", node)])
	if err != nil || len(reply.Answer) == 0 {
		return ""
	}
	return dns.Field(reply.Answer[0], 1)
}

// nodeAddress is what a proxied name resolves to.
const nodeAddress = "127.0.0.1"

// reaches reports whether a client that resolves www finds an address, and a page if that is the node's.
func (f *fleet) reaches(node int) bool {
	if address := f.lookUp(node, "www"); address != nodeAddress {
		return address != ""
	}
	if status, _ := f.visit(node, "/"); status == 200 {
		return true
	}
	now := f.lookUp(node, "www")
	return now != "" && now != nodeAddress // the name has moved since the first query
}

// watch tries www every 20 ms. The result stops it, and returns how many attempts there were and failed.
func (f *fleet) watch() (stop func() (attempts, failures int)) {
	ctx, cancel := context.WithCancel(f.t.Context())
	var client sync.WaitGroup
	var attempts, failures int
	client.Go(func() {
		for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
			attempts++
			if !f.reaches(1 + attempts%2) {
				failures++
			}
		}
	})
	stop = func() (int, int) {
		cancel()
		client.Wait()
		return attempts, failures
	}
	f.t.Cleanup(func() { stop() })
	return stop
}

func TestIntegrationNameIsHandedOver(t *testing.T) {
	t.Parallel()
	type form struct{ config, answer string }
	moved := func(from, to string) form {
		return form{site(to, "www") + fmt.Sprintf("moved {\nfrom = guardyn_site.%s\nto = guardyn_site.%s\n}\n", from, to), nodeAddress}
	}
	address := form{recordSet("it", "www", "A", "192.0.2.1"), "192.0.2.1"}
	for name, forms := range map[string][2]form{
		"record and site":         {address, {site("it", "www"), nodeAddress}},
		"A and CNAME":             {address, {recordSet("it", "www", "CNAME", "target.example.com."), "target.example.com."}},
		"renamed site":            {{site("a", "www"), nodeAddress}, {site("b", "www"), nodeAddress}},
		"renamed site with moved": {moved("b", "a"), moved("a", "b")},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := startFleet(t)
			base := zoneConfig + recordSet("target", "target", "A", "192.0.2.2")
			m := f.module(base + forms[0].config)
			m.run(0, apply)
			stop := f.watch()
			consents := 0
			for i := 1; i <= 2**rounds; i++ {
				next := forms[i%2]
				m.write("main.tf", base+next.config)
				planned := m.run(0, "plan -out next")
				if strings.Contains(planned, "NXDOMAIN") {
					t.Errorf("the plan predicts a gap: %s", planned)
				}
				applier := m
				if accept := acceptance.FindString(planned); accept != "" {
					applier = m.with(accept)
					consents++
				}
				applier.run(0, "apply next")
				if first, second := f.lookUp(1, "www"), f.lookUp(2, "www"); first != next.answer || second != next.answer {
					t.Fatalf("the nodes answer %q and %q, want %q", first, second, next.answer)
				}
			}
			m.run(0, plan)
			attempts, failures := stop()
			t.Logf("%d applies, %d with consent: %d of %d attempts failed", 2**rounds, consents, failures, attempts)
			if failures > 0 {
				t.Fail()
			}
		})
	}
}

// declaration is a resource of a random configuration.
type declaration struct{ kind, label string }

func (d declaration) render(name string) string {
	switch d.kind {
	case "A":
		return recordSet(d.label, name, "A", "192.0.2.1")
	case "CNAME":
		return recordSet(d.label, name, "CNAME", "target.example.net.")
	case "site":
		return site(d.label, name)
	}
	// Only the control plane knows that it refuses a private origin.
	return strings.Replace(site(d.label, name), "var.origin", `"http://10.0.0.1"`, 1)
}

// mutate adds, removes, replaces, relabels or swaps the declaration of a name.
func mutate(random *rand.Rand, declared map[string]declaration) {
	names := []string{"a", "b", "c", "d", "e"}
	name, other := names[random.IntN(len(names))], names[random.IntN(len(names))]
	kind := []string{"A", "A", "CNAME", "CNAME", "site", "site", "refused"}[random.IntN(7)]
	label := fmt.Sprint("r", random.Uint32())
	d, exists := declared[name]
	switch choice := random.IntN(6); {
	case !exists || choice <= 1:
		declared[name] = declaration{kind, label}
	case choice == 2:
		declared[name] = declaration{kind, d.label}
	case choice == 3:
		declared[name] = declaration{d.kind, label}
	case choice == 4:
		delete(declared, name)
	default:
		delete(declared, name)
		if displaced, taken := declared[other]; taken {
			declared[name] = displaced
		}
		declared[other] = d
	}
}

func TestIntegrationRandomEdits(t *testing.T) {
	t.Parallel()
	f := startFleet(t)
	// Without samples, no need for consent protects a name.
	base := zoneConfig + resource("settings", "it", "no_replay = true")
	m := f.module(base)
	m.run(0, apply)
	random := rand.New(rand.NewPCG(*seed, 0))
	declared := map[string]declaration{}
	for step := range *edits {
		for range 1 + random.IntN(4) {
			mutate(random, declared)
		}
		config, want := base, 0
		var served []string
		for _, name := range slices.Sorted(maps.Keys(declared)) {
			config += declared[name].render(name)
			if declared[name].kind == "refused" {
				want = 1
			}
			if f.lookUp(1, name) != "" {
				served = append(served, name)
			}
		}
		t.Logf("seed %d, step %d: %v", *seed, step, declared)
		m.write("main.tf", config)
		m.run(want, apply)
		if want == 0 {
			m.run(0, plan)
			served = slices.Collect(maps.Keys(declared))
		}
		for _, name := range served {
			if f.lookUp(1, name) == "" {
				t.Fatalf("%s is declared, but does not answer", name)
			}
		}
		maps.DeleteFunc(declared, func(_ string, d declaration) bool { return d.kind == "refused" })
	}
}

func TestIntegrationRenamedPoolNamesTheFix(t *testing.T) {
	t.Parallel()
	config := func(name, lifecycle string) string {
		return zoneConfig + resource("load_balancer", "it", `host = "www"`, "pools = [guardyn_pool.it.name]") +
			resource("pool", "it", fmt.Sprintf("name = %q", name), `origins = [{ name = "a", address = var.origin }]`, lifecycle)
	}
	m := startFleet(t).module(config("blue", ""))
	m.run(0, apply)
	const fix = "lifecycle { create_before_destroy = true }"
	m.write("main.tf", config("green", ""))
	m.run(1, apply, fix)
	m.write("main.tf", config("green", fix))
	m.run(0, apply)
	m.run(0, plan)
}

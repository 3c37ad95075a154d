package delegation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/protocol/origingrant"
	"github.com/guardyn-edge/guardyn/protocol/reachcheck"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/test/support/memnet"
	"github.com/guardyn-edge/guardyn/test/support/testdns"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	node     = "203.0.113.1"
	provider = "198.51.100.1"
	serial   = 7
)

var example = model.ZoneRow{ID: "z", Name: zone.MustName("example.com"), Workspace: "alpha"}

// world is an Observer with its store, platform and network. example.com is delegated to ns1.test,
// which is a node.
type world struct {
	*Observer
	t        *testing.T
	net      *memnet.Net
	registry *testdns.Registry
	want     Expected
	nodes    Fleet
	zones    []model.ZoneRow // by ID

	mu     sync.Mutex
	checks map[zone.ID]zonedns.Delegation
	due    map[zone.ID]time.Time
}

func newWorld(t *testing.T) *world {
	w := &world{
		t: t, net: memnet.New(64 << 10), registry: testdns.NewRegistry(), want: Expected{Serial: serial},
		nodes: Fleet{ServesDNS: true, Exposed: true}, checks: map[zone.ID]zonedns.Delegation{}, due: map[zone.ID]time.Time{},
	}
	own := w.net.Host("192.0.2.1")
	resolve := func(ctx context.Context, name string, qtype uint16) (*dns.Msg, error) {
		m, err := network.ExchangeDNS(network.NewContext(ctx, own), "udp", testdns.Address+":53", question(name, qtype, false))
		if err != nil || m.Rcode == dns.RcodeServerFailure {
			return nil, errors.New("the resolver failed")
		}
		return m, nil
	}
	w.Observer = New(Config{
		Store: checkStore{world: w}, Platform: w, Internet: Internet{Resolve: resolve, Network: own},
		Allowed: []netip.Prefix{netip.MustParsePrefix("10.1.0.0/16")}, Now: time.Now, Log: slog.New(slog.DiscardHandler),
	})
	w.serve(testdns.Address, w.registry)
	w.serve(node, copyOf(serial, example.ID))
	w.registry.Set("example.com", 600, dns.TypeNS, "ns1.test.")
	w.point(node)
	return w
}

// copyOf returns a server of example.com. With an ID, it is a node that has a zone of that ID.
func copyOf(serial uint32, id zone.ID) *testdns.Records {
	r := new(testdns.Records)
	r.Set("example.com", 60, dns.TypeSOA, fmt.Sprintf("ns1.test. hostmaster.test. %d 1 1 1 1", serial))
	if id != "" {
		r.Set(reachcheck.Token+".example.com", 0, dns.TypeTXT, reachcheck.Response(string(id), "example.com"))
	}
	return r
}

func (w *world) serve(address string, handler dns.Handler) {
	l, err := w.net.Host(address).Listen(":53")
	if err != nil {
		w.t.Fatal(err)
	}
	testdns.Serve(w.t, l, handler)
}

// point sets the addresses of ns1.test, and moveTo gives it one with a new server.
func (w *world) point(addresses ...string) { w.registry.Set("ns1.test", 60, dns.TypeA, addresses...) }

func (w *world) moveTo(address string, handler dns.Handler) {
	w.serve(address, handler)
	w.point(address)
}

func (w *world) checkZone(z model.ZoneRow) zonedns.Delegation {
	d, err := w.Check(w.t.Context(), z)
	if err != nil {
		w.t.Error(err)
	}
	return d
}

func (w *world) addZones(n int) {
	for i := range n {
		id := fmt.Sprintf("z%04d", i)
		w.zones = append(w.zones, model.ZoneRow{ID: zone.ID(id), Name: zone.MustName(id + ".com"), Workspace: "beta"})
	}
}

func (w *world) wantChecks(want int64) {
	w.t.Helper()
	if got := w.registry.Referrals.Load(); got != want {
		w.t.Fatalf("the parent got %d queries, want %d", got, want)
	}
}

func (w *world) Live(context.Context) (*snapshot.Snapshot, error)         { return nil, nil }
func (w *world) Published(context.Context, zone.ID) (bool, error)         { return true, nil }
func (w *world) Expect(context.Context, model.ZoneRow) (*Expected, error) { return &w.want, nil }
func (w *world) Fleet(context.Context) (Fleet, error)                     { return w.nodes, nil }

// checkStore holds the checks in memory. These tests reach none of its other methods.
type checkStore struct {
	Store
	*world
}

func (w checkStore) Get(_ context.Context, ids []zone.ID) (map[zone.ID]zonedns.Delegation, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return map[zone.ID]zonedns.Delegation{ids[0]: w.checks[ids[0]]}, nil
}

func (w checkStore) Put(_ context.Context, id zone.ID, d zonedns.Delegation, due time.Time) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.checks[id], w.due[id] = d, due
	return nil
}

func (w checkStore) Due(_ context.Context, now time.Time, after zone.ID, limit int) (due []model.ZoneRow, _ error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, z := range w.zones {
		if z.ID > after && !w.due[z.ID].After(now) && len(due) < limit {
			due = append(due, z)
		}
	}
	return due, nil
}

func numbered(format string, n int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprintf(format, i+1))
	}
	return all
}

func TestStates(t *testing.T) {
	for _, c := range []struct {
		name   string
		state  zonedns.DelegationState
		reason string
		change func(*world)
	}{
		{"node", zonedns.Delegated, "served by ns1.test", func(*world) {}},
		{"no delegation", zonedns.NotDelegated, "no NS records", func(w *world) { w.registry.Set("example.com", 0, dns.TypeNS) }},
		{"provider with the same SOA", zonedns.NotDelegated, "another copy", func(w *world) { w.moveTo(provider, copyOf(serial, "")) }},
		{"another installation", zonedns.NotDelegated, "another copy", func(w *world) { w.moveTo(provider, copyOf(serial, "other")) }},
		{"stale node", zonedns.PartlyDelegated, "serial 6 instead of 7", func(w *world) { w.moveTo(provider, copyOf(6, example.ID)) }},
		{"node of an earlier release", zonedns.Delegated, "ns1.test", func(w *world) {
			w.nodes.Addresses = []netip.Addr{netip.MustParseAddr("10.9.9.9")}
			w.moveTo("10.9.9.9", copyOf(serial, ""))
		}},
		{"secondary", zonedns.Delegated, "ns1.test", func(w *world) {
			w.want.Transferred = true
			w.moveTo(provider, copyOf(serial, ""))
		}},
		{"late secondary after a failed check", zonedns.PartlyDelegated, "serial 7 instead of 8", func(w *world) {
			w.want.Transferred = true
			w.moveTo(provider, copyOf(serial, ""))
			for _, failsNext := range []bool{true, false} {
				w.checkZone(example)
				w.registry.Failing.Store(failsNext)
				time.Sleep(time.Minute)
			}
			w.want.Serial++
		}},
		{"provider of a zone with secondaries", zonedns.NotDelegated, "another copy", func(w *world) {
			w.want.Transferred = true
			w.moveTo(provider, copyOf(1, ""))
		}},
		{"stale glue", zonedns.PartlyDelegated, "another copy", func(w *world) {
			w.serve(provider, copyOf(1, ""))
			w.registry.Glue.Set("ns1.test", 60, dns.TypeA, provider)
		}},
		{"lame server", zonedns.NotDelegated, "no SOA record", func(w *world) { w.moveTo(provider, new(testdns.Records)) }},
		{"name without an address", zonedns.NotDelegated, "has no address", func(w *world) { w.point() }},
		{"silent server", zonedns.NotChecked, "did not respond", func(w *world) { w.point(provider) }},
		{"one silent address", zonedns.PartlyDelegated, "did not respond (at one of", func(w *world) { w.point(node, provider) }},
		{"silent glue", zonedns.PartlyDelegated, "did not respond (at the parent's glue", func(w *world) {
			w.registry.Glue.Set("ns1.test", 60, dns.TypeA, provider)
		}},
		{"mistyped address", zonedns.PartlyDelegated, "did not respond (at an address record", func(w *world) {
			w.registry.Glue.Set("ns1.test", 60, dns.TypeA, node)
			w.point(provider)
		}},
		{"slow server", zonedns.Delegated, "ns1.test", func(w *world) {
			w.moveTo(provider, dns.HandlerFunc(func(out dns.ResponseWriter, query *dns.Msg) {
				time.Sleep(1500 * time.Millisecond)
				copyOf(serial, example.ID).ServeDNS(out, query)
			}))
		}},
		{"no IPv6", zonedns.Delegated, "no server could be reached over IPv6", func(w *world) {
			w.registry.Set("ns1.test", 60, dns.TypeAAAA, "2001:db8::1")
		}},
		{"failing resolver", zonedns.NotChecked, "the resolver failed", func(w *world) { w.registry.Failing.Store(true) }},
		{"silent parent", zonedns.NotChecked, "did not answer", func(w *world) { w.registry.Set("ns.registry.test", 1, dns.TypeA, provider) }},
		{"private parent", zonedns.NotChecked, "private address", func(w *world) { w.registry.Set("ns.registry.test", 1, dns.TypeA, "10.2.0.1") }},
		{"private server", zonedns.NotChecked, "private address", func(w *world) { w.moveTo("10.2.0.1", copyOf(serial, example.ID)) }},
		{"allowed range", zonedns.Delegated, "ns1.test", func(w *world) { w.moveTo("10.1.0.1", copyOf(serial, example.ID)) }},
		{"another workspace's range", zonedns.NotChecked, "private address", func(w *world) {
			w.nodes.Grants.Reserved = origingrant.Table{netip.MustParsePrefix("10.1.0.0/24"): {"beta"}}
			w.moveTo("10.1.0.1", copyOf(serial, example.ID))
		}},
		{"too many names", zonedns.NotChecked, "at most 13", func(w *world) {
			w.registry.Set("example.com", 1, dns.TypeNS, numbered("ns%d.test.", maxNames+1)...)
		}},
		{"too many addresses", zonedns.NotChecked, "at most 32", func(w *world) { w.point(numbered("203.0.113.%d", maxAddresses+1)...) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				c.change(w)
				if d := w.checkZone(example); d.State() != c.state || !strings.Contains(d.Reason(), c.reason) {
					t.Errorf("got %s because %q, want %s because %q", d.State(), d.Reason(), c.state, c.reason)
				}
			})
		})
	}
}

func TestOldProviderIsRememberedForItsOwnTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, old := newWorld(t), copyOf(1, "")
		old.Set("example.com", 48*3600, dns.TypeNS, "ns1.test.")
		w.moveTo(provider, old)
		w.checkZone(example)
		time.Sleep(100 * time.Hour)
		w.point(node)
		want := time.Now().Add(49 * time.Hour)
		// Neither a failing resolver nor a silent node starts the wait again.
		for _, change := range []func(){
			func() {},
			func() { w.registry.Failing.Store(true) },
			func() { w.registry.Failing.Store(false) },
			func() { w.point("203.0.113.99") },
			func() { w.point(node) },
		} {
			change()
			if d := w.checkZone(example); !d.SettledAt.Equal(want) {
				t.Fatalf("got %+v, want it settled at %s", d, want)
			}
			time.Sleep(20 * time.Hour)
		}
	})
}

func TestChecksAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.addZones(2 * workspaceBurst)
		for _, z := range w.zones {
			w.checkZone(z)
		}
		w.wantChecks(workspaceBurst)
		if d, err := w.Refresh(t.Context(), w.zones[workspaceBurst]); err != nil || d.Reason() != errLimited.Error() {
			t.Errorf("got %+v, %v", d, err)
		}

		// Another workspace is unaffected, and the requests for one zone share a check.
		var requests sync.WaitGroup
		for range 20 {
			requests.Go(func() { w.checkZone(example) })
		}
		requests.Wait()
		w.wantChecks(workspaceBurst + 1)

		time.Sleep(time.Second)
		for _, z := range w.zones {
			w.checkZone(z)
		}
		w.wantChecks(workspaceBurst + 1 + workspaceRate)
	})
}

func TestEachZoneIsCheckedHourly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.addZones(100)
		go w.Run(t.Context())
		time.Sleep(sweepPause + 10*time.Second - time.Millisecond)
		w.wantChecks(10 * scheduledRate)
		time.Sleep(checkInterval - time.Minute)
		w.wantChecks(100)
		time.Sleep(5 * time.Minute)
		w.wantChecks(200)
	})
}

func TestFailedCheckOfAWorkingZoneIsRepeatedSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.checkZone(example)
		time.Sleep(checkInterval)
		w.registry.Failing.Store(true)
		w.checkZone(example)
		if got := time.Until(w.due[example.ID]); got != recheckInterval {
			t.Errorf("the next check is due in %s, want %s", got, recheckInterval)
		}
	})
}

func TestFleetWithoutPublicDNSSchedulesNoChecks(t *testing.T) {
	for reason, nodes := range map[string]Fleet{"no connected node serves DNS": {}, "the nodes serve DNS only on loopback": {ServesDNS: true}} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			w.nodes, w.zones = nodes, []model.ZoneRow{example}
			w.checkZone(example)
			go w.Run(t.Context())
			time.Sleep(maxAge + time.Second)
			w.wantChecks(1)
			last, err := w.Last(t.Context(), []zone.ID{example.ID})
			if d := last[example.ID]; err != nil || d.State() != zonedns.NotChecked || d.Reason() != reason {
				t.Errorf("got %+v, %v", d, err)
			}
		})
	}
}

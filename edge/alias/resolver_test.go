package alias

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

	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/internal/sys/durable"
	"github.com/guardyn-edge/guardyn/protocol/fair"
	"github.com/guardyn-edge/guardyn/zone"
)

// rig runs a Resolver on a fake clock against a table of names. A name that is not listed times out.
type rig struct {
	*Resolver
	t       *testing.T
	dir     *durable.Dir
	allowed []netip.Prefix
	owners  *fair.Owners
	log     strings.Builder
	stop    func()

	lock     sync.Mutex
	names    map[string][]string // addresses, "NXDOMAIN", "NXDOMAIN " and a type, or the type that gets SERVFAIL
	ttl      uint32
	queries  map[string]int // of type A
	inFlight int
}

func inRig(t *testing.T, f func(*testing.T, *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, dir: must(durable.Open(t.TempDir())), names: map[string][]string{}, ttl: 60, queries: map[string]int{}, stop: func() {}}
		defer r.dir.Close()
		r.restart()
		defer func() { r.stop() }()
		f(t, r)
	})
}

func (r *rig) restart() {
	r.stop()
	r.Resolver = New(Config{Owners: r.owners, Allowed: r.allowed, Dir: r.dir, Logger: slog.New(slog.NewTextHandler(&r.log, nil))})
	r.query = r.respond
	ctx, cancel := context.WithCancel(r.t.Context())
	var running sync.WaitGroup
	running.Go(func() { r.Run(ctx) })
	r.stop = func() { cancel(); running.Wait() }
}

func (r *rig) queriesFor(name string) (n int) {
	r.locked(func() { n = r.queries[name] })
	return n
}

func (r *rig) locked(f func()) {
	r.lock.Lock()
	defer r.lock.Unlock()
	f()
}

func (r *rig) set(name string, values ...string) { r.locked(func() { r.names[name] = values }) }

func (r *rig) respond(ctx context.Context, name string, qtype uint16) (out response, err error) {
	name = strings.TrimSuffix(name, ".")
	var values []string
	r.locked(func() {
		if values, out.ttl = r.names[name], r.ttl; qtype == dns.TypeA {
			r.queries[name]++
		}
	})
	if values == nil {
		r.locked(func() { r.inFlight++ })
		defer r.locked(func() { r.inFlight-- })
		ctx, cancel := context.WithTimeout(ctx, 2*queryTimeout)
		defer cancel()
		<-ctx.Done()
		return out, ctx.Err()
	}
	for _, v := range values {
		switch addr, err := netip.ParseAddr(v); {
		case v == "NXDOMAIN", v == "NXDOMAIN "+dns.TypeToString[qtype]:
			return out, errNoSuchName
		case v == dns.TypeToString[qtype]:
			return out, errors.New("SERVFAIL")
		case err == nil && addr.Is4() == (qtype == dns.TypeA):
			out.addresses = append(out.addresses, addr)
		}
	}
	return out, nil
}

func wire(names ...string) (out []string) {
	for _, name := range names {
		b, _ := rrset.AppendWire(nil, name)
		out = append(out, string(b))
	}
	return out
}

func usedBy(id zone.ID, names ...string) (out []Name) {
	for _, name := range wire(names...) {
		out = append(out, Name{name, id})
	}
	return out
}

func (r *rig) publish(names ...string) {
	r.Prepare(r.t.Context(), usedBy("z", names...))
	r.Use(usedBy("z", names...))
}

func (r *rig) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// expect compares the A and AAAA answers, each written as its addresses and TTL or as "unknown".
func (r *rig) expect(name, want string) {
	r.t.Helper()
	var got []string
	for _, rrtype := range addressTypes {
		set, ttl, ok := r.Addresses([]byte(wire(name)[0]), rrtype)
		if !ok {
			got = append(got, "unknown")
			continue
		}
		var addresses []netip.Addr
		for data := set.Data; len(data) > 0; data = data[12+data[11]:] {
			addr, _ := netip.AddrFromSlice(data[12:][:data[11]])
			addresses = append(addresses, addr)
		}
		got = append(got, fmt.Sprint(addresses, ttl))
	}
	if strings.Join(got, ", ") != want {
		r.t.Errorf("%s: got %q, want %q", name, strings.Join(got, ", "), want)
	}
}

func TestTargetIsRefreshedWhenItsTTLEnds(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		r.set("cdn", "192.0.2.2", "192.0.2.1")
		r.Prepare(t.Context(), usedBy("z", "cdn"))
		r.expect("cdn", "[192.0.2.1 192.0.2.2] 60, [] 60")
		r.Use(usedBy("z", "cdn", "cdn"))
		r.set("cdn", "2001:db8::1")
		r.pass(59 * time.Second)
		r.expect("cdn", "[192.0.2.1 192.0.2.2] 1, [] 1")
		r.pass(time.Second)
		r.expect("cdn", "[] 60, [2001:db8::1] 60")
		if got, want := r.Stats(), (Stats{Succeeded: 2, Targets: 1}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
		name := []byte(wire("cdn")[0])
		if n := testing.AllocsPerRun(10, func() { r.Addresses(name, dns.TypeAAAA) }); n != 0 {
			t.Errorf("%g allocations per query", n)
		}
	})
}

func TestRefreshIntervalIsBounded(t *testing.T) {
	for _, c := range []struct {
		ttl     uint32
		value   string
		period  time.Duration
		queries int
	}{
		{0, "192.0.2.1", time.Minute, 31}, {86400, "192.0.2.1", 2 * time.Hour, 3}, {60, "NXDOMAIN", 2 * time.Minute, 8},
	} {
		inRig(t, func(t *testing.T, r *rig) {
			r.ttl = c.ttl
			r.set("cdn", c.value)
			r.publish("cdn")
			if r.pass(c.period); r.queriesFor("cdn") != c.queries {
				t.Errorf("%+v: got %d queries", c, r.queriesFor("cdn"))
			}
		})
	}
}

func TestFailureKeepsTheLastGoodAnswer(t *testing.T) {
	const kept = "[192.0.2.1] 30, [2001:db8::1] 30"
	for name, failure := range map[string][]string{
		"timeout": nil, "SERVFAIL": {"A", "AAAA"}, "NXDOMAIN": {"NXDOMAIN"}, "no address": {}, "empty and SERVFAIL": {"AAAA"}, "private": {"10.0.0.1"},
	} {
		t.Run(name, func(t *testing.T) {
			inRig(t, func(t *testing.T, r *rig) {
				r.set("cdn", "192.0.2.1", "2001:db8::1")
				r.set("new", failure...)
				r.publish("cdn", "new")
				r.set("cdn", failure...)
				r.pass(10 * time.Minute)
				r.expect("cdn", kept)
				r.expect("new", "unknown, unknown")
				failures := r.Failures()
				if s := r.Stats(); s.Failing != 2 || s.Failed == 0 || len(failures) != 2 {
					t.Errorf("want 2 failing targets; got %+v and %+v", s, failures)
				}
				if f := failures[wire("new")[0]]; f.Cause == "" || strings.Contains(f.Cause, "10.0.0.1") || time.Since(f.Since) < 9*time.Minute {
					t.Errorf("got the failure %+v", f)
				}
				r.restart()
				r.expect("cdn", kept)
				r.publish("cdn")
				r.pass(time.Minute)
				r.expect("cdn", kept)
				r.locked(func() { r.ttl = 0 })
				r.set("cdn", "192.0.2.3")
				r.pass(time.Minute)
				r.expect("cdn", "[192.0.2.3] 1, [] 1")
			})
		})
	}
}

func TestOutdatedAnswersEnd(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		r.set("cdn", "192.0.2.1")
		r.publish("cdn")
		r.set("cdn", "NXDOMAIN")
		r.pass(2 * time.Minute)
		// The node is off for most of the time, so a restart must not reset the age.
		for _, step := range []struct {
			off  time.Duration
			want string
		}{{maxStale - time.Hour, "[192.0.2.1] 30, [] 30"}, {time.Hour, "unknown, unknown"}, {0, "unknown, unknown"}} {
			r.stop()
			r.pass(step.off)
			r.restart()
			r.publish("cdn")
			r.pass(time.Minute)
			r.expect("cdn", step.want)
		}
	})
}

func TestTypesFailSeparately(t *testing.T) {
	inRig(t, func(_ *testing.T, r *rig) {
		r.set("cdn", "192.0.2.1", "AAAA")
		r.publish("cdn")
		r.expect("cdn", "[192.0.2.1] 60, unknown")
		r.restart()
		r.expect("cdn", "[192.0.2.1] 1, unknown")
	})
}

func TestFamilyWithoutUsableAddressIsEmpty(t *testing.T) {
	for want, results := range map[string][][]string{
		"[192.0.2.1] 60, [] 60":   {{"192.0.2.1", "64:ff9b::c000:201"}, {"192.0.2.1", "NXDOMAIN AAAA"}, {"192.0.2.1", "::ffff:192.0.2.1"}},
		"[] 60, [2001:db8::1] 60": {{"2001:db8::1", "10.0.0.1"}, {"2001:db8::1", "NXDOMAIN A"}},
	} {
		for _, result := range results {
			inRig(t, func(t *testing.T, r *rig) {
				r.set("new", result...)
				r.set("changed", "192.0.2.7", "2001:db8::7")
				r.publish("new", "changed")
				r.set("changed", result...)
				r.pass(time.Minute)
				r.expect("new", want)
				r.expect("changed", want)
				if s := r.Stats(); s.Failed+uint64(s.Failing) > 0 {
					t.Errorf("%v counts as a failure: %+v", result, s)
				}
				r.restart()
				r.expect("new", strings.ReplaceAll(want, " 60", " 1"))
			})
		}
	}
}

func TestPrivateAddressesNeedAnAllowedRange(t *testing.T) {
	inRig(t, func(_ *testing.T, r *rig) {
		r.allowed = []netip.Prefix{netip.MustParsePrefix("10.1.0.0/16")}
		r.restart()
		r.set("mixed", "10.0.0.1", "192.0.2.1", "fd00::1", "::ffff:10.1.0.1")
		r.set("allowed", "10.1.0.1")
		r.publish("mixed", "allowed")
		r.expect("mixed", "[192.0.2.1] 60, [] 60")
		r.expect("allowed", "[10.1.0.1] 60, [] 60")
		r.allowed = nil
		r.restart()
		r.expect("allowed", "unknown, unknown")
	})
}

func TestUnusedTargets(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		r.set("cdn", "192.0.2.1")
		r.publish("cdn")
		r.publish()
		r.pass(maxUnusedAge)
		r.publish()
		if r.expect("cdn", "[192.0.2.1] 1, [] 1"); r.queriesFor("cdn") != 1 {
			t.Errorf("an unused target got %d queries", r.queriesFor("cdn"))
		}
		r.pass(time.Second)
		r.publish()
		r.restart()
		r.expect("cdn", "unknown, unknown")
	})
}

func TestTargetsAndAddressesAreBounded(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		r.capacity = 2
		for _, name := range []string{"a", "b", "c"} {
			r.set(name, "192.0.2.1")
		}
		r.publish("a", "b")
		r.publish("c", "a", "b")
		r.expect("b", "[192.0.2.1] 60, [] 60")
		if r.expect("c", "unknown, unknown"); !strings.Contains(r.log.String(), "too many") {
			t.Errorf("log: %s", &r.log)
		}
		var many []string
		for i := range 40 {
			many = append(many, fmt.Sprint("192.0.2.", i))
		}
		r.set("c", many...)
		r.publish("c", "a")
		r.pass(0)
		r.expect("c", fmt.Sprint(many[:maxAddresses], " 60, [] 60"))
	})
}

func TestSlowTargetsDelayNeitherPublishingNorOtherTargets(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		r.set("cdn", "192.0.2.1")
		names := []string{"cdn"}
		for i := range 500 {
			names = append(names, fmt.Sprint("slow", i))
		}
		for _, want := range []time.Duration{maxPrepareTime, 0} {
			began := time.Now()
			if r.publish(names...); time.Since(began) != want {
				t.Errorf("publishing took %s, want %s", time.Since(began), want)
			}
		}
		r.pass(5 * time.Minute)
		var inFlight int
		r.locked(func() { inFlight = r.inFlight })
		if inFlight != 2*maxLookups {
			t.Errorf("%d queries in flight, want %d", inFlight, 2*maxLookups)
		}
		before := r.queriesFor("cdn")
		if r.pass(5 * time.Minute); r.queriesFor("cdn") != before+5 {
			t.Errorf("%d refreshes in five TTLs", r.queriesFor("cdn")-before)
		}
	})
}

func TestDamagedFileIsReplaced(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		must(0, r.dir.Write(fileName, []byte(`{"targets":{"cdn.":{"A":["192.0`)))
		r.restart()
		r.set("cdn", "192.0.2.1")
		r.publish("cdn")
		r.restart()
		if r.expect("cdn", "[192.0.2.1] 1, [] 1"); strings.Count(r.log.String(), "cannot load") != 1 {
			t.Errorf("log: %s", &r.log)
		}
	})
}

func TestWorkspacesShareTargetsAndLookups(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		r.owners = new(fair.Owners)
		r.owners.Set("a", "alpha")
		r.owners.Set("b", "beta")
		r.restart()
		r.capacity = 2000
		var slow []string
		for i := range r.capacity {
			slow = append(slow, fmt.Sprint("slow", i))
		}
		names := usedBy("a", slow...)
		r.Use(names)
		r.pass(time.Second)

		r.set("cdn", "192.0.2.1")
		names = append(names, usedBy("b", "cdn")...)
		r.Prepare(t.Context(), names)
		r.Use(names)
		r.pass(4 * queryTimeout)
		if _, _, ok := r.Addresses([]byte(wire("cdn")[0]), dns.TypeA); !ok || r.Stats().Targets != r.capacity {
			t.Errorf("beside a workspace that fills the table, a new target has no answer: %+v", r.Stats())
		}
		if r.pass(2 * time.Minute); r.queriesFor("cdn") < 2 {
			t.Errorf("%d lookups in two TTLs", r.queriesFor("cdn"))
		}
	})
}

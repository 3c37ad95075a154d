package dns

import (
	"fmt"
	"net/netip"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/protocol/fair"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/test/support/memnet"
	"github.com/guardyn-edge/guardyn/zone"
)

func largeZone(t testing.TB, records int) *zone.Zone {
	lines := []string{"@ 60 NS ns.example.net", "large 60 TXT " + strings.Repeat(`"`+strings.Repeat("x", 200)+`" `, 15)}
	for i := range records {
		lines = append(lines, fmt.Sprintf("host%d 60 MX 10 mail%d.example.com", i, i%7))
	}
	z := zoneOf(t, 1, "example.com", lines...)
	z.Ceilings.Records = len(lines)
	return z
}

// receive runs a transfer, pausing before each message, and verifies each signature. It returns the
// records and the number of bytes, or the description of an error.
func (h *hosted) receive(from *memnet.Host, query *mdns.Msg, pause time.Duration) (records []mdns.RR, size int, failure string) {
	h.Helper()
	wire, mac := transferKey.sign(h, query)
	conn := h.write(from, wire)
	for len(records) < 2 || records[len(records)-1].Header().Rrtype != mdns.TypeSOA {
		time.Sleep(pause)
		wire, m := read(h, conn), new(mdns.Msg)
		if err := m.Unpack(wire); err != nil || m.Rcode != mdns.RcodeSuccess {
			return records, size, transferKey.describe(h, wire, mac)
		}
		if err := mdns.TsigVerifyWithProvider(wire, transferKey, mac, size > 0); err != nil || !m.Authoritative || m.Id != query.Id {
			h.Fatalf("after %d records: %v, %v", len(records), err, m.MsgHdr)
		}
		records, size, mac = append(records, m.Answer...), size+len(wire), m.IsTsig().MAC
	}
	return records, size, ""
}

func TestTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := host(t, largeZone(t, 1500))
		h.put("example.com", withKeys)
		h.config.ConnectionTimeout = 10 * time.Second // a transfer that makes progress outlasts it
		client, want := h.simulate(), h.transferred("example.com")
		want = append(want, want[0])
		for _, query := range []*mdns.Msg{queryOf("ExAmple.com AXFR"), new(mdns.Msg).SetIxfr("example.com.", 999, ".", ".")} {
			got, size, failure := h.receive(client, query, 9*time.Second)
			if failure != "" || fmt.Sprint(got) != fmt.Sprint(want) {
				t.Fatalf("%d of %d records: %s", len(got), len(want), failure)
			}
			if size < 2*transferMessageSize || size > (&mdns.Msg{Answer: want}).Len()*2/3 {
				t.Errorf("%d bytes", size)
			}
		}
		for _, row := range []struct {
			via    transport
			serial uint32
		}{{overTCP, 1000}, {overTCP, 1001}, {overUDP, 1}} {
			wire, mac := transferKey.sign(t, new(mdns.Msg).SetIxfr("example.com.", row.serial, ".", "."))
			h.r.now = time.Now()
			answer, m := h.r.respond(&h.config, netip.Addr{}, row.via, wire, nil), new(mdns.Msg)
			if m.Unpack(answer) != nil || brief(m.Answer) != "@ 3600 SOA 1000" || transferKey.describe(t, answer, mac) != "NOERROR signed" {
				t.Errorf("%+v: %v", row, m)
			}
		}
	})
}

func TestTransferWaitsForTheHead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := host(t, zoneOf(t, 1, "example.com", "www 60 A 192.0.2.1"))
		h.put("example.com", withKeys)
		client := h.simulate()
		publish := func(generation uint64, address string, after time.Duration, change func(*zonedns.State)) {
			h.config.Live.Store(viewOf(t, generation, edge.Options{}, zoneOf(t, 1, "example.com", "www 60 A "+address)))
			time.AfterFunc(after, func() { h.put("example.com", change) })
		}
		confirm := func(s *zonedns.State) { s.Head.Content = zonedns.ContentHash(h.zone("example.com").Config) }
		expect := func(want string) {
			t.Helper()
			if records, _, failure := h.receive(client, queryOf("example.com AXFR"), 0); brief(records)+failure != want {
				t.Errorf("got %s%s, want %s", brief(records), failure, want)
			}
		}
		publish(6, "192.0.2.2", headTimeout+time.Second, confirm)
		expect("SERVFAIL signed: " + errNotHeld.Error())
		expect("@ 3600 SOA 1001, www 60 A 192.0.2.2, @ 3600 SOA 1001")
		publish(7, "192.0.2.3", time.Second, func(s *zonedns.State) { confirm(s); s.Access = nil })
		expect("SERVFAIL signed: the key has been revoked")
	})
}

func TestStalledTransfersAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := host(t, largeZone(t, 1000), zoneOf(t, 2, "other.example"))
		h.put("example.com", withKeys)
		h.put("other.example", withKeys)
		client, start := h.simulate(), time.Now()
		for range maxZoneTransfers {
			wire, _ := transferKey.sign(t, queryOf("example.com AXFR"))
			h.write(client, wire) // and never read
		}
		synctest.Wait()
		if _, _, failure := h.receive(client, queryOf("other.example AXFR"), 0); failure != "" || time.Since(start) > 0 {
			t.Errorf("another zone: %q after %s", failure, time.Since(start))
		}
		if _, _, failure := h.receive(client, queryOf("example.com AXFR"), 0); failure != "SERVFAIL signed: too many transfers; try again later" {
			t.Errorf("beyond the limit: %q", failure)
		}
		if _, _, failure := h.receive(client, queryOf("example.com AXFR"), 0); failure != "" || time.Since(start) != h.config.IdleTimeout {
			t.Errorf("once the others have timed out: %q after %s", failure, time.Since(start))
		}
	})
}

func TestSlowTransferEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := host(t, largeZone(t, 1500))
		h.put("example.com", withKeys)
		wire, _ := transferKey.sign(t, queryOf("example.com AXFR"))
		h.r.now = time.Now()
		h.r.respond(&h.config, netip.Addr{}, overTCP, wire, nil)
		last := h.transfer(&h.r, func([]byte) error { time.Sleep(transferTimeout + 1); return nil })
		if last[3]&0xf != mdns.RcodeServerFailure || !strings.HasSuffix(h.r.message.reason, "took too long") {
			t.Errorf("the last message is %x", last)
		}
	})
}

// publish serves z as a new generation, and moves its head there.
func (h *hosted) publish(z *zone.Zone) {
	apex := z.Name.String()
	h.config.Live.Store(viewOf(h, h.config.Live.Load().Generation()+1, edge.Options{}, z))
	h.put(apex, func(s *zonedns.State) { s.Head.Content = zonedns.ContentHash(h.zone(apex).Config) })
}

func TestTransfersReuseSignatures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := host(t, zoneOf(t, 1, "example.com", "a 60 A 192.0.2.1", "b 60 A 192.0.2.1")).sign("example.com")
		h.checkChain(h.transferred("example.com"))
		// While every slot is taken, a transfer that signed anything would deadlock.
		for range transferSigners {
			transferSigning.Acquire(fair.Owner{}, nil)
		}
		again := h.transferred("example.com")
		for range transferSigners {
			transferSigning.Release()
		}
		h.checkChain(again)

		// Other data, another TTL, validity or key each need a new signature.
		h.publish(zoneOf(t, 1, "example.com", "a 60 A 192.0.2.2", "b 90 A 192.0.2.1", "c 60 TXT x"))
		h.checkChain(h.transferred("example.com"))
		time.Sleep(zonedns.SignatureRenewal)
		h.put("example.com", func(s *zonedns.State) { s.Head.SignedAt = time.Now() })
		h.checkChain(h.transferred("example.com"))
		next := testKey(t, "next")
		h.put("example.com", func(s *zonedns.State) { s.DNSSEC.Keys, s.DNSSEC.Active = []zonedns.Key{next}, next.Tag() })
		h.checkChain(h.transferred("example.com"))
	})
}

func TestSecondariesExpireBeforeTheirSignatures(t *testing.T) {
	z := zoneOf(t, 1, "example.com")
	z.Settings.SOA = zone.SOA{Refresh: 20 * day, Retry: 600, Expire: 40 * day}
	h := host(t, z)
	want := func(records []mdns.RR, refresh, expire uint32) {
		t.Helper()
		h.verify(records)
		if soa := records[0].(*mdns.SOA); soa.Refresh != refresh || soa.Retry != 600 || soa.Expire != expire {
			t.Errorf("got %v, want refresh %d and expire %d", soa, refresh, expire)
		}
	}
	h.put("example.com", withKeys)
	want(h.transferred("example.com"), 20*day, 40*day)
	h.sign("example.com")
	want(h.transferred("example.com"), maxSignedRefresh, maxSignedExpire)
	want(h.ask("example.com SOA DO").Answer, maxSignedRefresh, maxSignedExpire)
	h.put("example.com", func(s *zonedns.State) {
		s.Access = nil
		s.Maintain(nil, time.Now())
	})
	want(h.ask("example.com SOA DO").Answer, 20*day, 40*day)
	if left := zonedns.SignatureLifetime - zonedns.SignatureRenewal; maxSignedExpire*time.Second >= left {
		t.Errorf("a secondary outlasts signatures that have %s left", left)
	}
}

func TestTransferOmitsHintsOfTargetsProxiedElsewhere(t *testing.T) {
	h := host(t, zoneOf(t, 1, "example.com",
		"a 60 HTTPS 1 site.example.net. ipv4hint=192.0.2.9", "b 60 HTTPS 1 listed.example.net. ipv4hint=192.0.2.9"),
		zoneOf(t, 2, "example.net", "site 0 A 192.0.2.9 proxied"))
	h.put("example.com", func(s *zonedns.State) {
		s.Head.Aliases = map[zone.Name]zonedns.Alias{zone.MustName("listed.example.net"): {Proxied: true}}
	})
	const want = "@ 3600 SOA 1000, a 60 HTTPS 1 site.example.net., b 60 HTTPS 1 listed.example.net."
	if got := brief(h.transferred("example.com")); got != want {
		t.Errorf(" got %s\nwant %s", got, want)
	}
}

// BenchmarkSecondTransfer reports the CPU time of the first transfer of a signed zone with 9,000
// names, and that of the next one after a name has been added.
func BenchmarkSecondTransfer(b *testing.B) {
	cpuTime := func() time.Duration {
		var usage syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
			b.Fatal(err)
		}
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	measure := func(h *hosted) float64 {
		wire, _ := transferKey.sign(b, new(mdns.Msg).SetIxfr("example.com.", 999, ".", "."))
		h.r.now = time.Now()
		runtime.GC()
		began := cpuTime()
		h.r.respond(&h.config, netip.Addr{}, overTCP, wire, make([]byte, 0, tcpSize))
		h.transfer(&h.r, func([]byte) error { return nil })
		if h.r.event != zonedns.TransferSent {
			b.Fatal(h.r.message.reason)
		}
		return float64(cpuTime()-began) / float64(time.Millisecond)
	}
	var first, second float64
	for b.Loop() {
		h := host(b, largeZone(b, 9000)).sign("example.com")
		h.put("example.com", withKeys)
		first += measure(h)
		h.publish(largeZone(b, 9001))
		second += measure(h)
	}
	b.ReportMetric(first/float64(b.N), "first-cpu-ms")
	b.ReportMetric(second/float64(b.N), "second-cpu-ms")
}

// BenchmarkTransfer sends 100,000 records, and reports the most memory that it held at once.
func BenchmarkTransfer(b *testing.B) {
	h := host(b, largeZone(b, 100_000))
	h.put("example.com", withKeys)
	h.r.now = time.Now()
	wire, _ := transferKey.sign(b, queryOf("example.com AXFR"))
	buf := make([]byte, 0, tcpSize)
	run := func(send func([]byte) error) {
		h.r.respond(&h.config, netip.Addr{}, overTCP, wire, buf)
		if h.transfer(&h.r, send); h.r.event != zonedns.TransferSent {
			b.Fatal(h.r.message.reason)
		}
	}
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	heap() // empties pools
	before, peak, n := heap(), int64(0), 0
	run(func([]byte) error {
		if n++; n%20 == 0 {
			peak = max(peak, heap()-before)
		}
		return nil
	})
	b.ReportAllocs()
	for b.Loop() {
		run(func([]byte) error { return nil })
	}
	b.ReportMetric(float64(peak), "held-B")
}

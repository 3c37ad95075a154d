package dns

import (
	"fmt"
	"net/netip"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/internal/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/internal/testing/memnet"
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

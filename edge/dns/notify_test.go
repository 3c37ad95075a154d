package dns

import (
	"fmt"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/test/support/memnet"
	"github.com/guardyn-edge/guardyn/zone"
)

// secondary answers NOTIFY and SOA queries.
type secondary struct {
	mu       sync.Mutex
	serial   uint32
	notified int
	silent   bool
	key      tsigKey
}

func (s *secondary) set(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

func (s *secondary) serve(t testing.TB, host *memnet.Host, port string) {
	listener, err := host.Listen(port)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			c, err := listener.Accept()
			if err != nil {
				return
			}
			go s.answer(&mdns.Conn{Conn: c})
		}
	}()
}

func (s *secondary) answer(conn *mdns.Conn) {
	wire, err := conn.ReadMsgHeader(nil)
	m := new(mdns.Msg)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil || m.Unpack(wire) != nil || s.silent {
		return
	}
	reply := new(mdns.Msg).SetReply(m).SetTsig(m.IsTsig().Hdr.Name, m.IsTsig().Algorithm, 300, time.Now().Unix())
	switch reply.Authoritative = true; {
	case mdns.TsigVerifyWithProvider(wire, s.key, "", false) != nil:
		reply.Rcode, reply.IsTsig().Error = mdns.RcodeNotAuth, mdns.RcodeBadSig
	case m.Opcode == mdns.OpcodeNotify:
		s.notified++
	default:
		reply.Answer = []mdns.RR{&mdns.SOA{Hdr: mdns.RR_Header{Name: m.Question[0].Name, Rrtype: mdns.TypeSOA}, Ns: ".", Mbox: ".", Serial: s.serial}}
	}
	wire, _, _ = mdns.TsigGenerateWithProvider(reply, s.key, m.IsTsig().MAC, false)
	conn.Write(wire)
}

func TestNotify(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := host(t, zoneOf(t, 1, "example.com"))
		live, dead := netip.MustParseAddrPort("10.0.0.2:54"), netip.MustParseAddrPort("10.0.0.2:53")
		h.put("example.com", func(s *zonedns.State) { withKeys(s); s.Access[1].Notify = []netip.AddrPort{live, dead} })
		s := &secondary{key: transferKey, serial: 1}
		h.simulate(&secondary{silent: true}, s)
		seen := map[netip.AddrPort]string{}
		expect := func(after time.Duration, want string, notified int) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			for _, o := range h.config.State.Observations() {
				seen[o.Address] = fmt.Sprint(o.Serial, o.Error)
			}
			s.set(func() {
				if seen[live] != want || s.notified != notified {
					t.Errorf("saw %q after %d NOTIFY messages, want %q after %d", seen[live], s.notified, want, notified)
				}
				s.notified = 0
			})
		}
		expect(time.Second, "1", 1)
		expect(9*time.Second, "1", 2)     // the transfer has evidently failed
		s.set(func() { s.serial = 5000 }) // from another primary
		expect(4*time.Second, "5000", 1)
		s.set(func() { s.serial = 1000 })
		expect(time.Hour, "1000", 0)
		if want := "0NOTIFY: i/o timeout"; seen[dead] != want {
			t.Errorf("saw %q of the silent secondary", seen[dead])
		}

		// The head arrives before its content.
		next := viewOf(t, 6, edge.Options{}, zoneOf(t, 1, "example.com", "www 60 A 192.0.2.1"))
		h.put("example.com", func(s *zonedns.State) { s.Head.Content = zonedns.ContentHash(next.ZoneFor("example.com").Config) })
		expect(time.Minute, "1000", 0)
		s.set(func() { s.serial = 1001 })
		h.config.Live.Store(next)
		h.config.State.Touch()
		expect(100*time.Millisecond, "1001", 1)
		h.config.State.Touch()
		expect(time.Minute, "1001", 0)

		s.set(func() { s.key.secret = "wrong" })
		h.put("example.com", func(*zonedns.State) {})
		expect(time.Second, "0NOTIFY: the secondary rejected the key transfer.example (BADSIG)", 0)

		h.put("example.com", func(s *zonedns.State) { s.Access = nil })
		time.Sleep(time.Minute)
		before := h.Stats().Events
		if time.Sleep(time.Hour); h.Stats().Events != before || before[zonedns.NotifyFailed] == 0 {
			t.Errorf("after the key was revoked: %v, then %v", before, h.Stats().Events)
		}
	})
}

func TestSilentSecondaryDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var zones []*zone.Zone
		for i := range 2 * maxExchanges {
			zones = append(zones, zoneOf(t, i, fmt.Sprintf("zone%d.example", i)))
		}
		h := host(t, zones...)
		for _, z := range zones {
			h.put(z.Name.String(), func(s *zonedns.State) {
				withKeys(s)
				s.Access[1].Notify = []netip.AddrPort{netip.MustParseAddrPort("10.0.0.2:53"), netip.MustParseAddrPort("10.0.0.2:54")}
			})
		}
		h.simulate(&secondary{silent: true}, &secondary{key: transferKey, serial: 1000})
		time.Sleep(time.Second)
		if n := len(h.config.State.Observations()); n != len(zones) {
			t.Errorf("%d zones are confirmed", n)
		}
		time.Sleep(exchangeTimeout)
		if n := h.Stats().Events[zonedns.NotifyFailed]; n != maxExchanges {
			t.Errorf("%d messages were in flight", n)
		}
	})
}

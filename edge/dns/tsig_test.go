package dns

import (
	"cmp"
	"context"
	"crypto/hmac"
	"encoding/hex"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/test/support/memnet"
	"github.com/guardyn-edge/guardyn/zone"
)

// tsigKey signs with the DNS library, which checks the server's own implementation.
type tsigKey struct {
	name, algorithm, secret string
	skew                    time.Duration
	macSize                 int // 0 for the whole MAC
}

var (
	bothKey     = tsigKey{name: "both", algorithm: "hmac-sha256", secret: "secret of both"}
	transferKey = tsigKey{name: "transfer.example", algorithm: "hmac-sha384", secret: "secret of transfer"}
	updateKey   = tsigKey{name: "update", algorithm: "hmac-sha512", secret: "secret of update"}
)

func (k tsigKey) access() zonedns.AccessKey {
	return zonedns.AccessKey{
		Name: zone.MustName(k.name), Algorithm: k.algorithm, Sealed: k.secret, Created: zonedns.Stamp(len(k.name)),
		Transfer: k != updateKey, Update: k != transferKey,
	}
}

func withKeys(s *zonedns.State) {
	s.Workspace, s.Access = "w", []zonedns.AccessKey{bothKey.access(), transferKey.access(), updateKey.access()}
}

func (k tsigKey) mac(data []byte) []byte {
	h := hmac.New(macAlgorithms[k.algorithm], []byte(k.secret))
	h.Write(data)
	return h.Sum(nil)
}

func (k tsigKey) Generate(data []byte, _ *mdns.TSIG) ([]byte, error) {
	mac := append(k.mac(data), 0)
	return mac[:cmp.Or(k.macSize, len(mac)-1)], nil
}

func (k tsigKey) Verify(data []byte, t *mdns.TSIG) error {
	if hex.EncodeToString(k.mac(data)) != t.MAC {
		return mdns.ErrSig
	}
	return nil
}

func (k tsigKey) sign(t testing.TB, m *mdns.Msg) (wire []byte, mac string) {
	t.Helper()
	wire, mac, err := mdns.TsigGenerateWithProvider(m.Copy().SetTsig(k.name+".", k.algorithm+".", 3600, time.Now().Add(k.skew).Unix()), k, "", false)
	if err != nil {
		t.Fatal(err)
	}
	return wire, mac
}

// describe returns the response code, then "signed" or "unsigned" and the error of a TSIG record, and
// then the extended error.
func (k tsigKey) describe(t testing.TB, wire []byte, requestMAC string) string {
	t.Helper()
	m := new(mdns.Msg)
	if err := m.Unpack(wire); err != nil {
		t.Fatal(err)
	}
	out := mdns.RcodeToString[m.Rcode]
	if sig := m.IsTsig(); sig != nil {
		// The library refuses to verify NOTAUTH, so the test hides that code and restores it in the MAC.
		hidden := append([]byte(nil), wire...)
		hidden[3] &^= 0xf
		switch err := mdns.TsigVerifyWithProvider(hidden, withFlags{k, 2 + len(requestMAC)/2 + 3, wire[3]}, requestMAC, false); {
		case sig.MACSize == 0:
			out += " unsigned"
		case err == nil || sig.Error == mdns.RcodeBadTime && err == mdns.ErrTime && sig.OtherLen == 6:
			out += " signed"
		default:
			out += " " + err.Error()
		}
		if sig.Error != 0 {
			out += " " + mdns.RcodeToString[int(sig.Error)]
		}
	}
	if opt := m.IsEdns0(); opt != nil && len(opt.Option) > 0 {
		out += ": " + opt.Option[0].(*mdns.EDNS0_EDE).ExtraText
	}
	return out
}

type withFlags struct {
	tsigKey
	at    int
	flags byte
}

func (w withFlags) Verify(data []byte, t *mdns.TSIG) error {
	data[w.at] = w.flags
	return w.tsigKey.Verify(data, t)
}

// simulate serves h over TCP on an in-memory network, and returns another machine on it. The
// secondaries listen there, from port 53 onwards.
func (h *hosted) simulate(secondaries ...*secondary) *memnet.Host {
	n := memnet.New(4096)
	for i, s := range secondaries {
		s.serve(h, n.Host("10.0.0.2"), fmt.Sprintf(":%d", 53+i))
	}
	node := n.Host("10.0.0.1")
	listener, err := node.Listen(":53")
	if err != nil {
		h.Fatal(err)
	}
	if err := h.Adopt(listener, nil); err != nil {
		h.Fatal(err)
	}
	done := make(chan error)
	go func() { done <- h.Serve(network.NewContext(context.Background(), node)) }()
	h.Cleanup(func() {
		h.Close()
		if err := <-done; err != nil || h.Stats().Panics > 0 {
			h.Errorf("Serve: %v, %d panics", err, h.Stats().Panics)
		}
	})
	return n.Host("10.0.0.2")
}

// write sends a message on a new connection.
func (h *hosted) write(from *memnet.Host, wire []byte) *mdns.Conn {
	h.Helper()
	synctest.Wait() // a closed connection counts towards the source's limit until the server notices
	c, err := from.DialContext(context.Background(), "tcp", "10.0.0.1:53")
	if err != nil {
		h.Fatal(err)
	}
	conn := &mdns.Conn{Conn: c}
	h.Cleanup(func() { conn.Close() })
	if _, err := conn.Write(wire); err != nil {
		h.Fatal(err)
	}
	return conn
}

func read(t testing.TB, conn *mdns.Conn) []byte {
	t.Helper()
	wire, err := conn.ReadMsgHeader(nil)
	if err != nil {
		t.Fatal(err)
	}
	return wire
}

func updateOf(apex string) *mdns.Msg {
	m := new(mdns.Msg).SetUpdate(apex + ".")
	m.Insert([]mdns.RR{&mdns.TXT{Hdr: mdns.RR_Header{Name: "new." + apex + ".", Rrtype: mdns.TypeTXT}, Txt: []string{"x"}}})
	return m.SetEdns0(udpSize, false)
}

func TestSignedRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := host(t, zoneOf(t, 1, "example.com"), zoneOf(t, 2, "other.example"), zoneOf(t, 3, "plain.example"), zoneOf(t, 4, "recreated.example"))
		var applied int
		h.config.Update = func(context.Context, zonedns.Update) int { applied++; return mdns.RcodeSuccess }
		variant := func(edit func(*tsigKey)) tsigKey { k := bothKey; edit(&k); return k }
		expired, revoked := variant(func(k *tsigKey) { k.name = "expired" }), variant(func(k *tsigKey) { k.name = "revoked" })
		h.put("example.com", func(s *zonedns.State) { s.Access = []zonedns.AccessKey{revoked.access()} })
		h.put("example.com", func(s *zonedns.State) {
			withKeys(s)
			s.Access = append(s.Access, expired.access())
			s.Access[3].Expires = time.Now()
		})
		h.put("other.example", func(*zonedns.State) {})
		h.put("recreated.example", func(s *zonedns.State) { withKeys(s); s.Zone = "deleted" })
		client := h.simulate()
		check := func(k tsigKey, m *mdns.Msg, want string) {
			t.Helper()
			wire, _ := m.Pack()
			var mac string
			if k.name != "" {
				wire, mac = k.sign(t, m)
			}
			before := applied
			conn := h.write(client, wire)
			defer conn.Close()
			got := k.describe(t, read(t, conn), mac)
			if got != want || (applied > before) != (want == "NOERROR signed" && m.Opcode == mdns.OpcodeUpdate) {
				t.Errorf("%+v, opcode %d, %s: got %q and %d updates, want %q", k, m.Opcode, m.Question[0].String(), got, applied-before, want)
			}
		}
		for k, want := range map[tsigKey]string{
			bothKey: "NOERROR signed",
			variant(func(k *tsigKey) { k.name = "BoTh" }):               "NOERROR signed",
			variant(func(k *tsigKey) { k.skew = -300 * time.Second }):   "NOERROR signed",
			variant(func(k *tsigKey) { k.skew = -301 * time.Second }):   "NOTAUTH signed BADTIME",
			variant(func(k *tsigKey) { k.skew = 2 * time.Hour }):        "NOTAUTH signed BADTIME",
			variant(func(k *tsigKey) { k.secret = "wrong" }):            "NOTAUTH unsigned BADSIG",
			variant(func(k *tsigKey) { k.secret, k.skew = "", 1<<50 }):  "NOTAUTH unsigned BADSIG",
			variant(func(k *tsigKey) { k.algorithm = "hmac-sha512" }):   "NOTAUTH unsigned BADKEY",
			variant(func(k *tsigKey) { k.name = `not\ a\.name` }):       "NOTAUTH unsigned BADKEY",
			variant(func(k *tsigKey) { k.macSize = 16 }):                "NOTAUTH signed BADTRUNC",
			variant(func(k *tsigKey) { k.macSize, k.secret = 16, "x" }): "NOTAUTH unsigned BADSIG",
			variant(func(k *tsigKey) { k.macSize = 15 }):                "FORMERR",
			variant(func(k *tsigKey) { k.macSize = 33 }):                "FORMERR",
			expired: "NOTAUTH unsigned BADKEY",
			revoked: "NOTAUTH unsigned BADKEY",
		} {
			for _, m := range []*mdns.Msg{queryOf("example.com SOA"), queryOf("example.com AXFR"), updateOf("example.com")} {
				m.Id = uint16(applied) // so that no update repeats another
				check(k, m, want)
			}
		}
		check(updateKey, queryOf("_acme-challenge.www.example.com SOA"), "NXDOMAIN signed")
		check(updateKey, queryOf("example.com AXFR"), "REFUSED signed: the key does not allow transfers")
		check(transferKey, updateOf("example.com"), "REFUSED signed: the key does not allow updates")
		check(tsigKey{}, queryOf("example.com AXFR"), "REFUSED: a transfer needs a TSIG key")
		check(tsigKey{}, queryOf("example.com IXFR"), "REFUSED: a transfer needs a TSIG key")
		check(tsigKey{}, updateOf("example.com"), "REFUSED: an update needs a TSIG key")
		check(bothKey, queryOf("www.example.com AXFR"), "NOTAUTH signed: the name is not the apex of a zone")
		check(bothKey, queryOf("example.com IXFR"), "FORMERR signed: IXFR needs a SOA in the authority section")
		check(bothKey, updateOf("www.example.com"), "NOTAUTH signed: the zone section must name the apex of a zone")
		for _, apex := range []string{"other.example", "recreated.example", "plain.example", "unknown.example"} {
			check(bothKey, queryOf(apex+" SOA"), "NOTAUTH unsigned BADKEY")
			check(bothKey, updateOf(apex), "NOTAUTH unsigned BADKEY")
			check(bothKey, queryOf(apex+" AXFR"), "NOTAUTH unsigned BADKEY")
		}
		check(tsigKey{}, queryOf("plain.example AXFR"), "REFUSED")
		check(tsigKey{}, updateOf("plain.example"), "NOTAUTH: the zone has no TSIG key")
		check(tsigKey{}, updateOf("unknown.example"), "NOTAUTH: the node does not serve this zone")

		wire, _ := bothKey.sign(t, new(mdns.Msg).SetUpdate("example.com."))
		wire[11]++
		if got := bothKey.describe(t, read(t, h.write(client, append(wire, optEmpty...))), ""); got != "FORMERR" {
			t.Errorf("a record after the TSIG: %s", got)
		}
		if got := h.Stats().Events; got[zonedns.BadTime] != 6 || got[zonedns.BadRecord] != 7 || got[zonedns.TransferSent] != 3 || got[zonedns.UpdateApplied] != 3 {
			t.Errorf("events %v", got)
		}
	})
}

func TestBadTimeRepeatsTheTimersOfTheRequest(t *testing.T) {
	late := transaction{request: tsig{key: "k.", algorithm: mdns.HmacSHA256, signed: 1000, fudge: 60}, err: mdns.RcodeBadTime}
	got, ok := parseTSIG(late.sign(make([]byte, headerLen), time.Now()), headerLen)
	if !ok || got.signed != 1000 || got.fudge != 60 {
		t.Errorf("got %+v", got)
	}
}

func TestTruncatedAnswersAreSigned(t *testing.T) {
	h := host(t, zoneOf(t, 1, "example.com", "@ 60 TXT "+strings.Repeat("x", 440)))
	h.put("example.com", withKeys)
	h.r.now = time.Now()
	wire, mac := bothKey.sign(t, new(mdns.Msg).SetQuestion("example.com.", mdns.TypeTXT))
	check := func(answer []byte) {
		t.Helper()
		if got := bothKey.describe(t, answer, mac); got != "NOERROR signed" || answer[2]&2 == 0 || len(answer) > 512 {
			t.Errorf("%s, %x", got, answer)
		}
	}
	check(h.r.respond(&h.config, netip.MustParseAddr("192.0.2.99"), overUDP, wire, nil))
	check(h.r.refuse())
}

// FuzzSignedRequests sends each input as it is, and with a valid signature. Only the signed one may
// cause an update or a transfer.
func FuzzSignedRequests(f *testing.F) {
	h := host(f, zoneOf(f, 1, "example.com", "@ 60 MX 1 www.example.com", "www 60 A 192.0.2.1"))
	h.config.Update = func(context.Context, zonedns.Update) int { return mdns.RcodeSuccess }
	h.put("example.com", withKeys)
	forged := bothKey
	forged.secret = "wrong"
	for _, m := range []*mdns.Msg{
		queryOf("example.com AXFR"), queryOf("www.example.com SOA"), updateOf("example.com"),
		new(mdns.Msg).SetIxfr("example.com.", 1, ".", "."), new(mdns.Msg).SetIxfr("example.com.", 1000, "a.", "b."),
	} {
		plain, _ := m.Pack()
		signed, _ := forged.sign(f, m)
		f.Add(plain)
		f.Add(signed)
	}
	from, buf := netip.MustParseAddr("192.0.2.99"), make([]byte, 0, tcpSize)
	f.Fuzz(func(t *testing.T, message []byte) {
		if len(message) < headerLen || len(message) > readSize {
			return
		}
		r := &responder{now: time.Now()}
		check := func(response []byte) error {
			if err := new(mdns.Msg).Unpack(response); response != nil && (err != nil || string(response[:2]) != string(message[:2])) {
				t.Fatalf("response %x: %v", response, err)
			}
			return nil
		}
		signer := transaction{request: tsig{key: "both.", algorithm: "hmac-sha256.", signed: r.now.Unix(), fudge: maxFudge}}
		signer.request.originalID = uint16(message[0])<<8 | uint16(message[1])
		signer.request.mac = bothKey.mac(append(message[:len(message):len(message)], signer.request.variables()...))
		signed := signer.request.appendRecord(append([]byte(nil), message...))
		signed[11]++
		for _, via := range []transport{overUDP, overTCP} {
			if check(r.respond(&h.config, from, via, message, buf)); r.task != noTask {
				t.Fatal("accepted without the key")
			}
			check(r.respond(&h.config, from, via, signed, buf))
			switch {
			case r.task == transferTask && via == overUDP:
				t.Fatal("a transfer over UDP")
			case r.task == transferTask:
				check(h.transfer(r, check))
			case r.task == updateTask:
				if wait := h.startUpdate(r, from); wait != nil {
					wait(t.Context(), r)
				}
				check(r.finish())
			}
		}
	})
}

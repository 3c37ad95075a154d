package nameserver

import (
	"bytes"
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/zone"
)

const (
	soa     = `example.com. 3600 SOA a.ns.cloudflare.com. dns\.ops.example.com. 7 7200 3600 1209600 60`
	address = "a.example.com. 1 A 192.0.2.1"
	secret  = "c2VjcmV0"
)

var apex = zone.MustName("example.com")

// primary is the server's end of one transfer.
type primary struct {
	dns.Conn
	query   *dns.Msg
	mac     string
	started bool
	skipped []byte
}

func (p *primary) reply(lines ...string) *dns.Msg {
	m := new(dns.Msg).SetReply(p.query)
	m.Compress = true
	for _, line := range lines {
		rr, err := dns.NewRR(line)
		if err != nil {
			panic(err)
		}
		m.Answer = append(m.Answer, rr)
	}
	return m
}

func (p *primary) send(m *dns.Msg) bool {
	wire, _ := m.Pack()
	p.skipped = append(p.skipped, wire...)
	_, err := p.Write(wire)
	return err == nil
}

// sendSigned signs m together with the unsigned messages before it (RFC 8945 §5.3.1).
func (p *primary) sendSigned(m *dns.Msg, key string, at time.Time) {
	m.SetTsig("xfr.", dns.HmacSHA256, 300, at.Unix())
	var wire []byte
	wire, p.mac, _ = dns.TsigGenerateWithProvider(m, digest{key, p.skipped}, cmp.Or(p.mac, p.query.IsTsig().MAC), p.started)
	p.started, p.skipped = true, nil
	_, _ = p.Write(wire)
}

type digest struct {
	key     string
	skipped []byte
}

func (d digest) Verify([]byte, *dns.TSIG) error { return errors.ErrUnsupported }

func (d digest) Generate(data []byte, _ *dns.TSIG) ([]byte, error) {
	h := hmac.New(sha256.New, []byte(d.key))
	h.Write(slices.Insert(data, 2+sha256.Size, d.skipped...))
	return h.Sum(nil), nil
}

func runPrimary(conn net.Conn, script func(*primary)) {
	defer conn.Close()
	p := &primary{Conn: dns.Conn{Conn: conn}}
	if p.query, _ = p.ReadMsg(); p.query != nil {
		script(p)
	}
}

func transfer(t *testing.T, key string, timeout time.Duration, script func(*primary)) (*zone.ZoneFile, error) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		if conn, err := l.Accept(); err == nil {
			runPrimary(conn, script)
		}
	}()
	k, _ := ParseKey(key)
	src, err := Transfer{Address: l.Addr().String(), Zone: apex, Key: k, Timeout: timeout, MaxBytes: 1 << 20, Progress: func(int) {}}.Run(t.Context())
	if err != nil {
		return nil, err
	}
	return zone.ReadZoneFile(bytes.NewReader(src.Text), apex)
}

func TestTransferPreservesData(t *testing.T) {
	records := []string{
		address, `\$a\032b\.\200:#.example.com. 0 CNAME x\;y\@:.example.com.`, `*.example.com. 60 TXT "a=1" "" "\"\\\255; proxied"`,
		`example.com. 60 CAA 0 issue "a\\b\255"`, `example.com. 60 URI 1 1 "a\\b"`, "example.com. 60 MX 0 .",
		`example.com. 60 NAPTR 1 1 "u" "sip" "!^(.*)$!\\1!" .`, "example.com. 60 HTTPS 1 . alpn=h2,h3", `example.com. 60 TYPE65400 \# 0`,
	}
	want, err := zone.ReadZoneFile(strings.NewReader(strings.Join(records, "\n")), apex)
	if err != nil {
		t.Fatal(err)
	}
	got, err := transfer(t, "xfr:"+secret, time.Minute, func(p *primary) {
		p.sendSigned(p.reply(soa), "secret", time.Now())
		p.send(p.reply(records...))
		p.send(p.reply("example.com. 60 RRSIG A 13 2 60 20300101000000 20200101000000 1 example.com. AAAA"))
		p.sendSigned(p.reply(soa), "secret", time.Now())
	})
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got.Records, want.Records) || got.SOA.Minimum != 60 {
		t.Errorf("got  %v, SOA %v\nwant %v", got.Records, got.SOA, want.Records)
	}
	if len(got.Warnings) != 1 || got.Warnings[0].Code != "dnssec_unsigned" {
		t.Errorf("got warnings %v, want only dnssec_unsigned", got.Warnings)
	}
}

func TestTransferFailures(t *testing.T) {
	reject := func(rcode int, tsigError uint16) func(*primary) {
		return func(p *primary) {
			m := p.reply()
			if m.Rcode = rcode; tsigError != 0 {
				m.SetTsig("xfr.", dns.HmacSHA256, 300, 1)
				tsig := m.IsTsig()
				tsig.Error, tsig.OtherLen, tsig.OtherData = tsigError, 6, hex.EncodeToString([]byte{0, 0, 0, 0, 0, 60})
			}
			p.send(m)
		}
	}
	sends := func(lines ...string) func(*primary) { return func(p *primary) { p.send(p.reply(lines...)) } }
	endless := func(p *primary) {
		for m := p.reply(slices.Repeat([]string{address}, 100)...); p.send(m); {
		}
	}
	started := func(rest func(*primary)) func(*primary) {
		return func(p *primary) { p.sendSigned(p.reply(soa), "secret", time.Now()); rest(p) }
	}
	for _, tt := range []struct {
		want   string
		signed bool
		script func(*primary)
	}{
		{"(REFUSED)", true, reject(dns.RcodeRefused, 0)},
		{"(NOTAUTH)", false, reject(dns.RcodeNotAuth, 0)},
		{"does not support transfers", false, reject(dns.RcodeNotImplemented, 0)},
		{"key xfr (BADSIG)", true, reject(dns.RcodeNotAuth, dns.RcodeBadSig)},
		{"key xfr (BADKEY)", true, reject(dns.RcodeNotAuth, dns.RcodeBadKey)},
		{"1970-01-01T00:01:00Z, which is too far from this machine's (BADTIME)", true, reject(dns.RcodeNotAuth, dns.RcodeBadTime)},
		{"SERVFAIL", true, started(reject(dns.RcodeServerFailure, 0))},
		{"without sending the zone", false, func(*primary) {}},
		{"does not start with the zone's SOA", false, sends(address)},
		{"closed after 2 records", false, sends(soa, address)},
		{"closed after 1 record", true, started(func(p *primary) { _, _ = p.Conn.Conn.Write([]byte{1, 0, 1}) })},
		{"changed during", false, sends(soa, strings.Replace(soa, " 7 ", " 8 ", 1))},
		{"after the closing SOA", false, sends(soa, soa, address)},
		{"malformed", false, func(p *primary) { p.query.Id++; p.send(p.reply(soa, soa)) }},
		{"limit of 1 MiB", false, func(p *primary) { p.send(p.reply(soa)); endless(p) }},
		{"not signed", true, sends(soa, address)},
		{"not signed", true, started(sends(address, soa))},
		{"not signed", true, started(endless)},
		{"invalid TSIG signature", true, started(func(p *primary) { p.sendSigned(p.reply(soa), "other", time.Now()) })},
		{"was signed at", true, func(p *primary) { p.sendSigned(p.reply(soa, soa), "secret", time.Now().Add(time.Hour)) }},
	} {
		key := ""
		if tt.signed {
			key = "xfr:" + secret
		}
		_, err := transfer(t, key, time.Minute, tt.script)
		if failure, ok := errors.AsType[*Error](err); !ok || !strings.Contains(failure.Cause, tt.want) {
			t.Errorf("got %v, want %q", err, tt.want)
		}
	}
}

func TestTransferTimeouts(t *testing.T) {
	for want, script := range map[string]func(*primary){
		"no response for 30s, after 1 record": func(p *primary) { p.send(p.reply(soa)); _, _ = io.Copy(io.Discard, p.Conn.Conn) },
		"did not finish in 30 minutes": func(p *primary) {
			for p.send(p.reply(soa)); p.send(p.reply(address)); {
				time.Sleep(29 * time.Second)
			}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			client, server := net.Pipe()
			done := make(chan struct{})
			go func() { runPrimary(server, script); close(done) }()
			r := receiver{Transfer: Transfer{Zone: apex, Timeout: 30 * time.Second, MaxBytes: 1 << 20, Progress: func(int) {}}}
			err := r.receive(&dns.Conn{Conn: client})
			client.Close()
			<-done
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		})
	}
}

func TestTransferTranslatesPowerDNSAlias(t *testing.T) {
	got, err := transfer(t, "", time.Hour, func(p *primary) {
		p.send(p.reply(soa, `example.com. 60 TYPE65401 \# 16 026c62076578616d706c65036e657400`, soa))
	})
	want := []zone.Record{{Name: apex, Type: zone.TypeALIAS, Content: "lb.example.net", TTL: 60}}
	if err != nil || !slices.Equal(got.Records, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

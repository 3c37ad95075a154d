package zoneverify

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/nameserver"
	"github.com/guardyn-edge/guardyn/zone"
)

const header = "$TTL 300\n@ SOA ns.provider.test. hostmaster 1 7200 3600 1209600 300\n@ NS ns.provider.test.\n"

var apex = zone.MustName("example.com")

func verify(ctx context.Context, t *testing.T, text, address string, timeout time.Duration) (*Report, error) {
	t.Helper()
	file, err := zone.ReadZoneFile(strings.NewReader("$TTL 300\n@ NS ns.guardyn.test.\n"+text), apex)
	if err != nil {
		t.Fatal(err)
	}
	return Run(ctx, &zone.Zone{Name: apex, Records: file.Records}, Options{
		Address: address, Timeout: timeout, Names: []zone.Name{zone.MustName("requested.example.com")}, Progress: func(int, int) {},
		Saved: func(_ context.Context, n zone.Name) (*zone.Zone, error) {
			if n != zone.MustName("saved.test") {
				return nil, nil
			}
			return &zone.Zone{Name: n, Records: []zone.Record{{Name: zone.MustName("lb.saved.test"), Type: zone.TypeA, Content: "192.0.2.7"}}}, nil
		},
		Resolve: func(_ context.Context, n zone.Name, rrtype zone.RRType) ([]netip.Addr, error) {
			switch {
			case n.String() == "slow.test":
				return nil, context.DeadlineExceeded
			case n.String() == "b.test" && rrtype == zone.TypeA:
				return []netip.Addr{netip.MustParseAddr("192.0.2.7")}, nil
			}
			return nil, nil
		},
	})
}

// summary lists the findings, except the two that every comparison has. Differences start with "!".
func summary(r *Report) string {
	var lines []string
	for i, f := range slices.Concat(r.Differences, r.Expected, r.Warnings) {
		line := fmt.Sprint(f.Code, " ", strings.TrimSuffix(f.Name, ".example.com"), " ", f.Type)
		if i < len(r.Differences) {
			line = "!" + line
		}
		if f.Code != "soa" && f.Code != "apex_ns" {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, ", ")
}

const everything = `@ MX 10 mail
@ CAA 0 issue "ca.test; path=a\\b"
mail A 192.0.2.1
www CNAME mail
example.com A 192.0.2.9
*.wild TXT "a" "b"
a.b.wild AAAA 2001:db8::1
Hall\032TV\.\255\@:._ipp._tcp SRV 0 0 631 mail
old DNAME example.net.
sub NS ns.sub
sub DS 1 13 2 0000000000000000000000000000000000000000000000000000000000000000
ns.sub A 192.0.2.53
odd TYPE65400 \# 2 0102
$GENERATE 1-120 big 300 A 192.0.2.$
`

func TestFindings(t *testing.T) {
	const delegation = "sub NS ns.sub\nns.sub A 192.0.2.53\n"
	for name, tt := range map[string]struct{ saved, provider, want string }{
		"identical":                 {everything, everything, ""},
		"case of names":             {"a MX 1 mx.test.\na HTTPS 1 svc.test.", "A MX 1 MX.Test.\nA HTTPS 1 SVC.Test.", ""},
		"case of text":              {`a TXT "x"`, `a TXT "X"`, "!data_differs a TXT"},
		"partial set":               {"a A 192.0.2.1", "a A 192.0.2.1\na A 192.0.2.2", "!data_differs a A"},
		"not served":                {"a A 192.0.2.1", "", "!only_guardyn a A"},
		"missed type":               {"a A 192.0.2.1", "a A 192.0.2.1\na MX 0 .", "!only_provider a MX"},
		"missed parent":             {"a.b A 192.0.2.1", "a.b A 192.0.2.1\nb TXT x", "!only_provider b TXT"},
		"missed target":             {"@ MX 1 mx9", "@ MX 1 mx9\nmx9 A 192.0.2.1", "!only_provider mx9 A"},
		"missed names":              {"", "_dmarc TXT x\nwww CNAME a.test.\nrequested A 192.0.2.1", "!only_provider _dmarc TXT, !only_provider requested A, !only_provider www CNAME"},
		"missed wildcard":           {"", "* CNAME a.test.", "!only_provider * CNAME"},
		"inner wildcard":            {"a TXT x", "a TXT x\n*.a A 192.0.2.1", "!only_provider *.a A"},
		"changed wildcard":          {"* A 192.0.2.1", "* A 192.0.2.2", "!data_differs * A"},
		"extra wildcard":            {"* A 192.0.2.1", "", "!only_guardyn * A"},
		"beside a wildcard":         {"* A 192.0.2.1", "* A 192.0.2.1\nwww A 192.0.2.2", "!data_differs www A"},
		"CNAME instead":             {"a A 192.0.2.1", "a CNAME b.test.", "!only_guardyn a A, !only_provider a CNAME"},
		"address instead":           {"a CNAME b.test.", "a A 192.0.2.1", "!only_provider a A, !only_guardyn a CNAME"},
		"missed DNAME":              {"a TXT x", "a TXT x\na DNAME b.test.", "!only_provider a DNAME"},
		"missed delegation":         {"a.b TXT x", "b NS ns.test.", "!only_guardyn a.b TXT, !only_provider b NS"},
		"other delegation":          {"b NS ns1.test.", "b NS ns2.test.", "!data_differs b NS"},
		"glue":                      {delegation, "sub NS ns.sub\nns.sub A 192.0.2.54\nns.sub AAAA ::1", "!data_differs ns.sub A, !only_provider ns.sub AAAA"},
		"glue at the cut":           {"b NS b\nb A 192.0.2.1", "b NS b\nb A 192.0.2.1", ""},
		"missed DS":                 {delegation, delegation + "sub DS 1 13 2 00", "!only_provider sub DS"},
		"below a cut":               {delegation + "x.sub TXT x\nd DNAME b.test.\nx.d TXT x", delegation + "d DNAME b.test.", "hidden x.d TXT, hidden x.sub TXT"},
		"TTL":                       {"a 0 TXT x", "a 60 TXT x", "ttl a TXT"},
		"lowest TTL":                {"a 60 TXT x\na 90 TXT y", "a 60 TXT x\na 60 TXT y", ""},
		"split policy":              {"a TXT \"v=spf1 -all\"\na TXT x", "a TXT \"v=spf1 \" \"-all\"\na TXT x", "txt_split a TXT"},
		"split attributes":          {`a TXT "a=1b=2"`, `a TXT "a=1" "b=2"`, "!data_differs a TXT"},
		"split DNS-SD":              {`a._x._tcp TXT "v=1b=2"`, `a._x._tcp TXT "v=1" "b=2"`, "!data_differs a._x._tcp TXT"},
		"proxied":                   {"a A 192.0.2.1 ; proxied", "a A 192.0.2.1", "proxied a A"},
		"binding of a proxied name": {"a A 192.0.2.1 ; proxied\na HTTPS 1 . alpn=h3,h2", "a A 192.0.2.1\na HTTPS 1 . alpn=h2", "proxied a A, proxied_binding a HTTPS"},
		"proxied by both":           {"a CNAME b.test. ; proxied", "a A 192.0.2.7\na AAAA ::7\na HTTPS 1 . alpn=h3", "proxied_other a CNAME"},
		"proxied wildcard":          {"* A 192.0.2.1 ; proxied", "* A 192.0.2.1", "proxied * A"},
		"proxied, absent":           {"a A 192.0.2.1 ; proxied", "", "!only_guardyn a A"},
		"proxied with mail":         {"a A 192.0.2.1 ; proxied", "a A 192.0.2.1\na MX 0 .", "!only_provider a MX, proxied a A"},
		"apex CNAME":                {"@ CNAME b.test.\n@ TXT x", "@ A 192.0.2.1\n@ TXT x", "alias example.com ALIAS"},
		"alias, absent":             {"a ALIAS b.test.", "", "!only_guardyn a ALIAS"},
		"alias elsewhere":           {"a ALIAS b.test.", "a CNAME c.test.", "!data_differs a ALIAS"},
		"alias with a typo":         {"a ALIAS typo.test.", "a A 192.0.2.1", "!alias_no_address a ALIAS"},
		"alias of a missing type":   {"a ALIAS AAAA b.test.", "a AAAA ::1", "!alias_no_address a ALIAS"},
		"alias, resolver down":      {"a ALIAS slow.test.", "a A 192.0.2.1", "alias a ALIAS, alias_unchecked a ALIAS"},
		"alias into a saved zone":   {"a ALIAS lb.d\nd DNAME saved.test.", "a A 192.0.2.1\nd DNAME saved.test.", "alias a ALIAS"},
		"alias to a missing name":   {"a ALIAS gone.saved.test.", "a A 192.0.2.1", "!alias_no_address a ALIAS"},
		"alias beside an address":   {"a ALIAS A b.test.\na AAAA ::1", "a A 192.0.2.1\na AAAA ::2", "!data_differs a AAAA, alias a ALIAS"},
		"signed":                    {"", "@ DNSKEY 257 3 13 AAAA", "dnssec_signed example.com DNSKEY"},
		"same name servers":         {"@ NS ns.provider.test.", "@ NS ns.guardyn.test.", "ns_unchanged example.com NS"},
	} {
		t.Run(name, func(t *testing.T) {
			r, err := verify(t.Context(), t, tt.saved, serve(t, tt.provider, nil), time.Minute)
			if err != nil {
				t.Fatal(err)
			}
			if got := summary(r); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
			if tt.saved == everything && r.Matched != 14 {
				t.Errorf("%d sets match, want 14", r.Matched)
			}
		})
	}
}

func rcode(r *dns.Msg, code int) bool {
	r.Rcode, r.Authoritative, r.Answer = code, false, nil
	return true
}

func TestDifficultServers(t *testing.T) {
	var seen sync.Map
	child, _ := dns.NewRR("www.example.com. SOA ns.test. a.test. 1 1 1 1 1")
	childNS, _ := dns.NewRR("www.example.com. NS ns.test.")
	for name, tt := range map[string]struct {
		fault fault
		want  string
	}{
		"drops UDP":     {func(_ dns.Question, _ *dns.Msg, udp bool) bool { return !udp }, ""},
		"truncates UDP": {func(_ dns.Question, r *dns.Msg, udp bool) bool { r.Truncated = udp; return !udp || rcode(r, 0) }, ""},
		"refuses once": {func(q dns.Question, r *dns.Msg, _ bool) bool {
			_, again := seen.LoadOrStore(q, true)
			return again || q.Qtype != dns.TypeMX || rcode(r, dns.RcodeRefused)
		}, ""},
		"lacks EDNS": {func(_ dns.Question, r *dns.Msg, _ bool) bool {
			return r.IsEdns0() == nil || rcode(r, dns.RcodeFormatError)
		}, ""},
		"lacks a type": {func(q dns.Question, r *dns.Msg, _ bool) bool {
			return q.Qtype != dns.TypeHTTPS && q.Qtype != 65400 || rcode(r, dns.RcodeNotImplemented)
		}, "!unanswered odd TYPE65400"},
		"fails one query": {func(q dns.Question, r *dns.Msg, _ bool) bool {
			return q.Qtype != dns.TypeDS || rcode(r, dns.RcodeServerFailure)
		}, "!unanswered sub DS"},
		"has a child zone": {func(q dns.Question, r *dns.Msg, _ bool) bool {
			if dns.IsSubDomain("www.example.com.", q.Name) {
				r.Answer, r.Ns = []dns.RR{childNS}, nil
				if q.Qtype != dns.TypeNS {
					r.Answer, r.Ns = nil, []dns.RR{child}
				}
			}
			return true
		}, "!only_provider www NS, !only_guardyn www CNAME"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, err := verify(t.Context(), t, everything, serve(t, everything, tt.fault), 500*time.Millisecond)
			if err != nil {
				t.Fatal(err)
			}
			if got := summary(r); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestUnusableServerIsOneError(t *testing.T) {
	delegation, _ := dns.NewRR("example.com. NS ns.provider.test.")
	for want, f := range map[string]fault{
		"responded REFUSED":    func(_ dns.Question, r *dns.Msg, _ bool) bool { return rcode(r, dns.RcodeRefused) },
		"is not authoritative": func(_ dns.Question, r *dns.Msg, _ bool) bool { return rcode(r, dns.RcodeNameError) },
		"is a resolver": func(_ dns.Question, r *dns.Msg, _ bool) bool {
			r.Authoritative, r.RecursionAvailable = false, true
			return true
		},
		"delegates the zone to ns.provider.test": func(_ dns.Question, r *dns.Msg, _ bool) bool {
			r.Ns = []dns.RR{delegation}
			return rcode(r, 0)
		},
		"did not respond over UDP or TCP: timed out": func(dns.Question, *dns.Msg, bool) bool { return false },
		"stopped answering": func(q dns.Question, r *dns.Msg, _ bool) bool {
			return q.Qtype == dns.TypeSOA || rcode(r, dns.RcodeRefused)
		},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			_, err := verify(t.Context(), t, everything, serve(t, "", f), 300*time.Millisecond)
			if failure, ok := errors.AsType[*nameserver.Error](err); !ok || !strings.Contains(failure.Cause, want) {
				t.Errorf("got %v", err)
			}
		})
	}
}

func TestConcurrencyIsLimitedAndCancellable(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var waiting atomic.Int32
	address := serve(t, "", func(q dns.Question, _ *dns.Msg, _ bool) bool {
		if q.Qtype != dns.TypeSOA && waiting.Add(1) == maxInFlight {
			cancel()
		}
		return q.Qtype == dns.TypeSOA
	})
	if _, err := verify(ctx, t, everything, address, time.Hour); !errors.Is(err, context.Canceled) || waiting.Load() != maxInFlight {
		t.Errorf("got %v with %d queries in flight", err, waiting.Load())
	}
}

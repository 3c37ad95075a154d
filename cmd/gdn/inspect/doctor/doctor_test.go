package doctor_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/doctor"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/zone"
)

func outline(r doctor.Report) string {
	var steps []string
	for _, s := range r.Steps {
		steps = append(steps, s.Name+":"+string(s.Status))
	}
	return strings.Join(steps, " ")
}

func (s *site) wantOutline(name, want string) doctor.Report {
	s.t.Helper()
	r := s.doctor(name)
	if got := outline(r); got != want {
		s.t.Errorf("gdn doctor %s:\n got %s\nwant %s\n%s", name, got, want, format(r))
	}
	return r
}

const healthy = "published:ok delegation:ok dnssec:ok site:ok address:ok ipv6:ok connection:ok certificate:ok rules:ok origin:ok checks:ok problems:ok"

func TestHealthySetupsHaveNoProblem(t *testing.T) {
	withSite(t, func(s *site) {
		s.wantOutline(www, healthy)
		s.wantOutline("example.com", healthy)
		s.wantOutline("ns1.example.com", "published:ok delegation:ok dnssec:ok site:ok address:ok checks:ok problems:ok")
		s.wantOutline("", "control_plane:ok database:ok signing_key:ok secret_key:ok clocks:ok nodes:ok queue:ok acme:skipped webhook:skipped problems:ok")

		// A redirect that ends once the browser returns its cookie is no loop.
		s.respond(func(w http.ResponseWriter, r *http.Request) {
			if len(r.Cookies()) == 0 {
				http.SetCookie(w, &http.Cookie{Name: "seen", Value: "1"})
				http.Redirect(w, r, "/", http.StatusFound)
			}
		})
		s.wantOutline(www, healthy)

		s.gdn("site set " + www + " --https-only --redirect-from old.example.com")
		s.certify("old.example.com")
		s.gdn("site add *.apps.example.com --no-tls --origin " + s.origin)
		s.publish()
		s.wantHealthy(s.doctor("example.com"))
		s.want(s.doctor("old.example.com"), "origin", doctor.OK, "https://"+www+"/ returned 200")
		s.want(s.doctor("a.b.apps.example.com"), "origin", doctor.OK, "http://a.b.apps.example.com/ returned 200")

		s.set("--unset redirect-from")
		s.dns.useProvider(www+". CNAME edge.test.", "edge.test. A "+nodeAddress, ds, dnskey)
		s.want(s.doctor(www), "delegation", doctor.Failed, "no longer reach a node")
		s.gdn("zone delegation example.com --accept")
		s.wantOutline(www, healthy)
	})
}

func TestNodesWithoutDNSAreHealthy(t *testing.T) {
	withSite(t, func(s *site) {
		s.dns.useProvider(pointsToNode)
		s.wantOutline(www, healthy)
		s.wantHealthy(s.doctor(""))

		s.dns.remove(www+".", dns.TypeA)
		s.want(s.doctor(www), "address", doctor.Failed, "add an A record")
		s.dns.add(pointsToNode, www+". AAAA 2001:db8::7")
		r := s.doctor(www)
		s.want(r, "address", doctor.OK, nodeAddress)
		s.want(r, "ipv6", doctor.Warning, "2001:db8::7")
	}, rig.WithNodes(func(c *edgehost.EdgeConfig) { c.DNSAddr, c.ServiceAddresses = edgehost.Off, nil }))
}

func TestLocalFleetIsCheckedWithoutDNS(t *testing.T) {
	withSite(t, func(s *site) {
		out := s.gdn("doctor " + www)
		for _, want := range []string{"\nnot confirmed (see ", "skipped  delegation     the nodes have no public address", "ok       origin         GET https://" + www + "/ returned 200"} {
			if !strings.Contains(out, want) {
				t.Errorf("the output lacks %q:\n%s", want, out)
			}
		}
	}, rig.WithNodes(func(c *edgehost.EdgeConfig) {
		c.HTTPAddr, c.HTTPSAddr, c.ServiceAddresses = ":8081", ":8443", []netip.Addr{netip.MustParseAddr("127.0.0.1")}
	}))
}

func TestFailingResolverIsNoFinding(t *testing.T) {
	withSite(t, func(s *site) {
		const want = "published:ok delegation:skipped dnssec:skipped site:ok address:skipped ipv6:skipped connection:ok certificate:ok rules:ok origin:ok checks:ok problems:ok"
		for _, rcode := range []int{dns.RcodeServerFailure, dns.RcodeRefused} {
			s.dns.change(func() { s.dns.rcodes["."] = rcode })
			s.want(s.wantOutline(www, want), "delegation", doctor.Skipped, "could not check", dns.RcodeToString[rcode], "--resolver")
		}
		began := time.Now()
		s.Local.Disconnect(s.Net.Host(resolverAddress))
		s.want(s.wantOutline(www, want), "address", doctor.Skipped, "did not respond")
		if took := time.Since(began); took > doctor.Timeout/2 {
			t.Errorf("the run took %s", took)
		}
	})
}

func TestSlowOriginDoesNotHoldTheRun(t *testing.T) {
	withSite(t, func(s *site) {
		s.respond(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		s.want(s.doctor(www), "origin", doctor.Failed, "no response within 15s")

		s.respond(func(w http.ResponseWriter, r *http.Request) {
			select {
			case <-r.Context().Done():
			case <-time.After(10 * time.Second):
				http.Redirect(w, r, r.URL.Path+"x", http.StatusFound)
			}
		})
		began := time.Now()
		r := s.doctor(www)
		s.want(r, "time", doctor.Failed)
		s.want(r, "origin", doctor.Skipped, "could not check")
		if took := time.Since(began); took > doctor.Timeout {
			t.Errorf("the run took %s", took)
		}
	})
}

func TestOriginIsNotReportedOKUnlessReached(t *testing.T) {
	withSite(t, func(s *site) {
		s.respond(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Cache-Control", "public, max-age=600") })
		s.gdn("site set " + www + " --cache")
		s.publish()
		s.want(s.doctor(www), "origin", doctor.OK)
		s.respond(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) })
		s.want(s.doctor(www), "origin", doctor.Failed, "?gdn-doctor=", "returned 500")
		s.respond(http.NotFound)
		s.want(s.doctor(www), "origin", doctor.Skipped, "from the cache")

		s.gdn("site set " + www + " --cache=false --origin http://" + rig.Refused)
		s.publish()
		r := s.doctor(www)
		s.want(r, "origin", doctor.Failed, "returned 502", "refused", "start the server")
		s.want(r, "problems", doctor.OK, "no other")
		s.want(s.doctor(""), "problems", doctor.Warning, "in example.com")

		s.gdn("site set " + www + " --origin " + s.origin + " --forward-auth http://" + s.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "https://login.test/", http.StatusFound)
		}))
		s.publish()
		s.otherSite("login.test", "login.test")
		s.want(s.doctor(www), "origin", doctor.Skipped, "sign-in is required")
	})
}

func TestTextOutputEndsWithTheFirstFix(t *testing.T) {
	withSite(t, func(s *site) {
		s.dns.add(ds)
		s.rules("custom", blockAll)
		exit, out, _ := s.try("doctor example.com --resolver " + resolverAddress)
		const end = "\n3 failed, 1 with a warning, 7 ok, 1 skipped\nfix (dnssec): delete the DS records of example.com at the registrar (turn DNSSEC off there)\n"
		if exit != 1 || !strings.HasPrefix(out, "zone example.com\n  ok       published") || !strings.HasSuffix(out, end) {
			t.Errorf("exit code %d:\n%s", exit, out)
		}
		for _, line := range []string{"doctor ftp://example.com/", "doctor https://a:b@example.com/", "doctor --resolver dns.test"} {
			if exit, _, errs := s.try(line); exit != 2 {
				t.Errorf("gdn %s: exit code %d: %s", line, exit, errs)
			}
		}
	})
}

func TestZoneIsLimitedToItsFirstSites(t *testing.T) {
	withSite(t, func(s *site) {
		for i := range doctor.MaxSites {
			s.gdn(fmt.Sprintf("site add s%d.example.com --no-tls --origin %s", i, s.origin))
		}
		s.publish()
		r := s.doctor("example.com")
		s.wantHealthy(r)
		s.want(r, "sites", doctor.Skipped, "only the first 10")
		if n := strings.Count(outline(r), "origin:ok"); n != doctor.MaxSites {
			t.Errorf("%d origins were checked:\n%s", n, format(r))
		}
	})
}

// recorder notes where a checker connects to.
type recorder struct {
	network.Network
	dialled sync.Map
}

func (r *recorder) DialContext(ctx context.Context, protocol, address string) (net.Conn, error) {
	r.dialled.Store(address, true)
	return r.Network.DialContext(ctx, protocol, address)
}

func TestScopedViewerChecksOnlyTheirZoneThroughTheNodes(t *testing.T) {
	withSite(t, func(s *site) {
		s.gdn("site add www.example.net --no-tls --origin http://" + rig.Refused)
		s.publish()
		_, _, _ = s.Nodes[0].Request("http://www.example.net/")
		s.token = strings.TrimSpace(s.gdn("token create viewer --zone example.com --allow read"))
		_, s.token, _ = strings.Cut(s.token, "GUARDYN_TOKEN=")
		s.token, _, _ = strings.Cut(s.token, "\n")
		s.wantOutline("example.com", healthy)
		s.want(s.wantOutline("www.example.net", "published:failed"), "published", doctor.Failed, "in no zone")
		if exit, _, errs := s.try("doctor"); exit != 1 || !strings.Contains(errs, "run gdn doctor ZONE") {
			t.Errorf("exit code %d: %s", exit, errs)
		}

		s.dns.useProvider(www+". A 10.1.2.3", www+". AAAA fd00::1")
		s.respond(func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "http://"+otherAddress+"/", http.StatusFound)
		})
		api, err := client.New(s.URL, s.token, s.HTTP)
		s.Must(api, err)
		connections := &recorder{Network: s.Local}
		checker := doctor.Checker{
			API: api, Network: connections, Local: true, Remote: true, Resolvers: []netip.AddrPort{netip.MustParseAddrPort(resolverAddress + ":53")},
		}
		name, _ := zone.ParseName(www)
		r, err := checker.Name(s.t.Context(), name)
		s.Must(r, err)
		s.want(*r, "address", doctor.Failed, "a private address")
		if text := format(*r); strings.Contains(text, "10.1.2.3") || strings.Contains(text, "fd00") || strings.Contains(text, "127.0.2.") {
			t.Errorf("the report reveals a private address:\n%s", text)
		}
		for address := range connections.dialled.Range {
			if !slices.Contains([]string{resolverAddress + ":53", s.Nodes[0].HTTPAddr(), s.Nodes[0].HTTPSAddr()}, address.(string)) {
				t.Errorf("connected to %s", address)
			}
		}

		checker.Local = false
		r, err = checker.Name(s.t.Context(), name)
		s.Must(r, err)
		s.want(*r, "origin", doctor.Skipped, "no address of a node")
	})
}

func TestInstallationFaults(t *testing.T) {
	withSite(t, func(s *site) {
		s.gdn("node add edge-2")
		r := s.doctor("")
		s.want(r, "clocks", doctor.Failed, "node edge-1 is 2m0s ahead")
		s.want(r, "nodes", doctor.Failed, "edge-2 has never connected", "gdn node show edge-2")
		s.want(r, "acme", doctor.Failed, "cannot order certificates")

		s.Must(nil, s.Control.Close(s.t.Context()))
		s.wantOutline("", "control_plane:failed")
	}, withACME(), rig.WithNodes(func(c *edgehost.EdgeConfig) {
		c.Now = func() time.Time { return time.Now().Add(2 * time.Minute) }
	}))
}

func TestUnavailableDatabaseIsNamed(t *testing.T) {
	withSite(t, func(s *site) {
		s.wantHealthy(s.doctor(www))
		s.Must(nil, s.Control.Store().Close())
		// The control plane remembers a token that it has just checked, but must look up another.
		for _, s.token = range []string{s.Token, s.Token[:len(s.Token)-8] + "AAAAAAAA"} {
			for _, name := range []string{"", www} {
				r := s.wantOutline(name, "control_plane:ok database:failed")
				s.want(r, "database", doctor.Failed, "the database is not responding", "GUARDYN_DATABASE_URL")
			}
		}
	})
}

func TestHealthChecksRevealNoAddressOfAConnection(t *testing.T) {
	withSite(t, func(s *site) {
		s.pool(unusedPort, "", "health: {path: /, interval: 1s}")
		s.wait(10 * time.Second)
		for _, command := range []string{"status", "pool status example.com"} {
			if out := s.gdn(command); !strings.Contains(out, "connection refused") || strings.Contains(out, "dial tcp") {
				t.Errorf("gdn %s:\n%s", command, out)
			}
		}
	})
}

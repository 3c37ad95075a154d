package doctor_test

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/doctor"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/test/support/testcert"
)

// withoutAddresses makes the nodes report no address and serve no DNS, as in the quick start.
func withoutAddresses() []rig.Option {
	return []rig.Option{rig.WithNodes(func(c *edgehost.EdgeConfig) { c.DNSAddr, c.ServiceAddresses = edgehost.Off, nil })}
}

const pointsToOther = www + ". A " + otherAddress

func connectionFaults() []fault {
	reroute := doing(func(s *site) { s.route(nodeAddress, s.Nodes[0]) })
	repairProxy := doing(func(s *site) { s.serveOther(www, s.proxy()) })
	return []fault{{
		name: "dead address", options: withoutAddresses(), breaks: func(s *site) { s.dns.useProvider(pointsToOther) },
		step: "address", status: doctor.Warning, says: []string{otherAddress, "not known to lead to a node"}, byHand: pointToNodes,
	}, {
		name: "old server still responds", options: withoutAddresses(),
		breaks: func(s *site) {
			s.dns.useProvider(pointsToNode)
			s.otherSite(www, www)
		},
		step: "address", says: []string{otherAddress, "another server responds"}, byHand: pointToNodes,
	}, {
		name: "port 443 not forwarded", options: withoutAddresses(),
		breaks: func(s *site) {
			s.dns.useProvider(pointsToNode)
			_ = s.listeners[nodeAddress+":443"].Close()
		},
		step: "connection", says: []string{"port 443 of " + nodeAddress, "refused", "pass port 443"}, byHand: reroute,
	}, {
		name: "port 443 forwarded to port 80", breaks: func(s *site) { s.forward(nodeAddress+":443", s.Nodes[0].HTTPAddr()) },
		step: "connection", says: []string{"does not use TLS"}, byHand: reroute,
	}, {
		name: "router shows its own page",
		breaks: func(s *site) {
			s.otherSite("router.test", "router.test")
			s.forward(nodeAddress+":443", otherAddress+":443")
		},
		step: "connection", says: []string{"another server", "router.test"}, byHand: reroute,
	}, {
		name: "ports closed over IPv6", options: withoutAddresses(),
		breaks: func(s *site) {
			s.dns.useProvider(pointsToNode, www+". AAAA 2001:db8::7")
			s.Net.Host("2001:db8::7")
		},
		step: "connection", says: []string{"AAAA record 2001:db8::7", "refused"},
		byHand: doing(func(s *site) { s.route("2001:db8::7", s.Nodes[0]) }),
	}, {
		name: "proxy forwards HTTPS over HTTP", options: withoutAddresses(),
		breaks: func(s *site) {
			s.dns.useProvider(pointsToOther)
			s.serveOther(www, s.proxy())
			s.gdn("settings set example.com always_https=on") // https_only does not loop behind this proxy
			s.publish()
		},
		step: "connection", says: []string{"redirect loop", "trusted_proxies=RANGES"},
	}, {
		name: "proxy with a wrong certificate",
		breaks: func(s *site) {
			s.dns.useProvider(pointsToOther)
			s.serveOther("proxy.test", s.proxy())
		},
		step: "connection", says: []string{"its own certificate", "proxy.test"}, byHand: repairProxy,
	}, {
		name: "proxy fails one prefix",
		breaks: func(s *site) {
			s.dns.useProvider(pointsToOther)
			s.set("--path /api --origin " + s.origin)
			routes := http.NewServeMux()
			routes.Handle("/", s.proxy())
			routes.HandleFunc("/api", func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "no upstream", http.StatusBadGateway) })
			s.serveOther(www, routes)
		},
		step: "connection", says: []string{`/api returned 502 "no upstream"`}, byHand: repairProxy,
	}, {
		name: "allow list sees the proxy's address",
		breaks: func(s *site) {
			s.dns.useProvider(pointsToOther)
			s.serveOther(www, s.proxy())
			s.rules("custom", `{expression: 'ip.src == ip("`+otherAddress+`")', action: block}`)
		},
		step: "connection", status: doctor.Warning, says: []string{"returned 403", "trusted_proxies=RANGES"},
	}, {
		name: "router forwards no port",
		breaks: func(s *site) {
			s.dns.useProvider(pointsToOther)
			s.Net.Host(otherAddress)
		},
		step: "address", says: []string{"is not a node", "if " + otherAddress + " is a router or proxy", "PROXY protocol"},
		byHand: doing(func(s *site) { s.route(otherAddress, s.Nodes[0]) }),
	}, {
		name: "CNAME to a name that does not exist", breaks: func(s *site) { s.dns.useProvider(www + ". CNAME old.test.example.com.") },
		step: "address", says: []string{"CNAME to old.test.example.com", "no A or AAAA record"}, byHand: pointToNodes,
	}, {
		name:   "resolver still rejects the name",
		breaks: func(s *site) { s.dns.change(func() { s.dns.rejects = true }) },
		step:   "address", status: doctor.Warning, says: []string{"SERVFAIL unless validation is off"},
		byHand: doing(func(s *site) { s.dns.change(func() { s.dns.rejects = false }) }),
	}, {
		name: "other name without a record",
		breaks: func(s *site) {
			s.dns.useProvider(pointsToNode)
			s.gdn("site set " + www + " --redirect-from example.com")
			s.certify("example.com")
			s.publish()
		},
		step: "address", says: []string{"no A or AAAA record", "of example.com"},
		byHand: doing(func(s *site) { s.dns.add("example.com. A " + nodeAddress) }),
	}}
}

func redirectTo(target string) func(*site) {
	return func(s *site) { s.respond(http.RedirectHandler(target, http.StatusFound).ServeHTTP) }
}

// signInAt runs an authentication service that sends everyone to a page, and returns its URL.
func (s *site) signInAt(page string) string {
	return "http://" + s.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/check" {
			http.Redirect(w, r, page+"?back="+url.QueryEscape(r.Header.Get("X-Forwarded-Uri")), http.StatusFound)
		}
	})
}

// acceptEffect runs a fix that asks for consent, and leaves the command that gives it.
func acceptEffect(s *site, fix *doctor.Step) {
	_, _, refusal := s.try(strings.TrimPrefix(fix.Commands[0], "gdn "))
	fix.Commands = regexp.MustCompile(`gdn .*--accept=\S+`).FindAllString(refusal, 1)
}

func pageFaults() []fault {
	repair := doing((*site).repairOrigin)
	return []fault{{
		name: "redirect to loopback", breaks: redirectTo("http://127.0.0.1:4001/signin"),
		says: []string{"302 to http://127.0.0.1:4001/signin", "visitors cannot reach", "base URL"}, byHand: repair,
	}, {
		name: "redirect to a container's name", breaks: redirectTo("http://app/"), says: []string{"no A or AAAA record"}, byHand: repair,
	}, {
		name: "redirect to the origin's port", breaks: redirectTo("http://" + www + ":8080/"), says: []string{"refused", "base URL"}, byHand: repair,
	}, {
		name: "redirect to a wrong certificate",
		breaks: func(s *site) {
			s.otherSite("shop.test", "parked.test")
			redirectTo("https://shop.test/")(s)
		},
		says: []string{"parked.test", "give shop.test a working certificate"}, byHand: doing(func(s *site) { s.otherSite("shop.test", "shop.test") }),
	}, {
		name: "redirect to HTTP despite HSTS",
		breaks: func(s *site) {
			s.respond(func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("X-Forwarded-Proto") == "https" {
					w.Header().Set("Strict-Transport-Security", "max-age=600")
					http.Redirect(w, r, "http://"+www+"/", http.StatusFound)
				}
			})
		},
		step: "rules", says: []string{"redirect loop", "to http://" + www}, byHand: repair,
	}, {
		name: "body cut off",
		breaks: func(s *site) {
			s.respond(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Length", "200000")
				_, _ = w.Write(make([]byte, 100000))
			})
		},
		says: []string{"returned 200", "cut off", "read the log of the origin"}, byHand: repair,
	}, {
		name: "one of two origins fails",
		breaks: func(s *site) {
			failing := s.Serve(":0", func(w http.ResponseWriter, _ *http.Request) {
				http.Error(w, "no database", http.StatusInternalServerError)
			})
			s.set("--origin " + s.origin + " --origin " + failing)
		},
		says: []string{`500 "no database"`, "origin-02"}, byHand: doing(func(s *site) { s.set("--origin " + s.origin) }),
	}, {
		name: "origin rejects the host",
		breaks: func(s *site) {
			s.respond(func(w http.ResponseWriter, _ *http.Request) {
				http.Error(w, "invalid Host header", http.StatusForbidden)
			})
		},
		status: doctor.Warning, says: []string{"invalid Host header", "host_header"}, byHand: repair,
	}, {
		name: "HTTPS only, without a certificate",
		breaks: func(s *site) {
			s.gdn("tls rm example.com " + www)
			s.set("--https-only")
		},
		step: "certificate", status: doctor.Warning, says: []string{"--https-only", "no certificate"}, byHand: newCertificate,
	}, {
		name: "prefix not stripped",
		breaks: func(s *site) {
			s.set("--path /tool --origin http://" + s.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/" {
					http.NotFound(w, r)
				}
			}))
		},
		status: doctor.Warning, says: []string{"/tool returned 404", "--path /tool --strip"},
	}, {
		name: "origin of a prefix not running", breaks: func(s *site) { s.set("--path /api --origin " + unusedPort) },
		says:   []string{"/api returned 502", unusedPort + ": connection refused"},
		byHand: doing(func(s *site) { s.Serve(unusedPort, func(http.ResponseWriter, *http.Request) {}) }),
	}, {
		name:   "one of two origins lacks the site",
		breaks: func(s *site) { s.set("--origin " + s.origin + " --origin " + s.Serve(":0", http.NotFound)) },
		status: doctor.Warning, says: []string{"returned 404"}, byHand: doing(func(s *site) { s.set("--origin " + s.origin) }),
	}, {
		name: "http for a TLS origin",
		breaks: func(s *site) {
			s.serveTLS(testcert.New(testcert.Server(www), authority), tls.NoClientCert)
			s.set("--origin http://" + unusedPort)
		},
		status: doctor.Warning, says: []string{"Client sent an HTTP request to an HTTPS server", "--origin https://" + unusedPort},
	}, {
		name: "sign-in site requires a sign-in",
		breaks: func(s *site) {
			service := s.signInAt("http://auth.example.com/login")
			s.gdn("site add auth.example.com --no-tls --origin " + service + " --forward-auth " + service + "/check --sign-in http://auth.example.com/login")
			s.set("--forward-auth " + service + "/check")
		},
		step: "rules", says: []string{"forward authentication itself", "gdn site set auth.example.com --unset forward-auth"}, byHand: acceptEffect,
	}, {
		name: "sign-in page requires a sign-in", breaks: func(s *site) { s.set("--forward-auth " + s.signInAt("https://"+www+"/login") + "/check") },
		step: "rules", says: []string{"--path /login --public"}, byHand: acceptEffect,
	}}
}

func TestAdviceNamesOnlyTheAddressesThatAllVisitorsReach(t *testing.T) {
	private := netip.MustParseAddr("10.0.0.6")
	withPrivate := rig.WithNodes(func(c *edgehost.EdgeConfig) { c.ServiceAddresses = append(c.ServiceAddresses, private) })
	withSite(t, func(s *site) {
		s.dns.useProvider(pointsToOther)
		step := s.want(s.doctor(www), "address", doctor.Failed, "A "+nodeAddress)
		if strings.Contains(step.Fix, private.String()) {
			t.Errorf("the fix is: %s", step.Fix)
		}
	}, withPrivate)
}

func (s *site) wantVerdict(want doctor.Verdict) {
	s.t.Helper()
	_, out, _ := s.try("doctor --json --resolver " + resolverAddress + " " + www)
	if !strings.Contains(out, fmt.Sprintf(`"verdict": %q`, want)) {
		s.t.Errorf("want the verdict %s:\n%s", want, out)
	}
}

func TestFleetInWhichOnlyOneNodeReportsAnAddress(t *testing.T) {
	var reported []netip.Addr
	withSite(t, func(s *site) {
		reported = []netip.Addr{netip.MustParseAddr(otherAddress)}
		second := s.AddNode(client.NewNode{Name: "edge-2", Cohort: true})
		s.route(otherAddress, second)
		s.dns.useProvider(pointsToNode, pointsToOther)
		s.wait(3 * time.Second)
		s.wantOutline(www, healthy)
		s.wantVerdict(doctor.Passed)

		s.respond(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(r.RemoteAddr, "127.0.2.2:") {
				http.Error(w, "<style>p{}</style><p>Unknown\x1b client</p>", http.StatusForbidden)
			}
		})
		s.want(s.doctor(www), "origin", doctor.Warning, "through 127.0.2.2", `403 "Unknown\x1b client"`)
		s.wantVerdict(doctor.NotConfirmed)
	}, rig.WithNodes(func(c *edgehost.EdgeConfig) { c.DNSAddr, c.ServiceAddresses = edgehost.Off, reported }))
}

func TestVisitsAreLimited(t *testing.T) {
	withSite(t, func(s *site) {
		s.respond(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", fmt.Sprint(20<<20))
			_, _ = w.Write(make([]byte, 9<<20))
		})
		s.set("--stream")
		s.wantVerdict(doctor.Passed)

		var options string
		for i := range 6 {
			options += fmt.Sprintf(" --path /p%d --body-limit 1MiB", i)
		}
		s.set(options)
		s.respond(func(_ http.ResponseWriter, r *http.Request) {
			select {
			case <-r.Context().Done():
			case <-time.After(12 * time.Second):
			}
		})
		s.want(s.doctor(www), "connection", doctor.Skipped, "only 12 of 28")
		s.wantVerdict(doctor.NotConfirmed)
	})
}

func TestChecksDoNotMakeAnUnreachableSiteHealthy(t *testing.T) {
	withSite(t, func(s *site) {
		s.dns.useProvider(pointsToOther)
		s.want(s.doctor(www), "origin", doctor.OK)
		s.wait(20 * time.Second)
		if out := s.gdn("site list --health unknown"); !strings.Contains(out, www) {
			t.Errorf("the site's health is not unknown:\n%s", s.gdn("site list"))
		}
	})
}

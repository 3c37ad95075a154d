package doctor_test

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net/http"
	"net/netip"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/doctor"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/test/support/testcert"
	"github.com/guardyn-edge/guardyn/test/support/wat"
)

const unusedPort = "127.0.0.1:3999"

// set publishes options of the site.
func (s *site) set(options string) {
	s.gdn("site set " + www + " " + options)
	s.publish()
}

// pool publishes the site's pool with one origin. Each argument has further YAML fields.
func (s *site) pool(address, ofOrigin, ofPool string) {
	s.write("pool.yaml", `{origins: [{name: a, address: "`+address+`", `+ofOrigin+`}], `+ofPool+`}`)
	s.gdn("pool set example.com site-www pool.yaml")
	s.publish()
}

func (s *site) originAddress() string { return s.origin[len("http://"):] }

// serveTLS runs an HTTPS origin on unusedPort, in place of any earlier one.
func (s *site) serveTLS(pair *testcert.Pair, clients tls.ClientAuthType) {
	if s.stopTLS != nil {
		s.stopTLS()
	}
	l, err := s.Local.Listen(unusedPort)
	s.Must(l, err)
	certificate, err := tls.X509KeyPair(pair.CertPEM, pair.KeyPEM)
	s.Must(certificate, err)
	server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), ErrorLog: log.New(io.Discard, "", 0)}
	go func() {
		_ = server.Serve(tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{certificate}, ClientAuth: clients}))
	}()
	s.stopTLS = func() { _, _ = server.Close(), l.Close() }
	s.t.Cleanup(s.stopTLS)
}

func useTLSOrigin(template func() *x509.Certificate, issuer func() *testcert.Pair, clients tls.ClientAuthType) func(*site) {
	return func(s *site) {
		pair := testcert.New(template(), issuer())
		s.write("origin.pem", string(pair.CertPEM))
		s.serveTLS(pair, clients)
		s.set("--origin https://" + unusedPort)
	}
}

// function publishes a function that handles every request.
func (s *site) function(module []byte, err error) {
	s.Must(module, err)
	s.write("page.wasm", string(module))
	s.gdn("function add example.com page page.wasm")
	s.rules("function", `{expression: "true", action: function, parameters: {function: page}}`)
}

func doing(f func(*site)) func(*site, *doctor.Step) { return func(s *site, _ *doctor.Step) { f(s) } }

func originFaults() []fault {
	correctOrigin := doing(func(s *site) { s.set("--origin " + s.origin) })
	repair := doing((*site).repairOrigin)
	forWWW := func() *x509.Certificate { return testcert.Server(www) }
	trusted, none := func() *testcert.Pair { return authority }, func() *testcert.Pair { return nil }
	return []fault{{
		name: "origin not running", breaks: func(s *site) { s.set("--origin " + unusedPort) },
		code: problem.ConnectionRefused, says: []string{unusedPort + ": connection refused", "start the server"},
		byHand: doing(func(s *site) { s.Serve(unusedPort, func(http.ResponseWriter, *http.Request) {}) }),
	}, {
		name: "origin behind a firewall", breaks: func(s *site) { s.set("--origin 198.51.100.9:80") },
		code: problem.Unreachable, says: []string{"timed out", "correct the address"}, byHand: correctOrigin,
	}, {
		name: "origin that the node may not contact",
		options: []rig.Option{rig.WithNodes(func(c *edgehost.EdgeConfig) {
			c.AllowedOrigins = []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}
		})},
		breaks: func(s *site) { s.set("--origin 127.0.0.9:80") },
		code:   problem.NotAllowed, says: []string{"loopback", "GUARDYN_ALLOWED_ORIGINS"}, byHand: correctOrigin,
	}, {
		name: "https for a plain origin", breaks: func(s *site) { s.set("--origin https://" + s.originAddress()) },
		code: problem.NotTLS, says: []string{"use http://"}, byHand: correctOrigin,
	}, {
		name: "self-signed origin", breaks: useTLSOrigin(forWWW, none, tls.NoClientCert),
		code: problem.Untrusted, says: []string{"unknown authority", "--origin-ca"},
		byHand: doing(func(s *site) { s.set("--origin-ca origin.pem") }),
	}, {
		name:   "origin certificate for another name",
		breaks: useTLSOrigin(func() *x509.Certificate { return testcert.Server("app.example.net") }, trusted, tls.NoClientCert),
		code:   problem.WrongName, says: []string{"app.example.net", "sni"},
		byHand: doing(func(s *site) { s.pool(unusedPort, "scheme: https, sni: app.example.net", "") }),
	}, {
		name: "expired origin certificate",
		breaks: useTLSOrigin(func() *x509.Certificate {
			template := forWWW()
			template.NotAfter = time.Now().Add(-time.Second)
			return template
		}, trusted, tls.NoClientCert),
		code: problem.PeerExpired, says: []string{"expired", "renew"},
		byHand: doing(func(s *site) { s.serveTLS(testcert.New(forWWW(), authority), tls.NoClientCert) }),
	}, {
		name: "origin wants a client certificate", breaks: useTLSOrigin(forWWW, trusted, tls.RequireAnyClientCert),
		code: problem.HandshakeFailed, says: []string{"certificate required", "gdn pool tls"},
		byHand: doing(func(s *site) {
			template := forWWW()
			template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
			s.issue(template)
			s.gdn("pool tls example.com site-www --cert fullchain.pem --key privkey.pem")
			s.publish()
		}),
	}, {
		name: "slow origin",
		breaks: func(s *site) {
			s.respond(func(http.ResponseWriter, *http.Request) { s.wait(3 * time.Second) })
			s.pool(s.originAddress(), "", "timeouts: {response_header: 2s}")
		},
		code: problem.TimedOut, says: []string{"504", "--origin-timeout"},
		byHand: doing(func(s *site) { s.pool(s.originAddress(), "", "timeouts: {response_header: 10s}") }),
	}, {
		name:   "origin crashes",
		breaks: func(s *site) { s.respond(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }) },
		code:   problem.NoResponse, says: []string{"without a usable response", "log"}, byHand: repair,
	}, {
		name: "origin is no HTTP server",
		breaks: func(s *site) {
			s.respond(func(w http.ResponseWriter, _ *http.Request) {
				conn, _, _ := http.NewResponseController(w).Hijack()
				_, _ = io.WriteString(conn, "SSH-2.0-OpenSSH\r\n\r\n")
				_ = conn.Close()
			})
		},
		code: problem.InvalidResponse, says: []string{"serves HTTP"}, byHand: repair,
	}, {
		name: "origin returns errors",
		breaks: func(s *site) {
			s.respond(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) })
			for range 5 {
				_, _, _ = s.Nodes[0].Request("http://" + www + "/")
			}
		},
		code: problem.ServerError, says: []string{"such as 500", "log"}, byHand: repair,
	}}
}

func backendFaults() []fault {
	page := doing(func(s *site) { s.function(wat.Answer("Content-Type: text/plain\n\nhello", 0)) })
	resolver := []rig.Option{rig.WithNodes(func(c *edgehost.EdgeConfig) {
		c.AliasResolvers = []netip.AddrPort{netip.MustParseAddrPort(resolverAddress + ":53")}
	})}
	alias := func(s *site, target string) {
		s.gdn("record set example.com shop ALIAS " + target)
		s.publish()
	}
	return []fault{{
		name: "authentication service not running", breaks: func(s *site) { s.set("--forward-auth http://" + unusedPort + "/check") },
		code: problem.ConnectionRefused, says: []string{"authentication service", "start the server"},
		byHand:  doing(func(s *site) { s.Serve(unusedPort, func(http.ResponseWriter, *http.Request) {}) }),
		remains: "auth", // the service admits everyone, so that the origin is reached
	}, {
		name:   "wrong path of the authentication service",
		breaks: func(s *site) { s.set("--forward-auth http://" + s.Serve(":0", http.NotFound) + "/typo") },
		status: doctor.Warning, says: []string{"404", "path of the authentication service"},
		byHand:  doing(func(s *site) { s.set("--forward-auth " + s.origin + "/check") }),
		remains: "auth",
	}, {
		name: "origin certificate without names",
		breaks: useTLSOrigin(func() *x509.Certificate {
			template := testcert.Server(www)
			template.DNSNames = nil
			return template
		}, func() *testcert.Pair { return nil }, tls.NoClientCert),
		code: problem.WrongName, says: []string{"--origin-ca"}, byHand: doing(func(s *site) { s.set("--origin-ca origin.pem") }),
	}, {
		name: "function exits with an error", breaks: func(s *site) { s.function(wat.Answer("", 3)) },
		code: problem.FunctionFailed, says: []string{"function page", "gdn function test"}, byHand: page,
	}, {
		name:   "function overflows its stack",
		breaks: func(s *site) { s.function(wat.WAGI(`(memory 1) (func $f (export "_start") call $f)`)) },
		code:   problem.FunctionLimit, says: []string{"function page", "limits"}, byHand: page,
	}, {
		name: "health check of a missing path", step: "problems",
		breaks: func(s *site) {
			s.respond(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/" {
					w.WriteHeader(http.StatusNotFound)
				}
			})
			s.pool(s.originAddress(), "", "health: {path: /typo, interval: 1s}")
		},
		code: problem.Unhealthy, says: []string{"404", "path"},
		byHand: doing(func(s *site) { s.pool(s.originAddress(), "", "health: {path: /, interval: 1s}") }),
	}, {
		name: "alias with a typo", options: resolver, target: "example.com", step: "problems",
		breaks: func(s *site) { s.dns.add("lb.provider.test. A 198.51.100.7"); alias(s, "1b.provider.test") },
		code:   problem.AliasUnresolved, says: []string{"alias shop.example.com", "1b.provider.test", "no A or AAAA record"},
		byHand: doing(func(s *site) { alias(s, "lb.provider.test") }),
	}, {
		name: "target of an alias deleted", options: resolver, target: "example.com", step: "problems",
		breaks: func(s *site) {
			s.dns.add("lb.provider.test. 1 A 198.51.100.7")
			alias(s, "lb.provider.test")
			s.dns.remove("lb.provider.test.", dns.TypeA)
			s.wait(20 * time.Second)
		},
		code: problem.AliasStale, says: []string{"outdated", "lb.provider.test"},
		byHand: doing(func(s *site) { s.dns.add("lb.provider.test. A 198.51.100.8"); s.wait(30 * time.Second) }),
	}}
}

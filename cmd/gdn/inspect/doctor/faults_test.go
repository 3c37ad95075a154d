package doctor_test

import (
	"cmp"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/doctor"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/test/support/testcert"
)

// fault is one way to break a working site.
type fault struct {
	name    string
	options []rig.Option
	breaks  func(*site)
	// target is the argument of gdn doctor. The default is www.example.com.
	target string
	// step must be the first with the status, which defaults to failed. Its text must contain says.
	step   string
	status doctor.Status
	says   []string
	// code is the runtime problem that gdn status must show. The step then defaults to origin.
	code problem.Code
	// byHand does what the fix says to do outside gdn. The fix's commands run afterwards.
	byHand func(*site, *doctor.Step)
	// remains names a step that may still have a warning after the fix.
	remains string
}

const (
	pointsToNode = www + ". A " + nodeAddress
	ds           = "example.com. DS 2371 13 2 1F987CC6583E92DF0890718C42A5C8F1A7F3D9E4B6C0D1E2F3A4B5C6D7E8F901"
	dnskey       = "example.com. DNSKEY 257 3 13 mdsswUyr3DPW132mOi8V9xESWE8jTo0dxCjjnopKl+GqJxpVXckHAeF+KkxLbxILfDLUT0rAK9iUzy1L53eKGQ=="
	blockAll     = `{expression: "true", action: block}`
)

func delegateToNodes(s *site, _ *doctor.Step) { s.dns.delegate("ns1.example.com.") }
func removeDS(s *site, _ *doctor.Step)        { s.dns.remove("example.com.", dns.TypeDS) }
func newCertificate(s *site, _ *doctor.Step)  { s.issue(testcert.Server(www)) }

func keepProviderNS(s *site) {
	s.gdn("record set example.com @ NS ns1.provider.test.")
	s.publish()
}

func pointToNodes(s *site, _ *doctor.Step) {
	for _, rrtype := range []uint16{dns.TypeA, dns.TypeAAAA, dns.TypeCNAME} {
		s.dns.remove(www+".", rrtype)
	}
	s.dns.add(pointsToNode)
}

// manage makes the certificate a managed one. The uploaded one is served until the CA issues another.
func manage(s *site) {
	s.gdn("tls add example.com " + www + " --managed")
	s.publish()
}

func publicationFaults() []fault {
	return []fault{{
		name: "unknown zone", breaks: func(*site) {}, target: "www.example.org",
		step: "published", says: []string{"in no zone", "gdn site add www.example.org"},
		byHand: func(s *site, _ *doctor.Step) {
			s.dns.add("example.org. NS ns1.provider.test.", "www.example.org. A "+nodeAddress)
		},
		remains: "certificate", // ACME is not enabled
	}, {
		name: "unknown host", breaks: func(*site) {}, target: "app.example.com",
		step: "site", says: []string{"no record or site"}, remains: "certificate",
	}, {
		name: "site not published", target: "app.example.com",
		breaks: func(s *site) { s.gdn("site add app.example.com --no-tls --origin " + s.origin) },
		step:   "site", says: []string{"saved, but not published"},
	}, {
		name:   "edits not published",
		breaks: func(s *site) { s.gdn("record add example.com mail A 192.0.2.25") },
		step:   "published", status: doctor.Warning, says: []string{"not published"},
	}, {
		name: "zone held",
		breaks: func(s *site) {
			s.write("new.yaml", `rules: [{expression: "true", action: route, parameters: {pool: typo}}]`)
			s.gdn("rules set example.com origin new.yaml")
		},
		step: "published", says: []string{"held", "typo", "correct the saved edit"},
		byHand: func(s *site, _ *doctor.Step) { s.gdn("discard example.com") },
	}, {
		name: "name points to the nodes without a site", target: "app.example.com",
		breaks: func(s *site) { s.gdn("record add example.com app A " + nodeAddress); s.publish() },
		step:   "address", status: doctor.Warning, says: []string{"no site"}, remains: "certificate",
	}}
}

func dnsFaults() []fault {
	return []fault{{
		name: "not delegated", breaks: func(s *site) { s.dns.delegate() },
		step: "delegation", says: []string{"NXDOMAIN", "exactly ns1.example.com"}, byHand: delegateToNodes,
	}, {
		name:   "lame delegation",
		breaks: func(s *site) { s.dns.change(func() { s.dns.rcodes["example.com."] = dns.RcodeServerFailure }) },
		step:   "delegation", says: []string{"do not answer", "already names ns1.example.com", "port 53"},
		byHand: func(s *site, _ *doctor.Step) { s.dns.change(func() { clear(s.dns.rcodes) }) },
	}, {
		name:   "old name server left at the registrar",
		breaks: func(s *site) { s.dns.add("example.com. NS ns1.provider.test.", pointsToNode) },
		step:   "delegation", status: doctor.Warning, says: []string{"another copy of the zone is served by ns1.provider.test"}, byHand: delegateToNodes,
	}, {
		name: "imported zone still at its provider", target: "example.com",
		breaks: func(s *site) {
			s.gdn("site rm " + www)
			keepProviderNS(s)
			s.dns.useProvider()
		},
		step: "delegation", status: doctor.Warning, says: []string{"not delegated", "set ns1.example.com"}, byHand: delegateToNodes,
	}, {
		name: "NS records of the old provider", breaks: keepProviderNS,
		step: "delegation", status: doctor.Warning, says: []string{"also send resolvers to ns1.provider.test"},
	}, {
		name: "no NS records",
		breaks: func(s *site) {
			s.gdn("record rm example.com @ NS")
			s.gdn("record rm example.com ns1 A")
			s.publish()
		},
		step: "delegation", status: doctor.Warning, says: []string{"no NS records"},
	}, {
		name: "DNS-only zone at another provider", target: "example.com",
		breaks: func(s *site) { s.gdn("site rm " + www); s.publish(); s.dns.useProvider() },
		step:   "delegation", says: []string{"ns1.provider.test", "not used"}, byHand: delegateToNodes,
	}, {
		name: "name points to the old server", breaks: func(s *site) { s.dns.useProvider(www + ". A 198.51.100.7") },
		step: "address", says: []string{"198.51.100.7", "with: A " + nodeAddress}, byHand: pointToNodes,
	}, {
		name: "CNAME to the old host", breaks: func(s *site) { s.dns.useProvider(www+". CNAME old.test.", "old.test. A 198.51.100.7") },
		step: "address", says: []string{"198.51.100.7"}, byHand: pointToNodes,
	}, {
		name: "name missing at the provider", breaks: func(s *site) { s.dns.useProvider() },
		step: "address", says: []string{"no A or AAAA record", "with: A " + nodeAddress}, byHand: pointToNodes,
	}, {
		name:   "record not proxied",
		breaks: func(s *site) { s.gdn("record set example.com www A 198.51.100.7 --proxied=false"); s.publish() },
		step:   "address", says: []string{"198.51.100.7", "proxied record"},
	}, {
		name: "stale AAAA record", breaks: func(s *site) { s.dns.useProvider(pointsToNode, www+". AAAA 2001:db8::7") },
		step: "ipv6", says: []string{"2001:db8::7"}, byHand: pointToNodes,
	}, {
		name: "DS record left at the registrar", breaks: func(s *site) { s.dns.add(ds) },
		step: "dnssec", says: []string{"not signed", "SERVFAIL", "delete the DS records"}, byHand: removeDS,
	}, {
		name: "invalid signatures at the provider",
		breaks: func(s *site) {
			s.dns.useProvider(pointsToNode, ds, dnskey)
			s.dns.change(func() { s.dns.bogus = true })
		},
		step: "dnssec", says: []string{"fail validation"}, byHand: removeDS,
	}}
}

func certificateFaults() []fault {
	acme := []rig.Option{withACME()}
	addCAA := func(s *site, fix *doctor.Step) {
		_, record, _ := strings.Cut(fix.Fix, "add the record: ")
		s.dns.add(record)
	}
	return []fault{{
		name: "CAA record in the zone", options: acme,
		breaks: func(s *site) { s.gdn(`record add example.com @ CAA '0 issue "other-ca.test"'`); manage(s) },
		step:   "caa", says: []string{"other-ca.test", "letsencrypt.org"}, remains: "certificate",
	}, {
		name: "CAA record of a parent", options: acme,
		breaks: func(s *site) { s.dns.add(`com. CAA 0 issue ";"`); manage(s) },
		step:   "caa", says: []string{"CAA records of com"}, byHand: addCAA, remains: "certificate",
	}, {
		name: "CAA record for another challenge", options: acme,
		breaks: func(s *site) {
			s.dns.useProvider(pointsToNode, `example.com. CAA 0 issue "letsencrypt.org; validationmethods=dns-01"`)
			manage(s)
		},
		step: "caa", says: []string{"with http-01"}, byHand: addCAA, remains: "certificate",
	}, {
		name: "expired certificate",
		breaks: func(s *site) {
			template := testcert.Server(www)
			template.NotAfter = time.Now().Add(10 * time.Second)
			s.upload(template)
			s.publish()
			s.wait(12 * time.Second)
		},
		step: "certificate", code: problem.Expired, says: []string{"expired on 2000-01-01"}, byHand: newCertificate,
	}, {
		name: "untrusted certificate",
		breaks: func(s *site) {
			key := testcert.SelfSigned(www)
			s.write("fullchain.pem", string(key.CertPEM))
			s.write("privkey.pem", string(key.KeyPEM))
			s.gdn("tls add example.com " + www + " --cert fullchain.pem --key privkey.pem")
			s.publish()
		},
		step: "certificate", status: doctor.Warning, says: []string{"not trusted"}, byHand: newCertificate,
	}, {
		name: "HSTS without a certificate",
		breaks: func(s *site) {
			s.gdn("tls rm example.com " + www)
			s.gdn("settings set example.com hsts=24h hsts_include_subdomains=true")
			s.publish()
		},
		step: "certificate", says: []string{"requires HTTPS"}, byHand: newCertificate,
	}}
}

func ruleFaults() []fault {
	return []fault{{
		name: "rule blocks everyone", breaks: func(s *site) { s.rules("custom", blockAll) },
		step: "rules", says: []string{"rule 1 of custom blocks every plain visitor with status 403"},
	}, {
		name:   "second rule blocks everyone",
		breaks: func(s *site) { s.rules("custom", `{expression: "true", action: log}`, blockAll) },
		step:   "rules", says: []string{"rule 2 of custom", "> rules.yaml"},
		byHand: func(s *site, fix *doctor.Step) {
			s.gdn(strings.TrimPrefix(fix.Commands[0], "gdn "))
			s.write("rules.yaml", `rules: [{expression: "true", action: log}]`)
			fix.Commands = fix.Commands[2:]
			// Removing a block needs consent.
			_, _, refusal := s.try(strings.TrimPrefix(fix.Commands[0], "gdn "))
			fix.Commands[0] += regexp.MustCompile(` --accept=\w+`).FindString(refusal)
		},
	}, {
		name: "rule redirects everyone",
		breaks: func(s *site) {
			s.otherSite("other.test", "other.test")
			s.rules("redirect", `{expression: "true", action: redirect, parameters: {location: "https://other.test/", status: 302}}`)
		},
		step: "rules", status: doctor.Warning, says: []string{"redirects every visitor to https://other.test/"},
	}, {
		name: "rule redirects in a loop",
		breaks: func(s *site) {
			s.rules("redirect", `{expression: "true", action: redirect, parameters: {location: "https://www.example.com/start", status: 302}}`)
		},
		step: "rules", says: []string{"rule 1 of redirect causes a redirect loop: https://www.example.com/start → https://www.example.com/start"},
	}, {
		name: "origin redirects to HTTPS",
		breaks: func(s *site) {
			s.respond(func(w http.ResponseWriter, r *http.Request) {
				http.Redirect(w, r, "https://"+www+"/", http.StatusMovedPermanently)
			})
		},
		step: "rules", says: []string{"the origin redirects", "X-Forwarded-Proto"},
		byHand: func(s *site, _ *doctor.Step) {
			s.respond(func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("X-Forwarded-Proto") != "https" {
					http.Redirect(w, r, "https://"+www+"/", http.StatusMovedPermanently)
				}
			})
		},
	}}
}

func TestEachFaultIsNamedWithAFixThatWorks(t *testing.T) {
	for _, f := range slices.Concat(publicationFaults(), dnsFaults(), certificateFaults(), ruleFaults(), originFaults(), backendFaults(), connectionFaults(), pageFaults()) {
		t.Run(f.name, func(t *testing.T) { withSite(t, f.check, f.options...) })
	}
}

func (f fault) check(s *site) {
	f.step = cmp.Or(f.step, "origin")
	f.breaks(s)
	target, status := cmp.Or(f.target, www), cmp.Or(f.status, doctor.Failed)
	report := s.doctor(target)
	fix := s.want(report, f.step, status, f.says...)
	first := report.Steps[slices.IndexFunc(report.Steps, func(step doctor.Step) bool { return step.Status == doctor.Failed || step.Status == status })]
	if first.Name != f.step || fix.Fix == "" {
		s.t.Fatalf("the first fix is not that of %s:\n%s", f.step, format(report))
	}
	if report.Verdict() == doctor.Passed {
		s.t.Fatalf("the run passed:\n%s", format(report))
	}
	if status := s.gdn("status") + s.gdn("status --json"); f.code != "" && (!strings.Contains(status, `"`+string(f.code)+`"`) || !strings.Contains(status, "health: failing")) {
		s.t.Fatalf("gdn status lacks the problem %s:\n%s", f.code, status)
	}
	if f.byHand != nil {
		f.byHand(s, &fix)
	}
	s.paste(fix)
	s.wait(5 * time.Second)

	report = s.doctor(target)
	s.want(report, f.step, doctor.OK)
	report.Steps = slices.DeleteFunc(report.Steps, func(step doctor.Step) bool { return step.Name == f.remains && step.Status == doctor.Warning })
	s.wantHealthy(report)
	if s.wait(2 * time.Second); f.code != "" && !strings.Contains(s.gdn("status"), "Everything you have saved is live.") {
		s.t.Errorf("gdn status after the fix:\n%s", s.gdn("status"))
	}
}

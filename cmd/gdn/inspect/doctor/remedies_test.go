package doctor_test

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/netip"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/test/support/testcert"
)

// commonProblem causes a problem, and returns pairs of a placeholder in its fix and the right value.
type commonProblem func(s *site) (values []string)

func withOrigin(url string) commonProblem {
	return func(s *site) []string {
		s.set("--origin " + strings.Replace(url, "ADDRESS", s.originAddress(), 1))
		return []string{"URL", s.origin}
	}
}

func commonProblems(files string) map[problem.Code]commonProblem {
	return map[problem.Code]commonProblem{
		problem.ConnectionRefused: withOrigin(unusedPort),
		problem.Unreachable:       withOrigin("198.51.100.9:80"),
		problem.NotTLS:            withOrigin("https://ADDRESS"),
		problem.Untrusted: func(s *site) []string {
			useTLSOrigin(func() *x509.Certificate { return testcert.Server(www) }, func() *testcert.Pair { return nil }, tls.NoClientCert)(s)
			return []string{"FILE", "origin.pem"}
		},
		problem.TimedOut: func(s *site) []string {
			s.respond(func(_ http.ResponseWriter, r *http.Request) {
				select {
				case <-time.After(2 * time.Second):
				case <-r.Context().Done(): // a handler must not outlive the test
				}
			})
			s.set("--origin-timeout 1s")
			return []string{"DURATION", "10s"}
		},
		problem.DirectoryUnusable: func(s *site) []string {
			s.Must(nil, os.WriteFile(files+"/index.html", []byte("hello"), 0o600))
			s.set("--files " + files + "/typo")
			return []string{"DIRECTORY", files}
		},
		problem.AliasUnresolved: func(s *site) []string {
			s.gdn("record set example.com shop ALIAS typo.example.com")
			s.publish()
			return []string{"TARGET", "ns1.example.com"}
		},
		problem.Expired: func(s *site) []string {
			template := testcert.Server(www)
			template.NotAfter = time.Now().Add(20 * time.Second)
			s.upload(template)
			s.publish()
			s.wait(20 * time.Second)
			s.issue(testcert.Server(www))
			return []string{"--cert FILE", "--cert fullchain.pem", "--key FILE", "--key privkey.pem"}
		},
		problem.FailingAfterChange: func(s *site) []string {
			s.visit(10)
			s.wait(time.Second)
			s.set("--origin " + s.Serve(":0", http.NotFound))
			s.visit(10)
			return nil
		},
		problem.ChangeRolledBack: func(s *site) []string {
			s.set("--body-limit 1MiB")
			s.gdn("rollback --accept-disruption --wait")
			return nil
		},
	}
}

// visit requests the first page.
func (s *site) visit(times int) {
	for range times {
		_, _, _ = s.Nodes[0].Request("http://" + www + "/")
	}
}

var (
	printedCommand = regexp.MustCompile(`(?m)^    gdn (.*)$`)
	needsAttention = regexp.MustCompile(`(?m)^(!|warning:) `)
)

func TestPrintedFixEndsEachCommonProblem(t *testing.T) {
	files := t.TempDir()
	nodes := rig.WithNodes(func(c *edgehost.EdgeConfig) {
		c.AllowedFiles, c.AliasResolvers = []string{files}, []netip.AddrPort{netip.MustParseAddrPort(resolverAddress + ":53")}
	})
	for code, cause := range commonProblems(files) {
		t.Run(string(code), func(t *testing.T) {
			withSite(t, func(s *site) {
				fill := strings.NewReplacer(cause(s)...)
				s.visit(1)
				s.wait(15 * time.Second)
				status := s.gdn("status")
				found := needsAttention.FindAllStringIndex(status, -1)
				if len(found) != 1 || found[0][0] != 0 || !strings.Contains(s.gdn("status --json"), `"`+string(code)+`"`) {
					s.t.Fatalf("want a status that begins with %s, and has no other problem:\n%s", code, status)
				}
				if regexp.MustCompile(`site-www|origin-01|192\.0\.2\.1\b|\[` + string(code)).MatchString(status) {
					s.t.Errorf("the status has a generated name, a placeholder or a code:\n%s", status)
				}
				for _, command := range printedCommand.FindAllStringSubmatch(status, -1) {
					s.gdn(fill.Replace(command[1]))
				}
				s.wait(10 * time.Second)
				s.visit(1)
				s.wait(10 * time.Second)
				if after := s.gdn("status"); needsAttention.MatchString(after) || !strings.Contains(after, "Everything you have saved is live.") {
					s.t.Errorf("before the fix:\n%s\nafter it:\n%s", status, after)
				}
			}, nodes)
		})
	}
}

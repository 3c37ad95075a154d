//go:build integration && realdrills

package realdrills

import (
	"fmt"

	"golang.org/x/crypto/bcrypt"

	"github.com/guardyn-edge/guardyn/test/support/testcert"
)

var (
	rootCA         = testcert.New(testcert.Authority("Drill root"), nil)
	intermediateCA = testcert.New(testcert.Authority("Drill intermediate"), rootCA)
)

// An edit changes the saved configuration of a server.
type edit func(*server)

func inOrder(edits ...edit) edit {
	return func(s *server) {
		for _, e := range edits {
			e(s)
		}
	}
}

func command(args ...string) edit {
	return func(s *server) { s.gdn(args...) }
}

func siteOptions(flags ...string) edit {
	return command(append([]string{"site", "set", siteHost}, flags...)...)
}

// moveTo replaces the site's origins.
func moveTo(origins ...*origin) edit {
	return func(s *server) {
		var flags []string
		for _, o := range origins {
			flags = append(flags, "--origin", s.origins.url(o))
		}
		siteOptions(flags...)(s)
	}
}

func addCertificate(host string) edit {
	return func(s *server) {
		pair := testcert.SelfSigned(host)
		s.roots.AddCert(pair.Leaf)
		cert, key := pair.Write(s.home, host)
		s.gdn("tls", "add", zoneName, host, "--cert", cert, "--key", key)
	}
}

// addIssuedCertificate uploads a certificate from an intermediate CA, whose root the visitors trust.
func addIssuedCertificate(withChain bool) edit {
	return func(s *server) {
		pair := testcert.New(testcert.Server(siteHost), intermediateCA)
		if withChain {
			pair.CertPEM = append(pair.CertPEM, intermediateCA.CertPEM...)
		}
		cert, key := pair.Write(s.home, siteHost)
		s.gdn("tls", "add", zoneName, siteHost, "--cert", cert, "--key", key)
	}
}

// requirePassword protects the whole site with one account.
func requirePassword(user, password string) edit {
	return func(s *server) {
		hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
		must(s.t, err)
		s.gdn("site", "set", siteHost, "--htpasswd", s.file("htpasswd", user+":"+string(hash)+"\n"))
	}
}

func cachePolicy(yaml string) edit {
	return func(s *server) { s.gdn("cache", "set", zoneName, s.file("cache.yaml", yaml)) }
}

// rule replaces the rules of a phase with one rule. parameters is the inside of a YAML flow mapping.
func rule(phase, expression, action, parameters string) edit {
	yaml := fmt.Sprintf("rules: [{expression: %q, action: %s, parameters: {%s}}]", expression, action, parameters)
	return func(s *server) { s.gdn("rules", "set", zoneName, phase, s.file("rules.yaml", yaml)) }
}

func setHeader(name, value string) edit {
	return rule("transform_response", "true", "set_header", fmt.Sprintf("name: %s, value: %q", name, value))
}

func blockAgents(pattern string) edit {
	return block(fmt.Sprintf(`http.headers["user-agent"].matches(%q)`, pattern))
}

func block(expression string) edit { return rule("custom", expression, "block", "status: 403") }

func rateLimit(expression string, perMinute int) edit {
	return rule("ratelimit", expression, "rate_limit", fmt.Sprintf("limit: %d, period: 1m", perMinute))
}

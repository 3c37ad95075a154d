package console_test

import (
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
)

func TestChecksAreListedAndDeclared(t *testing.T) {
	withSite(t, func(t *testing.T, s *site) {
		must(s.API.AddSite(t.Context(), client.NewSite{Host: "api.example.com", Origins: []string{s.Origin("api")}, NoTLS: true}))
		s.Publish()
		listed := s.get(example + "/checks?host=api.example.com").want(200).submit("run").reads(`http://api.example.com/.* Passed Front page Declare`)
		listed.submit("declare", "check", "nonsense").want(200, `role="alert"`)
		for range 2 {
			listed.submit("declare").follow().submit("run").want(200, "Not published", "<small>api</small>", "!api-2", "!>Declare<")
		}
		s.Publish()
		listed.submit("run").want(200, "!Not published").reads(`Passed Declared api`)
	})
}

func TestViewerCannotDeclareACheck(t *testing.T) {
	p := newPlane(t)
	p.addZone("example.com", "")
	shown := p.signIn("viewer").get(example + "/checks").want(200)
	shown.submit("run", "do", "declare", "check", "example.com MX").want(200, `role="alert" tabindex`)
	shown.submit("run").want(200, "the zone is not published", "!example.com MX")
}

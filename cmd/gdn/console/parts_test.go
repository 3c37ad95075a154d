package console_test

import (
	"regexp"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
)

func TestUndoOffersTheRestOfAChange(t *testing.T) {
	withSite(t, func(t *testing.T, s *site) {
		set := func(text string, names ...string) string {
			var in client.ChangeSet
			for _, name := range names {
				in.Operations = append(in.Operations, client.Operation{Op: "set", Name: name, Type: "TXT", Contents: []string{text}})
			}
			return must(s.API.ChangeZone(t.Context(), "example.com", in)).Change.ID
		}
		set("first", "a", "b")
		id := set("mistake", "a", "b")
		set("replaced", "b")
		refused := s.get("/changes/"+id+"/undo").want(200, "undone except for record b.example.com TXT").submit("undo").want(200, "Nothing was published")
		accept := regexp.MustCompile(`name="accept" value="([^"]+)"`).FindStringSubmatch(refused.body)[1]
		s.outcome(refused.submit("undo", "accept", accept)).want(200)
		s.get(example+"/dns").want(200, "first", "replaced", "!mistake")
	})
}

func TestRefusedEditLinksToItsOwnDiscard(t *testing.T) {
	withSite(t, func(t *testing.T, s *site) {
		s.Edit("www A 192.0.2.1 ; proxied", "a TXT unrelated")
		s.block("true")
		s.get("/review").replayed()
		const discard = example + "/history/restore?only=ruleset+custom"
		s.get(example+"/dns").want(200, discard)
		s.get(discard).want(200, "!unrelated").submit("restore").want(303)
		s.get(example+"/pending").want(200, "unrelated", "!ruleset custom")
	})
}

func TestNewCertificateReplacesAnotherOnRequest(t *testing.T) {
	p := newPlane(t)
	must(p.client.AddSite(t.Context(), client.NewSite{Host: "www.example.com", Origins: []string{"192.0.2.1"}}))
	refused := p.signIn("editor").get(example+"/tls/host").submit("object", "name", "www", "challenge", "dns-01").want(200, "to replace it")
	refused.submit("object", "replace", "on").want(303)
	if host, _, err := p.client.TLSHost(t.Context(), "example.com", "www"); err != nil || host.Challenge != "dns-01" {
		t.Errorf("the host is %+v, %v", host, err)
	}
}

func TestReviewOfANewZoneFoldsOnlyThePartsOfSites(t *testing.T) {
	const fold = "All records, settings and limits"
	p := newPlane(t)
	operator := p.signIn("operator")
	must(p.client.AddSite(t.Context(), client.NewSite{Host: "www.example.com", Origins: []string{"192.0.2.1"}}))
	operator.get("/review").want(200, fold)
	must(p.client.AddRecord(t.Context(), "example.com", client.RecordEdit{Name: "www", Type: "TXT", Content: "text"}))
	operator.get("/review").want(200, "!"+fold)
}

package evidence

import (
	"strings"
	"testing"
)

func TestEffectIDSeparatesItsParts(t *testing.T) {
	id := EffectID("a", "bc")
	if _, err := ParseAcceptance(id); err != nil || id == EffectID("ab", "c") {
		t.Errorf("ID %q is invalid or ambiguous: %v", id, err)
	}
}

func TestMalformedAcceptancesAreRejected(t *testing.T) {
	for _, text := range []string{"", "3f9a2c1", "3f9a2c1g", "3f9a2c1b:", "3f9a2c1b:0%", "3f9a2c1b:5", "3f9a2c1b:5s", "3f9a2c1b:-5%"} {
		if _, err := ParseAcceptance(text); err == nil || !strings.Contains(err.Error(), "gdn plan --impact") {
			t.Errorf("%q: got %v", text, err)
		}
	}
}

func TestAcceptanceCoversOneEffectUpToASize(t *testing.T) {
	const id = "3f9a2c1b"
	for _, c := range []struct {
		text   string
		effect ImpactEffect
		want   bool
	}{
		{id, ImpactEffect{ID: id, Share: 1}, true},
		{" 3F9A2C1B ", ImpactEffect{ID: id}, true},
		{id, ImpactEffect{ID: "00000000"}, false},
		{id + ":5%", ImpactEffect{ID: id, Share: 0.2, Clients: 50}, true},
		{id + ":5%", ImpactEffect{ID: id, Share: 0.21, Clients: 50}, false},
		{id + ":5%", ImpactEffect{ID: id, Share: 0.9, Clients: FewClients}, true},
		{id + ":5%", ImpactEffect{ID: id, Share: 0.9}, false},
		{id + ":100ms", ImpactEffect{ID: id, LatencyMS: 400}, true},
		{id + ":100ms", ImpactEffect{ID: id, LatencyMS: 401}, false},
	} {
		if got := Accepts([]string{"malformed", c.text}, &c.effect); got != c.want {
			t.Errorf("%q for %+v: got %t", c.text, c.effect, got)
		}
		if own := AcceptanceOf(&c.effect); !Accepts([]string{own}, &c.effect) {
			t.Errorf("%q does not accept its own effect %+v", own, c.effect)
		}
	}
}

func TestHarmIncludesTheExample(t *testing.T) {
	i := Impact{Effects: []ImpactEffect{{Name: "www", Before: "200", After: "blocked", Harmful: true, Example: "GET /cart"}}}
	if got, want := i.Harm(), "www: 200 → blocked (such as GET /cart)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

package archtest

import (
	"regexp"
	"strings"
	"testing"
)

// declaresEffect matches code that makes an effect, or changes whether one needs consent. A list of
// existing effects does not match.
var declaresEffect = regexp.MustCompile(`(^|[^\]\w.])\w+\.ImpactEffect\{[^}]|\[\]\w+\.ImpactEffect\{\s*\{|` +
	`(new\(|var \w+ )\w+\.ImpactEffect\b|evidence\.(EffectID|EditEffect|Loss)\(|\.Harmful(, [\w.]+)* = `)

func TestNoFrontEndDeclaresAnEffect(t *testing.T) {
	files(t, func(rel string, body []byte) {
		isSource := strings.HasSuffix(rel, ".templ") || strings.HasSuffix(rel, ".go") && !strings.HasSuffix(rel, "_test.go")
		isFrontEnd := within(rel, "cmd") || within(rel, "terraform-provider-guardyn")
		if !isSource || !isFrontEnd {
			return
		}
		if found := declaresEffect.FindAll(body, -1); found != nil {
			t.Errorf("%s decides what needs consent; move that into the control plane, so that all front ends get it: %q", rel, found)
		}
	})
}

func TestDeclarationsOfEffectsAreRecognised(t *testing.T) {
	for code, want := range map[string]bool{
		"return client.ImpactEffect{\n\tID: id,":      true,
		"[]client.ImpactEffect{{Harmful: true}}":      true,
		"var e client.ImpactEffect":                   true,
		`evidence.Loss(code, zone, zone, "a", "b")`:   true,
		`e.Harmful, e.Accept = false, ""`:             true,
		"effectLines([]client.ImpactEffect{e})":       false,
		"map[Repair][]client.ImpactEffect{}":          false,
		"func(e client.ImpactEffect) bool { return }": false,
	} {
		if got := declaresEffect.MatchString(code); got != want {
			t.Errorf("%s: got %t, want %t", code, got, want)
		}
	}
}

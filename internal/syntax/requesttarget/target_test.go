package requesttarget

import (
	"slices"
	"strings"
	"testing"
)

func FuzzParse(f *testing.F) {
	for target := range strings.FieldsSeq(`/ /a? //a/./%2e%2E/b//../ /a;b%2f\c?%;%00 http://h?x /%2F.a/..b/... /a%20%c3%a9 /a%2a`) {
		f.Add(target)
	}
	f.Fuzz(func(t *testing.T, target string) {
		got, err := Parse(target)
		if err != nil {
			return
		}
		if again, err := Parse(got.Forwarded); err != nil || again != got {
			t.Errorf("got %q, then %q, %v", got, again, err)
		}
		if path, query, err := Normalize(target); err == nil && (path != got.Path || query != got.Query) {
			t.Errorf("got %q, but Normalize returns %q, %q", got, path, query)
		}
		path, _, _ := strings.Cut(got.Forwarded, "?")
		all, complete := Readings(path)
		if slices.ContainsFunc(all, HasDotSegment) || complete && !slices.Contains(all, got.Path) || Plain(path) && len(all) != 1 {
			t.Errorf("%q has the readings %q", got, all)
		}
	})
}

func TestParseRejects(t *testing.T) {
	for target := range strings.FieldsSeq(`x /% /%0 /%00 /a# /?a# /..%2fa /a%5C.. /a\.\b /..;x/ /%2e%2e%3Bx/ /a%2F../../b`) {
		if got, err := Parse(target); err == nil {
			t.Errorf("Parse(%q) = %q, want an error", target, got)
		}
	}
}

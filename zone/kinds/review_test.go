package kinds

import (
	"fmt"
	"strings"
	"testing"
)

func TestReviewHidesSecrets(t *testing.T) {
	for _, tc := range []struct {
		kind *Kind
		body string
	}{
		{Function.Kind, `{"module":"AA==","secrets":{"KEY":"%s"}}`},
		{Function.Kind, `{"module":"AA==","environment":{"KEY":"%s"}}`},
		{TLSHost.Kind, `{"certificate":"","sealed_key":"%s"}`},
		{Ruleset.Kind, `[{"expression":"true","action":"set_header","parameters":{"name":"authorization","value":"%s"}}]`},
	} {
		for next, want := range map[string]string{"hunter1": "(hidden)", "hunter2": "(hidden, new)"} {
			before, after := tc.kind.JSON.Review(fmt.Appendf(nil, tc.body, "hunter1"), fmt.Appendf(nil, tc.body, next))
			if strings.Contains(string(before)+string(after), "hunter") || !strings.Contains(string(after), want) {
				t.Errorf("%s: got %s and %s, want %s", tc.body, before, after, want)
			}
		}
	}
}

package api_test

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/zone"
)

const ruleTestPath = "/v1/zones/example.com/rule-test"

func TestRuleTest(t *testing.T) {
	p := newPlane(t)
	ctx, viewer := t.Context(), p.client("viewer")
	_, err := p.client("editor").CreateZone(ctx, apiNewZone("example.com"))
	p.must(err)
	put := func(path, body string) {
		if a := p.request("editor", "PUT", "/v1/zones/example.com/"+path, body); a.status != http.StatusOK {
			t.Fatal(a.wire)
		}
	}
	wantErrors := func(r client.RuleTestRequest, code string, n int) {
		t.Helper()
		_, err := viewer.TestRules(ctx, "example.com", r)
		if e := wantProblem(t, err, 422, "problems"); len(e.Errors) != n || e.Errors[0].Code != code {
			t.Errorf("got %+v, want %d of %s", e.Errors, n, code)
		}
	}
	request := client.RuleTestRequest{URL: "http://example.com/"}
	put("rulesets/custom", `{"rules":[{"expression":"in_list(http.path, 'closed')","action":"block"}]}`)
	wantErrors(request, "invalid_rules", 1)
	put("lists/closed", `{"kind":"string","items":["/"]}`)
	got, err := viewer.TestRules(ctx, "example.com", request)
	p.must(err)
	if got.Status != http.StatusForbidden || len(got.Rules) != 1 || got.Rules[0].State != "matched" {
		t.Errorf("got %+v, want a block", got)
	}
	wantErrors(client.RuleTestRequest{URL: "http://example.net/", Version: "4"}, "invalid_request", 2)
	request.URL += strings.Repeat("a", 128<<10)
	_, err = viewer.TestRules(ctx, "example.com", request)
	wantProblem(t, err, 413, "too_large")
}

func TestRuleTestLimits(t *testing.T) {
	started, expire := make(chan struct{}, 8), make(chan struct{})
	p := newPlane(t, func(c *planeConfig) {
		c.rules = func(ctx context.Context, _ *zone.Zone, _ client.RuleTestRequest) (*client.RuleTestResult, error) {
			if _, ok := ctx.Deadline(); !ok {
				t.Error("the simulation has no deadline")
			}
			started <- struct{}{}
			<-expire
			return nil, context.DeadlineExceeded
		}
	})
	_, err := p.client("editor").CreateZone(t.Context(), apiNewZone("example.com"))
	p.must(err)
	want := func(user, code string) {
		if a := p.request(user, "POST", ruleTestPath, `{}`); a.status != 503 || !strings.Contains(a.body, `"code":"`+code+`"`) {
			t.Errorf("%s: got %s, want %s", user, a.wire, code)
		}
	}
	var running sync.WaitGroup
	for _, user := range []string{"viewer", "viewer", "viewer", "viewer", "editor"} {
		running.Go(func() { want(user, "timeout") })
		<-started
	}
	want("viewer", "busy")
	close(expire)
	running.Wait()
	want("viewer", "timeout")
}

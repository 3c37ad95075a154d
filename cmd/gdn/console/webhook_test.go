package console_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

func TestWebhookLinksToPublicationsUndosAndReviews(t *testing.T) {
	type event struct {
		Type, Text, URL string
		Zones           []string
		Result          []client.Statement
	}
	events, ctx := make(chan event, 16), t.Context()
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var e event
		check(json.NewDecoder(r.Body).Decode(&e))
		events <- e
	}))
	t.Cleanup(receiver.Close)
	p := newPlane(t, func(c *controlhost.ControlConfig) {
		c.WebhookURL, c.WebhookSecret = receiver.URL, strings.Repeat("dGVz", 8)
	})
	p.addZone("example.com", "www 300 A 192.0.2.1")
	p.apply()
	added := must(p.client.ChangeZone(ctx, "example.com", addText("a", "first"))).Change.ID
	p.awaitTurn(added)
	operator := p.signIn("operator")
	p.decided(operator.get("/changes/" + added + "/undo").submit("undo"))
	must(p.client.Rollback(ctx, client.RollbackRequest{Version: 2, AcceptDisruption: true, Discard: true}))
	p.saveText("editor", "b", "second")
	request := must(p.as("editor").RequestReview(ctx, "example.com", client.NewReview{Message: "please"}))
	p.expect("operator", "POST /v1/reviews/"+request.ID+`/reject {"reason":"not today"}`, "200 OK")

	for _, want := range []string{
		`change.published Version 1 by operator@.* is published\n\[example.com\] added zone`,
		`change.published Version 2 \(first\) .*\n\[example.com\] a: added TXT`,
		`change.undone Version 3 .* undoes an earlier change\n\[example.com\] a: removed TXT`,
		`change.undone .*\n\[example.com\] rollback to version 2`,
		`review.requested The request \(please\) by editor@.*\n\[example.com\] .`,
		`review.rejected .* by editor@.* was rejected by operator@example.com: not today`,
	} {
		testwait.Until(t, want, func() bool { return len(events) > 0 })
		e := <-events
		if !regexp.MustCompile(want).MatchString(e.Type+" "+e.Text) || !slices.Equal(e.Zones, []string{"example.com"}) {
			t.Errorf("got %+v, want %s", e, want)
		}
		isOfChange := strings.Contains(e.URL, "/changes/") && !strings.Contains(e.URL, "/changes/v")
		isCheck := func(s client.Statement) bool { return s.Kind == client.StatementChecked }
		if isOfChange && !slices.ContainsFunc(e.Result, isCheck) {
			t.Errorf("the result of %s is %+v", want, e.Result)
		}
		operator.get(strings.TrimPrefix(e.URL, strings.Replace(operator.base, "127.0.0.1", "localhost", 1))).want(200, "example.com")
	}
}

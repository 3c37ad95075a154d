package compare

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/guardyn-edge/guardyn/edge/safeguard/replay"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/zone"
)

func results(items string) http.HandlerFunc {
	return unless(func(r *http.Request) bool { return r.URL.Path == "/api" }, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"results": [%s]}`, items)
	})
}

func TestReplicasAreComparedOnceThereAreSamples(t *testing.T) {
	for name, c := range map[string]struct {
		origins  []string
		compared bool
		harm     string
	}{
		"replica without data": {[]string{"full", "none"}, true, "lists are empty"},
		"equal replica":        {[]string{"full", "equal"}, true, ""},
		"move":                 {[]string{"none"}, false, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newNode(site(serve("full")))
			n.apps["full"], n.apps["equal"], n.apps["none"] = results("1"), results("1"), results("")
			comparison := &replay.Comparison{Before: n.live, After: compile(n.live, []*zone.Zone{site(serve(c.origins...))})}
			replicas := n.Replicas(comparison, n.recorder, traffic.Changes(comparison.Before, comparison.After)[0])
			if (replicas != nil) != c.compared {
				t.Fatalf("%s: got %+v, want a comparison: %t", name, replicas, c.compared)
			}
			if replicas == nil {
				return
			}
			n.visit(severalClients-1, "GET /api?q=private")
			if harm := replicas.Compare(t.Context()); harm != nil || n.sent != nil {
				t.Errorf("%s: without a public URL, sent %v and found %v", name, n.sent, harm)
			}
			n.visit(severalClients, "GET /api?q=boots")
			got := ""
			for _, e := range replicas.Compare(t.Context()) {
				got += e.After
			}
			if len(n.sent) == 0 || (got == "") != (c.harm == "") || !strings.Contains(got, c.harm) {
				t.Errorf("%s: sent %d requests and found %q, want %q", name, len(n.sent), got, c.harm)
			}
			n.sent = nil
			replicas.Compare(t.Context())
			if n.sent != nil {
				t.Errorf("%s: requested the same URLs again: %v", name, n.sent)
			}
		})
	}
}

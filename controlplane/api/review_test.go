package api_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

func TestPublishToken(t *testing.T) {
	p := newSuitePlane(t)
	p.expect("stranger", `POST /v1/zones {"name":"private.example"}`, 201)
	p.publish("private message")
	p.expect("stranger", `PUT /v1/zones/private.example/load-balancers/www {"pools":["missing"]}`, 200)
	p.expect("operator", "GET /v1/config/plan", 422, `"edited_by":"stranger@example.com"`)
	p.expect("editor", `POST /v1/zones/example.com/records {"name":"private","type":"TXT","content":"pending"}`, 201)
	p.expect("operator", `POST /v1/users {"email":"second@example.com","operator":true}`, 201)
	p.issue("operator", `POST /v1/tokens {"name":"second","user":"second@example.com"}`)
	p.issue("second", `POST /v1/tokens {"name":"ci","user":"editor@example.com",
		"scope":{"zones":["www.example.com","later.example","private.example"],"actions":["edit","publish"]}}`)
	expect := func(request string, status int, texts ...string) {
		t.Helper()
		p.expect("ci", request, status, append(texts, "!private", "!192.0.2.10", `!"example.com`, "!operator@", `!"zones":3`)...)
	}
	expect(`POST /v1/zones {"name":"www.example.com"}`, 201)
	expect("GET /v1/config/plan?verbose=true", 200, "hides names", `"changes":1`)
	expect("POST /v1/config/apply {}", 409, "disruptive")
	expect(`POST /v1/config/apply {"scope":{}}`, 422)
	for _, body := range []string{
		`{"scope":{"zones":["example.com"]}}`, `{"scope":{"workspace":"Other"}}`, `{"reseal":true}`, `{"rollout":{"mode":"direct"}}`,
	} {
		p.expect("ci", "POST /v1/config/apply "+body, 403, "out_of_scope")
	}
	expect("GET /v1/config", 200, "pending")
	expect(`POST /v1/config/apply {"accept_disruption":true}`, 200, `"applied":true`)
	expect("GET /v1/config", 200, `"has_unpublished_changes":false`)
	p.expect("operator", "GET /v1/config/diff?from=1&to=2", 200, `"changes":1`, "hides A www.example.com")

	p.expect("operator", "POST /v1/nodes/node/undrain", 200)
	p.expect("operator", `PUT /v1/cluster/settings {"rollout":"coordinated"}`, 200)
	expect(`POST /v1/zones {"name":"later.example"}`, 201)
	p.expect("operator", `POST /v1/config/apply {"message":"private","scope":{"zones":["example.com"]}}`, 202)
	expect("POST /v1/config/apply {}", 409, "rollout_open")
	expect("GET /v1/rollouts/current", 404)
	p.expect("operator", "POST /v1/rollouts/current/abort {}", 200)
	expect("POST /v1/config/apply {}", 202, "!members")
	p.expect("operator", `POST /v1/rollouts/current/abort {"reason":"private"}`, 200)
	expect("GET /v1/rollouts/current?wait=1", 200, "aborted")

	p.expect("operator", `PATCH /v1/users/second@example.com {"operator":false}`, 200)
	expect("POST /v1/config/apply {}", 404)
	expect("GET /v1/zones", 200)
}

func TestVerbosePlanAndDiff(t *testing.T) {
	p := newSuitePlane(t)
	const plan, rules = "GET /v1/config/plan?verbose=true", "PUT /v1/zones/example.com/rulesets/"
	p.expect("editor", `POST /v1/zones {"name":"example.com"}`, 201)
	p.expect("editor", rules+`custom {"rules":[{"expression":"http.path == '/old'","action":"block"}]}`, 200)
	p.expect("operator", plan, 200, "/old", `"edited_by":["editor@example.com"]`)
	p.expect("operator", "GET /v1/config/plan", 200, "!/old")
	p.expect("operator", "POST /v1/config/apply {}", 200)

	p.expect("admin", "DELETE /v1/zones/example.com/rulesets/custom", 204)
	p.expect("admin", rules+`custom {"rules":[{"expression":"http.path == '/new'","action":"block"}]}`, 200)
	p.expect("admin", rules+`transform_request {"rules":[{"expression":"true","action":"set_header","parameters":{"name":"x-api-key","value":"hunter2"}}]}`, 200)
	p.expect("operator", `POST /v1/zones/example.com/purges {"kind":"all"}`, 201)
	p.expect("stranger", `POST /v1/zones {"name":"example.net"}`, 201)
	p.expect("operator", `POST /v1/config/apply {"scope":{"workspace":"Other"}}`, 200)
	p.expect("operator", plan, 200, "/old", "/new", "(hidden, new)", "!hunter2", `"edited_by":["admin@example.com"`, `!,"operator@`)
	p.expect("operator", `POST /v1/config/apply {"accept_disruption":true}`, 200)
	p.expect("operator", "GET /v1/config/diff?from=1&to=3", 200, "/old", "/new", "example.net", "!hunter2")
	p.expect("viewer", "GET /v1/zones/example.com/diff?from=1&to=3", 200, "/new", "!example.net")
	p.expect("viewer", "GET /v1/zones/example.com/diff?from=1&to=2", 200, "No differences")
	p.expect("viewer", "GET /v1/zones/example.com/diff?from=1&to=9", 409, "version_unknown")
	p.expect("viewer", "GET /v1/zones/example.net/diff?from=1&to=3", 404)

	// The next owner of the name must not see the previous owner's content.
	p.expect("admin", "DELETE /v1/zones/example.com", 204)
	p.expect("stranger", `POST /v1/zones {"name":"example.com"}`, 201)
	p.approve("example.com")
	p.expect("operator", plan, 200, "/new")
	p.expect("operator", `POST /v1/config/apply {"accept_disruption":true}`, 200)
	p.expect("stranger", "GET /v1/zones/example.com/diff?from=3&to=4", 200, "!/new", `"action":"add"`)
}

func TestAccountAndReviewLimits(t *testing.T) {
	p := newSuitePlane(t)
	numbered := func(n int, format string) string {
		items := make([]string, n)
		for i := range items {
			items[i] = fmt.Sprintf(format, i)
		}
		return strings.Join(items, ",")
	}
	p.expect("admin", `POST /v1/tokens {"name":"x","scope":{"actions":["read"],"zones":[`+numbered(101, `"z%d.example"`)+`]}}`, 422, "scope_invalid")
	p.expect("admin", `POST /v1/sync {"files":[`+numbered(1001, `{"name":"f","json":{"zone":"z%d.example"}}`)+`]}`, 200)
	if n := strings.Count(p.expect("operator", "GET /v1/config/plan?verbose=true", 200).body, "objects_omitted"); n != 1 {
		t.Errorf("%d zones have no details, want 1", n)
	}
	p.expect("admin", `POST /v1/zones/z0.example/record-sets {"name":"@","type":"A","contents":[`+numbered(102, `"192.0.2.%d"`)+`]}`, 200)
	p.expect("admin", "GET /v1/audit?limit=1", 200, "and 2 more")

	me, err := p.client("stranger").Whoami(t.Context())
	p.must(err)
	user := model.User{ID: "second", Email: "second@example.com", CreatedAt: time.Now()}
	err = p.store.PutWorkspaceMember(t.Context(), me.Workspace, user, model.RoleViewer, 1, model.AuditEntry{ID: "entry", At: time.Now()})
	if _, ok := errors.AsType[*model.ProblemsError](err); !ok {
		t.Errorf("a member over the limit: %v", err)
	}
}

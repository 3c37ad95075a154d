package api_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/protocol/origingrant"
	"github.com/guardyn-edge/guardyn/test/support/suite"
	"github.com/guardyn-edge/guardyn/zone/feature"
)

// newPrivatePlane returns a plane that allows origins in 10.0.0.0/8.
func newPrivatePlane(t *testing.T) *plane {
	return newPlane(t, func(c *planeConfig) {
		c.url, c.allowed = suite.Pick(migratedSQLite.URL, migratedPostgres.URL)(t), []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
	})
}

func putOrigin(zone, address string) string {
	return fmt.Sprintf(`PUT /v1/zones/%s/pools/default {"origins":[{"name":"app","address":%q}]}`, zone, address)
}

func TestOriginGrants(t *testing.T) {
	p := newPrivatePlane(t)
	const grant, revoke = `POST /v1/origin-grants {"range":"10.1.0.0/16","workspaces":["Other"]}`, "POST /v1/origin-grants/revoke "
	report := func(features ...string) {
		p.must(p.nodeClient("node").Ack(t.Context(), nodeproto.Ack{Boot: strings.Repeat("a", 32), Build: &nodeproto.Build{Version: "v", Features: features}}))
	}
	p.publish("first")
	report(feature.SiteOptions)
	p.expect("operator", grant, 422, "feature_unsupported", "would not enforce")
	report(feature.Names()...)
	p.expect("operator", `POST /v1/origin-grants {"range":"192.0.2.0/24","workspaces":["Other"]}`, 422, "range_invalid")
	p.expect("operator", `POST /v1/origin-grants {"range":"10.1.0.0/16","workspaces":[]}`, 422, "workspace_missing")
	p.expect("operator", `POST /v1/origin-grants {"range":"10.1.0.0/16","workspaces":["Other","Nobody"]}`, 404)
	p.expect("operator", "GET /v1/origin-grants", 200, `{"grants":[],`)
	for range 2 {
		p.expect("operator", grant, 200, `"workspace":"Other"`, `"allowed":true`, "!old_nodes")
	}
	p.expect("operator", `POST /v1/origin-grants {"range":"192.168.0.1","workspaces":["Acme"]}`, 200, "192.168.0.1/32", `"allowed":false`)
	p.expect("operator", "GET /v1/config/plan", 200, `"changes":0`)

	p.expect("editor", putOrigin("example.com", "10.1.0.5:80"), 200)
	p.expect("editor", "GET /v1/zones/example.com/status", 200, "origin_not_granted", "10.1.0.5:80", "!Other")
	report()
	p.expect("operator", "GET /v1/config/plan", 200, "origin_not_granted", "grants_unenforced")
	p.expect("operator", "GET /v1/origin-grants", 200, "old_nodes")

	// Deleting a workspace does not open its range.
	p.expect("operator", "DELETE /v1/workspaces/Other", 204)
	p.expect("editor", "GET /v1/zones/example.com/status", 200, "origin_not_granted")
	all, err := p.client("operator").OriginGrants(t.Context())
	p.must(err)
	p.expect("operator", revoke+`{"range":"10.1.0.0/16","workspace":"Acme"}`, 404)
	p.expect("operator", revoke+`{"range":"10.1.0.0/16","workspace":""}`, 404)
	p.expect("operator", revoke+`{"range":"10.1.0.0/16","workspace":"`+all.Grants[0].WorkspaceID+`"}`, 200, "!10.1.0.0")
	p.expect("editor", "GET /v1/zones/example.com/status", 200, "!origin_not_granted")
	p.expect("operator", "GET /v1/audit?all=true", 200, "origin_grant.add", "origin_grant.remove")
}

func TestOriginGrantsAreLimited(t *testing.T) {
	p := newPrivatePlane(t)
	ids := make([]string, origingrant.MaxGrants)
	for i := range ids {
		ids[i] = fmt.Sprint(i)
	}
	entry := model.AuditEntry{ID: uuid.NewString(), At: time.Now(), Actor: "system", Action: "origin_grant.add", Outcome: "ok"}
	p.must(p.store.Tables().OriginGrants.AddGrants(t.Context(), netip.MustParsePrefix("10.1.0.0/16"), ids, entry))
	p.expect("operator", `POST /v1/origin-grants {"range":"10.2.0.0/16","workspaces":["Acme"]}`, 422, "ceiling_exceeded")
	p.expect("operator", "GET /v1/origin-grants", 200, "!10.2.0.0")
}

func TestSharedPrivateOriginNeedsAnOperator(t *testing.T) {
	p := newPrivatePlane(t)
	const apply, mark = `POST /v1/config/apply {"accept_disruption":true,"scope":{"zones":["example.net"]}}`, "another workspace uses the private origin 10.0.0.5:80"
	p.expect("operator", `POST /v1/origin-grants {"range":"private","workspaces":["Other"]}`, 200)
	p.expect("stranger", `POST /v1/zones {"name":"example.net"}`, 201)
	p.publish("first")
	p.expect("editor", putOrigin("example.com", "10.0.0.5:80"), 200)
	p.publish("second")
	p.issue("operator", `POST /v1/tokens {"name":"deploy","user":"stranger@example.com","workspace":"Other",
		"scope":{"zones":["example.net"],"actions":["edit","publish"]}}`)

	p.expect("deploy", `POST /v1/zones/example.net/changes {"operations":[{"op":"add","name":"www","type":"A","contents":["10.0.0.5"],"proxied":true}]}`, 422, "origin_shared", "!Acme", "!example.com")
	p.expect("deploy", putOrigin("example.net", "10.0.0.5:81"), 200)
	p.expect("deploy", apply, 200)
	for _, address := range []string{"10.0.0.5:80", "[::ffff:10.0.0.5]:80"} {
		p.expect("stranger", putOrigin("example.net", address), 200)
		p.expect("operator", "GET /v1/config/plan", 200, mark)
		p.expect("deploy", apply, 422, "origin_shared", mark, "!Acme", "!example.com")
	}

	// Once it is live, the workspace can go on publishing.
	p.expect("operator", apply, 200, mark)
	p.expect("deploy", `POST /v1/zones/example.net/records {"name":"note","type":"TXT","content":"later"}`, 201)
	p.expect("deploy", apply, 200, "!"+mark)

	// A grant is the operator's approval.
	p.expect("editor", putOrigin("example.com", "10.0.0.6:80"), 200)
	p.publish("third")
	p.expect("deploy", putOrigin("example.net", "10.0.0.6:80"), 200)
	p.expect("deploy", apply, 422, "origin_shared")
	p.expect("operator", `POST /v1/origin-grants {"range":"10.0.0.6","workspaces":["Acme","Other"]}`, 200)
	p.expect("deploy", apply, 200)
}

func TestAdvisedGrantOpensNoOriginOfAnotherWorkspace(t *testing.T) {
	p := newPrivatePlane(t)
	p.expect("stranger", `POST /v1/zones {"name":"example.net"}`, 201)
	p.publish("first")
	p.expect("editor", putOrigin("example.com", "10.0.0.5:80"), 200)
	p.publish("second")
	for address, subject := range map[string]string{"10.0.0.5:81": "private", "10.0.0.6:80": "10.0.0.6"} {
		p.expect("stranger", putOrigin("example.net", address), 200)
		p.expect("stranger", "GET /v1/zones/example.net/status", 200, "origin-grant add "+subject+" ")
	}
}

// This plane has no background task that publishes owners, and only one workspace.
func TestOwnersReachNodesBeforeGrantsAndZones(t *testing.T) {
	p := newPrivatePlane(t)
	want := func(kinds string) {
		t.Helper()
		page, err := p.store.Certificates().RecordsAfter(t.Context(), 0, 10)
		p.must(err)
		var got []string
		for _, r := range page.Records {
			got = append(got, r.Kind)
		}
		if strings.Join(got, " ") != kinds {
			t.Errorf("the managed records are %v, want %s", got, kinds)
		}
	}
	p.expect("operator", "DELETE /v1/workspaces/Other", 204)
	p.publish("first")
	p.expect("editor", putOrigin("example.com", "10.0.0.5:80"), 200)
	p.publish("second")
	want("range_rule origin_grants directory_rule")
	p.expect("operator", `POST /v1/origin-grants {"range":"10.0.0.0/24","workspaces":["Acme"]}`, 200)
	want("range_rule directory_rule owner origin_grants")
	p.expect("editor", `POST /v1/zones {"name":"example.net"}`, 201)
	p.expect("editor", putOrigin("example.net", "app.example.org:80"), 200)
	p.publish("third")
	want("range_rule directory_rule owner origin_grants owner")
}

func TestGrantsNameWhatTheyCutOff(t *testing.T) {
	p := newPrivatePlane(t)
	p.expect("operator", `POST /v1/origin-grants {"range":"/srv","workspaces":["Acme"]}`, 200)
	p.expect("editor", `PUT /v1/sites/files.example.com {"files":"/srv/www","tls":"none","paths":{"/api":{"origins":["10.1.0.5:80"]}}}`, 200)
	p.publish("first")
	const directory, cutOff = `POST /v1/origin-grants {"range":"/srv/www/shop","workspaces":["Other"]`, "site files.example.com"
	p.expect("operator", directory+`}`, 409, "grant_cuts_off", cutOff, `"workspace":"Acme"`)
	p.expect("operator", directory+`,"dry_run":true}`, 200, cutOff)
	p.expect("operator", "GET /v1/origin-grants", 200, "!Other")
	p.expect("operator", directory+`,"accept_disruption":true}`, 200, cutOff, "Other")
	p.expect("operator", directory+`}`, 200, "!cut_off")
	const addresses = `POST /v1/origin-grants {"range":"10.1.0.0/16","workspaces":["Other"]`
	p.expect("operator", addresses+`}`, 409, "consent_required", "loses origin 10.1.0.5:80")
	p.expect("operator", addresses+`,"accept":["00000000"]}`, 409, "consent_required")
	p.expect("operator", addresses+`,"dry_run":true}`, 200, `"effects"`)
	p.expect("operator", addresses+`,"accept_disruption":true}`, 200, "loses origin 10.1.0.5:80")
}

func TestUndoReturnsOnlyToAGrantedDirectory(t *testing.T) {
	p := newPrivatePlane(t)
	p.expect("stranger", `POST /v1/zones {"name":"example.net"}`, 201)
	grant := func(workspace string) {
		p.expect("operator", `POST /v1/origin-grants {"range":"/srv/a","workspaces":["`+workspace+`"]}`, 200)
	}
	revoke := func(workspace string) {
		p.expect("operator", `POST /v1/origin-grants/revoke {"range":"/srv/a","workspace":"`+workspace+`"}`, 200)
	}
	grant("Acme")
	p.expect("editor", `PUT /v1/sites/files.example.com {"files":"/srv/a","tls":"none"}`, 200)
	p.publish("first")
	revoke("Acme")
	p.issue("operator", `POST /v1/tokens {"name":"deploy","user":"editor@example.com","workspace":"Acme",
		"scope":{"zones":["example.com"],"actions":["edit","publish"]}}`)
	setSite := func(value string) string {
		return `POST /v1/zones/example.com/changes {"accept_disruption":true,"operations":[{"op":"set","kind":"load_balancer","name":"files","value":` + value + `}]}`
	}
	p.expect("deploy", setSite(`{"pools":[],"redirect":"https://example.org"}`), 200)
	p.expect("deploy", setSite(`{"pools":[],"files":{"directory":"/srv/a"}}`), 422, "directory_not_granted")
	const undo = `POST /v1/undo {"dry_run":true}`
	p.expect("deploy", undo, 422, "directory_not_granted")
	grant("Acme")
	p.expect("deploy", undo, 200, "/srv/a")
	revoke("Acme")

	grant("Other")
	p.expect("deploy", undo, 422, "directory_not_granted")
	p.expect("stranger", `PUT /v1/sites/example.net {"files":"/srv/a/theirs","tls":"none"}`, 200)
	p.publish("second")
	revoke("Other")
	p.expect("deploy", undo, 422, "directory_not_granted")
}

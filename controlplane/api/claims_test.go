package api_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
)

const (
	applyAll      = `POST /v1/config/apply {"accept_disruption":true}`
	createExample = `POST /v1/zones {"name":"example.org"}`
	proveExample  = "POST /v1/claims/example.org/prove"
)

// tenants is a plane with a public DNS. Acme's editor and the admin of Other, "stranger", are tenants.
type tenants struct {
	*plane
	txt sync.Map // []string or error, by name
}

func newTenants(t *testing.T) *tenants {
	t.Parallel()
	p := new(tenants)
	p.plane = newPlane(t, onBothDatabases(t), func(c *planeConfig) {
		c.txt = func(_ context.Context, name string) ([]string, error) {
			v, _ := p.txt.Load(name)
			texts, _ := v.([]string)
			err, _ := v.(error)
			return texts, err
		}
	})
	p.publish("first")
	return p
}

func (p *tenants) claim(as, name string) *client.Claim {
	p.t.Helper()
	c, err := p.client(as).Claim(p.t.Context(), name)
	p.must(err)
	return c
}

func (p *tenants) wantState(as, name, state string) {
	p.t.Helper()
	if got := p.claim(as, name).State; got != state {
		p.t.Fatalf("%s of %s is %s, want %s", name, as, got, state)
	}
}

func (p *tenants) prove(as, name string) {
	p.t.Helper()
	proof := p.claim(as, name).Proof
	p.txt.Store(proof.Name, []string{proof.Text})
	p.expect(as, "POST /v1/claims/"+name+"/prove", 200, `"verified"`)
}

func TestUnverifiedZoneReservesNothing(t *testing.T) {
	p := newTenants(t)
	for _, name := range []string{"x.example.org", "example.org", "example.net"} {
		p.expect("stranger", `POST /v1/zones {"name":"`+name+`"}`, 201)
	}
	p.expect("stranger", `PUT /v1/consents/a.example.org {"workspace":"Acme"}`, 404)
	p.expect("editor", createExample, 201)
	p.expect("editor", "GET /v1/claims", 200, "example.org", "!Other")
	p.expect("operator", `POST /v1/claims/example.org/approve {}`, 422, "workspace_ambiguous", "Acme, Other")
	p.expect("operator", `POST /v1/config/apply {"scope":{"zones":["example.org"]}}`, 422, "zone_contested")
	p.expect("operator", "GET /v1/config/plan", 200, "zone_contested", "!+ example.org",
		`"workspace":"Other","unverified":true`, "workspace Other has not shown that it owns this domain")

	p.expect("operator", "GET /v1/config/plan?workspace=Acme", 200, "+ example.org", "another workspace also claims this name")
	p.expect("operator", "GET /v1/config/zones", 200, "zone_contested", "!already served")
	p.expect("operator", "GET /v1/config/attention", 200, `"unverified":{"count":4`, "zone_contested")

	// An operator's apply publishes and verifies the uncontested zone.
	p.expect("operator", applyAll, 200)
	p.wantState("stranger", "example.net", "verified")
	p.wantState("stranger", "example.org", "unverified")

	p.prove("editor", "example.org")
	p.expect("stranger", "POST /v1/consents/a.example.org/withdraw", 404)
	p.expect("stranger", proveExample, 422, "zone_taken", "!Acme")
	p.expect("stranger", "GET /v1/claims/example.org", 200, `"obstacle":"another workspace has a zone`, "!Acme")
	p.expect("operator", `POST /v1/claims/example.org/approve {"workspace":"Other"}`, 422, "zone_taken", "of workspace Acme")
	p.expect("operator", applyAll, 200, "+ example.org", "!unverified\":true")
	p.expect("stranger", "GET /v1/versions/3/zones", 200, "example.net", "!example.org")
	p.expect("stranger", "GET /v1/zones/example.org/status", 200, `"held"`, "zone_taken")
	p.expect("stranger", `POST /v1/zones/example.org/purges {"kind":"all"}`, 422, "zone_taken")
	p.expect("editor", `POST /v1/zones/example.org/purges {"kind":"all"}`, 201)
}

func TestOperatorLearnsWhichZoneIsInTheWay(t *testing.T) {
	p := newTenants(t)
	p.expect("stranger", `POST /v1/zones {"name":"secret.example.org"}`, 201)
	p.prove("stranger", "secret.example.org")
	p.expect("editor", createExample, 422, "zone_not_delegated", "!secret", "!Other")
	p.expect("operator", createExample, 422, "secret.example.org of workspace Other")
}

func TestProofNeedsTheZonesOwnRecord(t *testing.T) {
	p := newTenants(t)
	p.expect("stranger", createExample, 201)
	p.expect("stranger", `POST /v1/zones {"name":"a.example.org"}`, 201)
	p.expect("editor", createExample, 201)
	proof := p.claim("stranger", "example.org").Proof
	p.expect("stranger", "GET /v1/config", 200, "zone_unverified", proof.Text)

	p.expect("stranger", proveExample, 422, "proof_missing", proof.Name, proof.Text)
	p.txt.Store(proof.Name, errors.New("the resolver did not respond"))
	p.expect("stranger", proveExample, 422, "proof_lookup_failed", "did not respond")
	p.txt.Store(proof.Name, []string{"v=spf1 -all", `"` + proof.Text + `" `})
	p.expect("editor", proveExample, 422, "proof_missing")
	p.expect("stranger", proveExample, 200)
	p.txt.Delete(proof.Name)
	p.expect("stranger", proveExample, 200)
	p.wantState("stranger", "a.example.org", "verified")
	p.expect("stranger", "GET /v1/audit", 200, "zone.verify", `"method":"txt"`)

	p.expect("stranger", `POST /v1/zones {"name":"example.net"}`, 201)
	p.approve("example.net")
	p.expect("operator", "GET /v1/config/plan?verbose=true&zones=example.net", 200, `"edited_by":["stranger@example.com"]`)
}

func TestOnlyOneOfTwoConcurrentProofsWins(t *testing.T) {
	p := newTenants(t)
	for i := range 5 {
		name := fmt.Sprintf("zone%d.example", i)
		var texts []string
		for _, as := range []string{"editor", "stranger"} {
			p.expect(as, `POST /v1/zones {"name":"`+name+`"}`, 201)
			texts = append(texts, p.claim(as, name).Proof.Text)
		}
		p.txt.Store("_guardyn-challenge."+name, texts)
		var results [2]error
		var running sync.WaitGroup
		for i, as := range []string{"editor", "stranger"} {
			running.Go(func() { _, results[i] = p.client(as).ProveZone(t.Context(), name) })
		}
		running.Wait()
		if got := codeOf(results[0]) + " " + codeOf(results[1]); got != "ok zone_taken" && got != "zone_taken ok" {
			t.Errorf("%s: results %s, want one success", name, got)
		}
	}
}

func TestConsentVerifiesAnEarlierZone(t *testing.T) {
	p := newTenants(t)
	p.expect("stranger", `POST /v1/zones {"name":"corp.example.org"}`, 201)
	p.expect("operator", createExample, 201)
	p.expect("editor", `POST /v1/zones/example.org/records {"name":"corp","type":"NS","content":"ns1.provider.example."}`, 201)
	proof := p.claim("stranger", "corp.example.org").Proof
	p.txt.Store(proof.Name, []string{proof.Text})
	p.expect("stranger", "POST /v1/claims/corp.example.org/prove", 422, "zone_consent_missing")
	p.expect("editor", `PUT /v1/consents/corp.example.org {"workspace":"Other"}`, 200)
	p.wantState("stranger", "corp.example.org", "verified")
}

func TestDeletedNameStaysReserved(t *testing.T) {
	p := newTenants(t)
	p.expect("editor", "DELETE /v1/zones/example.com", 204)
	p.expect("stranger", `POST /v1/zones {"name":"example.com"}`, 201)
	p.expect("editor", "POST /v1/zones/example.com/discard {}", 200)
	p.wantState("editor", "example.com", "verified")

	p.expect("editor", "DELETE /v1/zones/example.com", 204)
	p.expect("stranger", `POST /v1/zones {"name":"www.example.com"}`, 201)
	p.expect("operator", applyAll, 200, "- example.com", "zone_reserved", "!+ ")
	p.wantState("editor", "example.com", "reserved")
	p.expect("stranger", "POST /v1/claims/example.com/release", 404)
	p.expect("editor", "POST /v1/claims/example.com/release", 200)
	p.expect("operator", "GET /v1/config/plan", 200, "+ example.com", `"unverified":true`, "!zone_reserved")
	p.expect("editor", `POST /v1/zones/example.com/restore {"version":1}`, 200)
	p.wantState("editor", "example.com", "unverified")

	// A proof ends another workspace's reservation.
	p.prove("editor", "example.com")
	p.expect("editor", "DELETE /v1/zones/example.com", 204)
	p.prove("stranger", "example.com")
	p.expect("editor", "GET /v1/claims/example.com", 404)
	p.expect("stranger", "GET /v1/zones/example.com/versions/1", 409)
}

func TestDeletedChildReturnsToItsParent(t *testing.T) {
	p := newTenants(t)
	p.expect("editor", `POST /v1/zones/example.com/records {"name":"corp","type":"NS","content":"ns1.provider.example."}`, 201)
	p.expect("editor", `PUT /v1/consents/corp.example.com {"workspace":"Other"}`, 200)
	p.expect("stranger", `POST /v1/zones {"name":"corp.example.com"}`, 201)
	p.expect("operator", applyAll, 200)
	p.expect("editor", "DELETE /v1/zones/example.com", 204)
	p.expect("editor", "POST /v1/zones/example.com/discard {}", 200)

	p.expect("stranger", "DELETE /v1/zones/corp.example.com", 204)
	p.expect("stranger", "GET /v1/claims/corp.example.com", 404)
}

func TestTokensPublishUnverifiedZonesOnlyIfAnOperatorVouches(t *testing.T) {
	p := newTenants(t)
	token := func(name, user, zones string) {
		p.issue("operator", `POST /v1/tokens {"name":"`+name+`","user":"`+user+`@example.com","workspace":"Acme","scope":{"zones":[`+zones+`],"actions":["edit","publish"]}}`)
	}
	token("any", "admin", "")
	token("named", "editor", `"example.org"`)
	token("own", "operator", "")
	const change = `POST /v1/zones/example.org/changes {"operations":[{"op":"add","name":"@","type":"TXT","contents":["x"]}]}`
	p.expect("any", createExample, 201)
	p.expect("any", change, 422, "zone_unverified")
	p.issue("any", `POST /v1/tokens {"name":"derived","scope":{"zones":["example.org"],"actions":["edit","publish"]}}`)
	p.expect("derived", change, 422, "zone_unverified")
	p.expect("any", `POST /v1/config/apply {"scope":{"zones":["example.org"]}}`, 422, "zone_unverified")
	p.expect("any", `POST /v1/zones/example.com/records {"name":"@","type":"TXT","content":"other"}`, 201)
	p.expect("any", `POST /v1/config/apply {}`, 200, "~ example.com", "zone_unverified", "!+ example.org")
	p.wantState("editor", "example.org", "unverified")

	p.expect("named", change, 200)
	p.wantState("editor", "example.org", "verified")
	p.expect("own", `POST /v1/zones {"name":"example.net"}`, 201)
	p.expect("own", `POST /v1/config/apply {}`, 200, "+ example.net")
}

func TestVerificationCanBeTurnedOff(t *testing.T) {
	p := newTenants(t)
	p.expect("stranger", createExample, 201)
	p.expect("editor", "DELETE /v1/zones/example.com", 204)
	_, _, err := p.client("operator").PutClusterSettings(t.Context(), client.ClusterSettingsEdit{VerifyZones: new("off")}, client.WriteOptions{})
	p.must(err)
	p.expect("operator", `PUT /v1/cluster/settings {"verify_zones":"no"}`, 422, "want on or off")
	p.expect("operator", `PUT /v1/cluster/settings {}`, 200, `"verify_zones":"off"`)
	p.expect("stranger", `POST /v1/zones {"name":"example.com"}`, 201)
	p.wantState("stranger", "example.com", "verified")
	p.wantState("stranger", "example.org", "verified")
	p.expect("operator", "GET /v1/claims", 200, "!example")
	p.expect("operator", "GET /v1/config/plan", 200, "+ example.org", "!unverified")
	p.expect("editor", `POST /v1/zones {"name":"example.com"}`, 422, "zone_taken")
}

func TestTransferMovesHistoryAndKeys(t *testing.T) {
	p, ctx := newTenants(t), t.Context()
	host := p.uploadedHost()
	_, _, err := p.client("editor").PutTLSHost(ctx, "example.com", "www", host, client.WriteOptions{})
	p.must(err)
	p.expect("editor", `POST /v1/zones {"name":"corp.example.com"}`, 201)
	made, err := p.client("operator").ChangeZone(ctx, "example.com", client.ChangeSet{Operations: []client.Operation{{Op: "add", Name: "a", Type: "TXT", Contents: []string{"x"}}}})
	p.must(err)
	p.issue("operator", `POST /v1/tokens {"name":"pipeline","user":"editor@example.com","workspace":"Acme","scope":{"actions":["edit","publish"]}}`)

	const transfer = `POST /v1/claims/example.com/transfer {"to":"Other"}`
	p.expect("operator", transfer, 422, "corp.example.com", "add NS records")
	p.expect("editor", `POST /v1/zones/example.com/records {"name":"corp","type":"NS","content":"ns1.provider.example."}`, 201)
	p.expect("operator", `PUT /v1/plans/one {"zones":1}`, 200)
	p.expect("stranger", createExample, 201)
	p.expect("operator", `PATCH /v1/workspaces/Other {"plan":"one"}`, 200)
	p.expect("operator", transfer, 422, "ceiling_exceeded")
	p.expect("stranger", "DELETE /v1/zones/example.org", 204)
	p.expect("operator", transfer, 200, `"workspace":"Other"`)

	p.expect("editor", "GET /v1/zones/example.com/versions", 404)
	p.expect("pipeline", "POST /v1/changes/"+made.Change.ID+"/revert {}", 409, "transferred")
	p.expect("stranger", "GET /v1/zones/example.com/versions/1", 200, "first")
	p.expect("stranger", "GET /v1/consents", 200, "corp.example.com", "Acme")
	_, _, err = p.client("stranger").PutTLSHost(ctx, "example.com", "www", host, client.WriteOptions{})
	p.must(err)
	for _, as := range []string{"admin", "stranger"} {
		p.expect(as, "GET /v1/audit", 200, "zone.transfer")
	}
}

func TestTransferDoesNotCutOffAnOrigin(t *testing.T) {
	p := newTenants(t)
	const transfer = `POST /v1/claims/example.com/transfer {"to":"Other"}`
	p.expect("operator", `POST /v1/origin-grants {"range":"10.1.0.0/16","workspaces":["Acme"]}`, 200)
	p.expect("editor", `PUT /v1/zones/example.com/pools/web {"origins":[{"name":"a","address":"10.1.0.5:80"}]}`, 200)
	p.expect("operator", transfer, 422, "origin_not_granted", "10.1.0.5:80")
	p.expect("operator", `POST /v1/origin-grants {"range":"10.1.0.5","workspaces":["Acme","Other"]}`, 200)
	p.expect("operator", transfer, 200)
}

func TestWithdrawnZoneIsVerifiedOnceItsWorkspaceHasTheParent(t *testing.T) {
	p := newTenants(t)
	const prove = "POST /v1/claims/corp.example.com/prove"
	p.expect("editor", `POST /v1/zones/example.com/records {"name":"corp","type":"NS","content":"ns1.provider.example."}`, 201)
	p.expect("editor", `PUT /v1/consents/corp.example.com {"workspace":"Other"}`, 200)
	p.expect("stranger", `POST /v1/zones {"name":"corp.example.com"}`, 201)
	p.expect("editor", "POST /v1/consents/corp.example.com/withdraw", 200)
	p.expect("stranger", prove, 422, "zone_consent_missing")
	p.expect("operator", `POST /v1/claims/example.com/transfer {"to":"Other"}`, 200)
	p.expect("stranger", prove, 200)
	p.expect("operator", applyAll, 200, "+ corp.example.com")
}

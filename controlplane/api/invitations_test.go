package api_test

import (
	"strings"
	"testing"
)

func TestMembershipElsewhereNeedsAcceptance(t *testing.T) {
	p := newSuitePlane(t)
	const invite, token = `PUT /v1/members/editor@example.com {"role":"admin"}`, `POST /v1/members/editor@example.com/tokens {"name":"issued"}`
	p.expect("stranger", invite, 200, `"invited":true`)
	p.expect("stranger", "GET /v1/members", 200, "!editor@")
	p.expect("stranger", "GET /v1/sent-invitations", 200, `"email":"editor@example.com"`, `"role":"admin"`)
	p.expect("admin", "GET /v1/sent-invitations", 200, `"items":[]`)
	p.expect("admin", "DELETE /v1/sent-invitations/editor@example.com", 404)
	p.expect("stranger", token, 422, "invitation_pending")
	p.expect("viewer", "POST /v1/invitations/Other/accept", 404)

	// The admin of the user's own workspace cannot answer for them either.
	p.issue("admin", token)
	p.issue("issued", `POST /v1/tokens {"name":"child"}`)
	for _, as := range []string{"issued", "child"} {
		p.expect(as, "GET /v1/invitations", 403, "single sign-on", "!Other")
		p.expect(as, "POST /v1/invitations/Other/accept", 403)
		p.expect(as, "DELETE /v1/invitations/Other", 403)
	}

	for _, end := range [][2]string{{"editor", "DELETE /v1/invitations/Other"}, {"stranger", "DELETE /v1/sent-invitations/Editor@example.com"}} {
		p.expect("editor", "GET /v1/invitations", 200, `"workspace":"Other"`, `"invited_by":"stranger@example.com"`)
		p.expect(end[0], end[1], 204)
		p.expect("editor", "POST /v1/invitations/Other/accept", 404)
		p.expect("stranger", token, 404)
		p.expect("stranger", invite, 200, `"invited":true`)
	}
	_, err := p.client("editor").AcceptInvitation(t.Context(), "Other")
	p.must(err)
	p.expect("stranger", "GET /v1/members/editor@example.com", 200, `"role":"admin"`)
	p.issue("stranger", token)
	p.expect("stranger", `PUT /v1/members/editor@example.com {"role":"viewer"}`, 200, "!invited")
	p.expect("stranger", "GET /v1/audit", 200, "invitation.create", "invitation.decline", "invitation.withdraw", "invitation.accept")

	p.expect("stranger", `PUT /v1/members/viewer@example.com {"role":"viewer"}`, 200, `"invited":true`)
	p.expect("operator", `PUT /v1/users/viewer@example.com/memberships {"workspace":"Other","role":"viewer"}`, 200)
	p.expect("stranger", "GET /v1/sent-invitations", 200, `"items":[]`)
	p.expect("operator", `PUT /v1/members/stranger@example.com {"role":"viewer"}`, 200, "!invited")
}

func TestMemberRoutesDoNotRevealOperators(t *testing.T) {
	p := newSuitePlane(t)
	p.expect("operator", `POST /v1/users {"email":"roleless@example.com","operator":true}`, 201)
	for _, step := range []struct {
		request string
		status  int
	}{
		{`POST /v1/members/WHO@example.com/tokens {"name":"x"}`, 404},
		{`PUT /v1/members/WHO@example.com {"role":"editor"}`, 200},
		{`POST /v1/members/WHO@example.com/tokens {"name":"x"}`, 422},
		{`GET /v1/members/WHO@example.com`, 404},
	} {
		send := func(who string) string {
			return strings.ReplaceAll(p.expect("stranger", strings.Replace(step.request, "WHO", who, 1), step.status).body, who+"@", "WHO@")
		}
		if user, operator, roleless := send("viewer"), send("operator"), send("roleless"); operator != user || roleless != user {
			t.Errorf("%s tells users apart:\n%s%s%s", step.request, user, operator, roleless)
		}
	}
	p.issue("admin", `POST /v1/members/operator@example.com/tokens {"name":"issued"}`)
	p.expect("issued", "GET /v1/whoami", 200, `!"operator":true`)
	p.expect("issued", "GET /v1/users", 404)
	p.expect("admin", "DELETE /v1/members/operator@example.com", 204)
	p.expect("issued", "GET /v1/whoami", 401)
	p.expect("operator", "GET /v1/users", 200)
}

func TestEnrolledUserCanDeclineLater(t *testing.T) {
	p := newSuitePlane(t)
	const token = `POST /v1/members/new@example.com/tokens {"name":"early"}`
	p.expect("stranger", `PUT /v1/members/new@example.com {"role":"admin"}`, 200, "!invited")
	p.expect("stranger", "GET /v1/sent-invitations", 200, `"items":[]`)
	p.issue("stranger", token)
	p.expect("stranger", "DELETE /v1/members/stranger@example.com", 204)

	p.expect("operator", `PUT /v1/users/new@example.com/memberships {"workspace":"Acme","role":"viewer"}`, 200)
	p.issue("operator", `POST /v1/tokens {"name":"own","user":"new@example.com"}`)
	p.expect("early", token, 422, "invitation_pending")
	p.expect("own", "GET /v1/invitations", 200, `"workspace":"Other"`, `"enrolled":true`)
	p.expect("own", "DELETE /v1/invitations/Other", 204)
	p.expect("early", "GET /v1/zones", 401)
}

func TestIssuedTokensNameTheirIssuer(t *testing.T) {
	p := newSuitePlane(t)
	p.publish("first")
	const issued = "editor@example.com (token issued by admin@example.com)"
	p.issue("admin", `POST /v1/members/editor@example.com/tokens {"name":"issued"}`)
	p.issue("issued", `POST /v1/tokens {"name":"child"}`)
	p.expect("child", `POST /v1/zones/example.com/records {"name":"a","type":"A","content":"192.0.2.1"}`, 201)
	p.expect("admin", "GET /v1/audit?limit=1", 200, `"actor":"`+issued+`"`)
	p.expect("operator", "GET /v1/config/plan?verbose=true", 200, issued)
	for actor, want := range map[string]string{"editor@example.com": issued, "Admin@example.com": issued, "dmin@example.com": "!record.add", "%25": "!record.add"} {
		p.expect("admin", "GET /v1/audit?actor="+actor, 200, want)
	}

	// A chain of issued tokens does not hide the admin who began it.
	for _, step := range [][2]string{{"admin", "one"}, {"one", "two"}, {"two", "three"}} {
		p.expect("admin", `PUT /v1/members/`+step[1]+`@example.com {"role":"admin"}`, 200)
		p.issue(step[0], `POST /v1/members/`+step[1]+`@example.com/tokens {"name":"`+step[1]+`"}`)
	}
	p.issue("three", `POST /v1/members/three@example.com/tokens {"name":"again"}`)
	p.expect("again", `POST /v1/zones {"name":"example.net"}`, 201)
	p.expect("admin", "GET /v1/audit?limit=1&actor=two@example.com", 200, "three@example.com (token issued by two@example.com via admin@example.com)")

	p.issue("operator", `POST /v1/members/editor@example.com/tokens {"name":"deploy","scope":{"actions":["publish"]}}`)
	p.expect("deploy", `POST /v1/config/apply {"scope":{"zones":["example.com"]}}`, 200)
	p.expect("viewer", "GET /v1/changes", 200, `"author":"editor@example.com (token issued by operator@example.com)"`)
}

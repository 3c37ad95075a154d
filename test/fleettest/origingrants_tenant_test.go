package fleettest_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
)

const copyURL = "http://www.beta.example/"

// startWithNewTenant publishes the operator's site with a password, and then creates the workspace Beta.
func startWithNewTenant(t *testing.T) (operator, beta fleet, origin string) {
	operator = startFleet(t, 1)
	origin = operator.Origin("salaries")
	operator.force("site add open.example.com --no-tls --origin http://" + operator.Origin("open"))
	operator.force("site add hr.example.com --no-tls --forward-auth http://" + operator.Serve(":0", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusUnauthorized)
	}) + " --origin http://" + origin)

	operator.succeeds("workspace create Beta")
	operator.succeeds("user grant operator@example.com Beta admin")
	token, err := operator.API.CreateToken(t.Context(), client.NewToken{Name: "beta", Workspace: "Beta"})
	operator.Must(token, err)
	beta = operator
	beta.token = token.Secret
	return operator, beta, origin
}

func TestNewWorkspaceNeedsAGrantForAPrivateOrigin(t *testing.T) {
	simulate(t, func(t *testing.T) {
		operator, beta, origin := startWithNewTenant(t)
		operator.matches("origin-grant list", "private +Acme", "!Beta")
		add := "site add www.beta.example --no-tls --now --origin http://" + origin
		beta.isRefused(add, "not granted to the workspace", "origin-grant add private")

		// The first workspace keeps its origins, and can deploy to new ones.
		elapse(5 * time.Second)
		operator.succeeds("site set open.example.com --now --origin http://" + operator.Origin("open"))
		operator.strangerGets("http://open.example.com/", http.StatusOK)

		// With the grant, sharing an origin still needs consent.
		operator.succeeds("origin-grant add private Beta")
		beta.succeeds(strings.Replace(add, " --now", "", 1))
		accept := operator.isRefused("apply --safe", "another workspace uses the private origin "+origin)
		operator.isRefused("apply", "interrupt")
		operator.strangerGets(copyURL, http.StatusNotFound)
		operator.succeeds("apply --safe" + accept)
		operator.strangerGets(copyURL, http.StatusOK)

		// Nodes enforce a revocation, also after a restart without the control plane.
		operator.matches("origin-grant rm private Beta", `workspace "Beta" loses origin`)
		elapse(5 * time.Second)
		operator.strangerGets(copyURL, http.StatusBadGateway)
		operator.Disconnect("edge-1")
		operator.Nodes[0].Stop()
		operator.Nodes[0].Start()
		operator.strangerGets(copyURL, http.StatusBadGateway)
		operator.strangerGets("http://open.example.com/", http.StatusOK)
	})
}

func TestNewZoneIsTestedBesideANewTenant(t *testing.T) {
	simulate(t, func(t *testing.T) {
		operator, _, origin := startWithNewTenant(t)
		service := operator.Serve(":0", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) })
		elapse(5 * time.Second)
		add := "site add www.new.example --no-tls --now --origin http://" + origin + " --forward-auth http://" + service
		operator.matches(add+" --dry-run", "a stranger gets 401")
		operator.matches(add, "a stranger gets 401")
	})
}

func TestEmptyLimitOfAKeyIsRefused(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startWiki(t)
		const exitUsage = 2
		for _, flag := range []string{"--name", "--type"} {
			_, stderr := f.gdn(exitUsage, "tsig", "add", "example.com", "acme", "--allow", "update", flag+"=")
			wantText(t, stderr, flag+" is empty")
		}
		f.matches("tsig list example.com", "!acme")
	})
}

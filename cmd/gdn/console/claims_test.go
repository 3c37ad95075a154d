package console_test

import (
	"testing"
	"testing/synctest"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

func TestZoneOwnershipPages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, ctx := rig.NewFleet(t, 0), t.Context()
		signIn := func(token string) *visitor {
			v := newVisitor(t, f.URL, f.HTTP.Transport)
			v.get("/sign-in").submit("token", "token", token).want(303)
			return v
		}
		workspace := must(f.API.CreateWorkspace(ctx, client.NewWorkspace{Name: "Other", Plan: "standard"}))
		must(f.API.CreateUser(ctx, client.NewUser{Email: "other@example.net"}))
		check(f.API.SetMembership(ctx, "other@example.net", client.Membership{Workspace: workspace.ID, Role: "editor"}))
		operator := signIn(f.Token)
		tenant := signIn(must(f.API.CreateToken(ctx, client.NewToken{Name: "other", User: "other@example.net", Workspace: workspace.ID})).Secret)

		tenant.get("/new/zone").submit("zone", "name", "example.com").want(303)
		overview := tenant.get(example+"/overview").want(200, "<code>_guardyn-challenge.example.com</code>", "<code>guardyn-zone=")
		overview.submit("check").want(200, "has not shown that it owns example.com")
		overview.submit("prove").want(200, "Could not look up", "!gdn ") // the fleet has no resolver
		tenant.get("/claims").want(200, "Unverified", "!Approve", "!Transfer")

		operator.get("/claims").submit("approve").want(303)
		tenant.get(example+"/overview").want(200, "!_guardyn-challenge")
		operator.get("/claims").submit("transfer", "zone", "example.com", "to", "Nobody").want(200, "Nobody")
		operator.get("/claims").submit("transfer", "zone", "example.com", "to", "Acme").want(303)
		tenant.get(example + "/overview").want(404)

		check(f.API.DeleteZone(ctx, "example.com"))
		tenant.get("/claims").want(200, "No unverified zones")
		operator.get("/claims").want(200, "Reserved").submit("release").want(303)
		operator.get("/claims").want(200, "No unverified zones")
	})
}

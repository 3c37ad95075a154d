package console_test

import "testing"

func TestOriginGrantsPage(t *testing.T) {
	v := newPlane(t).signIn("operator")
	empty := v.get("/origin-grants").want(200, "No grants")
	empty.submit("grant", "range", "192.0.2.0/24", "workspaces", "Northwind").want(200, `id="grant-range-note"`, "public addresses")
	empty.submit("grant", "range", "10.1.0.0/16", "workspaces", "Nobody").want(200, `class="error" id="grant-workspaces-note"`)
	empty.submit("grant", "range", "10.1.0.0/16", "workspaces", "Northwind").want(303)
	v.get("/origin-grants").want(200, "!No grants", "Unusable until").submit("delete").want(303)
	v.get("/origin-grants").want(200, "No grants", "every workspace with the grant private can use it")

	empty.submit("grant", "range", "/srv/www", "workspaces", "Northwind").want(303)
	v.get("/origin-grants").submit("delete").want(303)
	v.get("/origin-grants").want(200, "Closed until you grant it again", "!can use it")
}

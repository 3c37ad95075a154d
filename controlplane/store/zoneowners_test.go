package store_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/ownership"
	"github.com/guardyn-edge/guardyn/protocol/managed"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

func TestOwnersOfZonesThatShareResourcesArePublished(t *testing.T) {
	url := databases[0].made(t)
	ctx, db := t.Context(), open(t, url)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	svc := planeOn(t, db)
	first, err := access.Bootstrap(ctx, db, time.Now(), "operator@example.com", "Acme")
	must(err)
	p, err := svc.Access().Auth.Authenticate(ctx, first.Token.Secret)
	must(err)
	for name, r := range map[string]edit.RecordInput{
		"plain.example":   {Name: "www", Type: "CNAME", Content: "example.net."},
		"pool.example":    {Name: "www", Type: "A", Content: "192.0.2.1"},
		"proxied.example": {Name: "www", Type: "A", Content: "192.0.2.1", Proxied: true},
		"alias.example":   {Name: "www", Type: "ALIAS", Content: "example.net."},
		"apex.example":    {Name: "@", Type: "CNAME", Content: "example.net."},
	} {
		_, err = svc.Edit().Zones.CreateZone(ctx, p, name)
		must(err)
		_, err = svc.Edit().Records.AddRecord(ctx, p, name, r)
		must(err)
	}
	_, err = edit.ObjectsOf(svc.Edit().Zones, kinds.Pool).Put(ctx, p, "pool.example", "main", zone.Pool{Origins: []zone.Origin{{Name: "a", Address: "192.0.2.1:80"}}}, model.Any)
	must(err)
	owners := db.Tables().ZoneOwners
	publish := func(lifetime time.Duration, limit, want int) {
		t.Helper()
		if n, err := owners.PublishZoneOwners(ctx, lifetime, limit); err != nil || n != want {
			t.Fatalf("wrote %d records, want %d: %v", n, want, err)
		}
	}
	publish(time.Hour, 9, 0) // one workspace

	before, err := owners.LastEdit(ctx)
	must(err)
	beta, err := svc.Access().Workspaces.CreateWorkspace(ctx, p, "beta", "standard")
	must(err)
	if after, err := owners.LastEdit(ctx); err != nil || after == before {
		t.Errorf("the last edit is still %d: %v", after, err)
	}
	publish(ownership.Lifetime, 9, 0) // they precede the workspace
	const longer = 3 * ownership.Lifetime
	publish(longer, 1, 1)
	publish(longer, 9, 3)
	publish(longer, 9, 0)

	transfer := `UPDATE edge.zone SET workspace_id = $1 WHERE name = 'pool.example'`
	if databases[0].name == "SQLite" {
		transfer = strings.ReplaceAll(transfer, "edge.", "")
	}
	_, err = databases[0].raw(t, url).ExecContext(ctx, transfer, beta.ID)
	must(err)
	publish(time.Hour, 9, 1)
	page, err := db.Certificates().RecordsAfter(ctx, 0, 10)
	page.Records = slices.DeleteFunc(page.Records, func(r seal.ManagedRecord) bool { return r.Kind != managed.KindOwner })
	if err != nil || len(page.Records) != 4 || page.Records[0].Value[managed.FieldWorkspace] != p.Workspace ||
		page.Records[3].Value[managed.FieldWorkspace] != beta.ID {
		t.Errorf("got %+v, %v", page, err)
	}
}

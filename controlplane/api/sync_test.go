package api_test

import (
	"bufio"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

const (
	syncA   = "zone: a.example\nrecords: {www: {A: [192.0.2.1]}}\nlists: {old: {kind: ip}}\nsettings: {always_https: true}\n"
	syncB   = "zone: b.example\nrecords: {www: {A: [192.0.2.1]}}\n"
	syncC   = "zone: c.example\nrecords: {www: {A: [192.0.2.1]}}\n"
	editedA = "zone: a.example\nrecords: {www: {A: [192.0.2.2]}}\nlists: {new: {kind: ip}}\n"
)

// syncOf returns a request that allows every removal.
func syncOf(texts ...string) client.SyncRequest {
	r := client.SyncRequest{Prune: true, YesDelete: true}
	for i, text := range texts {
		r.Files = append(r.Files, client.SyncFile{Name: fmt.Sprintf("%d.yaml", i), YAML: text})
	}
	return r
}

func (p *plane) sync(as string, r client.SyncRequest) (*client.SyncResult, error) {
	return p.client(as).Sync(p.t.Context(), r)
}

// unchanged checks that f leaves the zones, their content and the audit log as they were.
func (p *plane) unchanged(f func()) {
	p.t.Helper()
	state := func() (out []string) {
		for _, path := range []string{"zones", "audit", "zones/a.example/records", "zones/a.example/lists", "zones/a.example/settings"} {
			out = append(out, p.request("admin", "GET", "/v1/"+path, "").body)
		}
		return out
	}
	before := state()
	f()
	if diff := cmp.Diff(before, state()); diff != "" {
		p.t.Errorf("something was saved:\n%s", diff)
	}
}

func (p *plane) syncFails(r client.SyncRequest, status int, code string) (e *client.Error) {
	p.t.Helper()
	p.unchanged(func() {
		_, err := p.sync("editor", r)
		e = wantProblem(p.t, err, status, code)
	})
	return e
}

func TestSync(t *testing.T) { testSync(t, migratedSQLite.URL) }

func testSync(t *testing.T, url func(testing.TB) string) {
	for name, test := range map[string]func(*testing.T, *plane){
		"audit": syncAudit, "failure part-way": syncFailsPartWay, "guards": syncGuards, "tenants": syncTenants,
		"stale": syncStale, "concurrent": syncConcurrent, "invalid": syncInvalid,
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlane(t, func(c *planeConfig) { c.url = url(t) })
			_, err := p.sync("editor", syncOf(syncA, syncB))
			p.must(err)
			test(t, p)
		})
	}
}

func syncAudit(t *testing.T, p *plane) {
	b, err := p.client("viewer").Zone(t.Context(), "b.example")
	p.must(err)
	r := syncOf(editedA, syncC)
	p.unchanged(func() {
		diff, err := p.client("viewer").SyncDiff(t.Context(), r)
		p.must(err)
		r.Expected = diff.Fingerprints
	})
	for _, want := range []bool{true, false} { // the retry has nothing to do
		if res, err := p.sync("editor", r); err != nil || res.Synced != want {
			t.Fatalf("got %+v, %v; want synced %v", res, err, want)
		}
	}
	want := []string{
		`zone.create c.example`,
		`zone.import c.example {"added":1,"after":["www.c.example A 192.0.2.1 ttl 300"],"before":[],"removed":0,"updated":0}`,
		`zone.import a.example {"added":1,"after":["www.a.example A 192.0.2.2 ttl 300"],"before":["www.a.example A 192.0.2.1 ttl 300"],"removed":1,"replace":true,"updated":0}`,
		`list.put a.example new {"after":{"kind":"ip"}}`,
		`settings.put a.example {"after":{},"before":{"always_https":true}}`,
		`list.delete a.example old {"before":{"kind":"ip"}}`,
		`zone.delete b.example {"zone_id":"` + b.ID + `"}`,
	}
	entries, err := p.store.ListAudit(t.Context(), "", model.Page{Limit: len(want)})
	p.must(err)
	var got []string
	for _, e := range slices.Backward(entries) {
		got = append(got, strings.TrimSpace(e.Action+" "+e.Target+" "+e.Detail))
		if e.Actor != "editor@example.com" {
			t.Errorf("%s has actor %q", e.Action, e.Actor)
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func syncFailsPartWay(t *testing.T, p *plane) {
	// A foreign key makes the last step fail, after one zone was created and another edited.
	table := "zone"
	if p.store.Kind() == "postgres" {
		table = "edge.zone"
	}
	writer, _ := p.store.Pools()
	_, err := writer.ExecContext(t.Context(), `CREATE TABLE pin (id TEXT REFERENCES `+table+` (id))`)
	p.must(err)
	_, err = writer.ExecContext(t.Context(), `INSERT INTO pin SELECT id FROM `+table+` WHERE name = 'b.example'`)
	p.must(err)
	p.syncFails(syncOf(editedA, syncC), 500, "internal")
}

func syncGuards(_ *testing.T, p *plane) {
	r := syncOf(editedA, syncB)
	r.Prune = false
	p.syncFails(r, 409, "prune_required")
	for _, r := range []client.SyncRequest{syncOf(syncA), syncOf(syncA, "zone: b.example")} {
		r.YesDelete = false
		p.syncFails(r, 409, "mass_removal")
	}
	p.syncFails(syncOf(), 422, "problems")
}

func syncTenants(t *testing.T, p *plane) {
	p.unchanged(func() {
		_, err := p.sync("stranger", syncOf("zone: z.example"))
		p.must(err)
		p.approve("z.example")
		diff, err := p.client("stranger").SyncDiff(t.Context(), syncOf("zone: a.example", "zone: z.example"))
		p.must(err)
		if d := cmp.Diff([]client.SyncZone{{Zone: "a.example", Sign: "+"}}, diff.Zones); d != "" {
			t.Errorf("the diff reveals another workspace:\n%s", d)
		}
	})
	for name, code := range map[string]string{"z.example": "zone_taken", "sub.z.example": "zone_not_delegated"} {
		if e := p.syncFails(syncOf(editedA, syncC, "zone: "+name), 422, "problems"); e.Errors[0].Code != code {
			t.Errorf("%s: got %+v, want %s", name, e.Errors, code)
		}
	}
}

func syncStale(t *testing.T, p *plane) {
	ctx, c := t.Context(), p.client("editor")
	r := syncOf(editedA)
	for _, concurrent := range []client.SyncRequest{
		syncOf(syncA, syncB+"lists: {theirs: {kind: ip}}"),        // edits a zone that r deletes
		syncOf(syncA, syncB+"lists: {theirs: {kind: ip}}", syncC), // creates one
	} {
		diff, err := c.SyncDiff(ctx, r)
		p.must(err)
		r.Expected = diff.Fingerprints
		_, err = c.Sync(ctx, concurrent)
		p.must(err)
		p.syncFails(r, 412, "precondition_failed")
		r.Expected = nil
	}
	// The transaction checks again, for edits made after the server's comparison.
	editor, err := p.svc.Access().Auth.Authenticate(ctx, p.tokens["editor"])
	p.must(err)
	rows, err := p.store.ListZones(ctx, editor.Workspace, model.Page{Limit: 2})
	p.must(err)
	rows[1].Revision--
	p.unchanged(func() {
		err := p.store.ChangeZones(ctx, editor.Workspace, []model.ZoneChange{{Zone: rows[0], Delete: true}, {Zone: rows[1], Delete: true}})
		if !errors.Is(err, model.ErrConflict) {
			t.Errorf("got %v, want a conflict", err)
		}
	})
}

func syncConcurrent(t *testing.T, p *plane) {
	c := p.client("editor")
	requests := make([]client.SyncRequest, 6)
	for i := range requests {
		extra := fmt.Sprintf("cache_policy: {default_ttl: %dm}", i+11)
		requests[i] = syncOf(syncA+extra, syncB+extra)
		diff, err := c.SyncDiff(t.Context(), requests[i])
		p.must(err)
		requests[i].Expected = diff.Fingerprints
	}
	errs := make([]error, len(requests))
	var wg sync.WaitGroup
	for i, r := range requests {
		wg.Go(func() { _, errs[i] = c.Sync(t.Context(), r) })
	}
	wg.Wait()
	winner := slices.Index(errs, nil)
	if winner < 0 {
		t.Fatalf("every sync failed: %v", errs)
	}
	for _, err := range slices.Delete(errs, winner, winner+1) {
		wantProblem(t, err, 412, "precondition_failed")
	}
	if diff, err := c.SyncDiff(t.Context(), requests[winner]); err != nil || len(diff.Zones) != 0 {
		t.Errorf("the zones differ from the successful sync: %+v, %v", diff, err)
	}
}

func syncInvalid(t *testing.T, p *plane) {
	passphraseKey := fmt.Sprintf("zone: c.example\ntls_hosts: {www: {certificate: %q, sealed_key: %q}}",
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("abc")}),
		pem.EncodeToMemory(&pem.Block{Type: "AGE ENCRYPTED FILE", Bytes: []byte("age-encryption.org/v1\n-> scrypt salt 18\nkey\n--- mac\n")}))
	for _, tt := range []struct{ text, want string }{
		{"zone: c.example\nrecords:\n  www: {A: [x]}", "1.yaml: line 3: record www A"},
		{"zone: c.example\nfunctions: {f: {module_file: f.wasm}}", "1.yaml: line 2: function f: module_file needs a directory"},
		{syncA, "already defined in 0.yaml"},
		{"zone: example", "public suffix"},
		{"", "exactly one of yaml and json"},
		{syncC + strings.Repeat("\n", 1<<20), "larger than 1 MiB"},
		{passphraseKey, "TLS host www.c.example: sealed_key is not encrypted for an X25519 recipient"},
	} {
		r := syncOf(editedA, tt.text)
		_, dry := p.client("viewer").SyncDiff(t.Context(), r)
		for _, e := range []*client.Error{problem(t, dry), p.syncFails(r, 422, "problems")} {
			if !strings.Contains(e.Error(), tt.want) {
				t.Errorf("got %v, want %q", e, tt.want)
			}
		}
	}
}

func TestSyncLimits(t *testing.T) {
	p := newPlane(t)
	const file = `{"name":"a","json":{"zone":"a.example"}}`
	for _, tt := range []struct{ body, want string }{
		{`{"files":[` + file + `]}` + strings.Repeat(" ", model.MaxImport), `"sign":"+"`},
		{`{"files":[` + strings.Repeat("{},", gitops.MaxFiles) + file + `]}`, "more than 100000 files"},
		{`{"files":[{"name":"a","yml":""}]}`, "unknown_member"},
	} {
		if a := p.request("viewer", "POST", "/v1/sync/diff", tt.body); !strings.Contains(a.body, tt.want) {
			t.Errorf("got %.300s, want %s", a.body, tt.want)
		}
	}
	if a := p.request("editor", "POST", "/v1/sync", "", "Content-Length: 268435457"); a.status != 413 {
		t.Errorf("a body over the limit: %s", a.wire)
	}
}

func TestStalledHugeSyncDoesNotBlockAnother(t *testing.T) {
	p := newPlane(t)
	for _, want := range []int{http.StatusContinue, http.StatusContinue} {
		conn, err := net.Dial("tcp", p.addr)
		p.must(err)
		t.Cleanup(func() { conn.Close() })
		fmt.Fprintf(conn, "POST /v1/sync HTTP/1.1\r\nHost: api\r\nAuthorization: Bearer %s\r\n"+
			"Expect: 100-continue\r\nContent-Length: %d\r\n\r\n", p.tokens["editor"], model.MaxImport+1)
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		p.must(err)
		if resp.StatusCode != want {
			t.Fatalf("status %d, want %d", resp.StatusCode, want)
		}
	}
	_, err := p.sync("editor", syncOf(syncA))
	p.must(err)
}

func TestEveryKindHasRoutes(t *testing.T) {
	routes := newPlane(t).document("viewer")
	for _, k := range kinds.All() {
		if routes["GET /v1/zones/{zone}/"+k.Segment()] == nil {
			t.Errorf("kind %s is missing from objectRoutes", k.ID)
		}
	}
}

package api_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/guardyn-edge/guardyn/api/client"
)

const exampleZone = "/v1/zones/example.com"

func (p *plane) addTXT(name, content string) *client.Record {
	p.t.Helper()
	r, err := p.client("editor").AddRecord(p.t.Context(), "example.com", client.RecordEdit{Name: name, Type: "TXT", Content: content})
	p.must(err)
	return r
}

func TestRecordCursorsSurviveEdits(t *testing.T) {
	p := newSuitePlane(t)
	p.expect("editor", `POST /v1/zones {"name":"example.com"}`, 201)
	var ids []string
	for i := range 6 {
		ids = append(ids, p.addTXT(fmt.Sprint("a", i/2), fmt.Sprint(i)).ID)
	}
	for i := range 4 {
		ids = append(ids, p.addTXT("long", strings.Repeat("x", 9000)+fmt.Sprint(i)).ID)
	}
	var next string
	page := func(want ...string) {
		t.Helper()
		l, err := p.client("viewer").Records(t.Context(), "example.com", client.RecordFilter{}, client.PageOptions{Limit: len(want), Cursor: next})
		p.must(err)
		if !slices.EqualFunc(l.Items, want, func(r client.Record, id string) bool { return r.ID == id }) {
			t.Fatalf("page %.20v, want %v", l.Items, want)
		}
		next = l.Next
	}
	page(ids[:3]...)
	p.expect("editor", "PUT "+exampleZone+"/records/"+ids[2]+` {"name":"zz","type":"TXT","content":"moved"}`, 200)
	page(ids[3:5]...)
	p.expect("editor", "DELETE "+exampleZone+"/records/"+ids[4], 204)
	page(ids[5:7]...)
	page(ids[7])
	p.expect("editor", "DELETE "+exampleZone+"/records/"+ids[7], 204)
	page(ids[6], ids[8], ids[9], ids[2]) // a long value is cut short in the cursor, so one record repeats
}

func TestCursorsSurviveDeletedRows(t *testing.T) {
	p := newSuitePlane(t)
	ctx, op := t.Context(), p.client("operator")
	tokens, err := op.Tokens(ctx, client.TokenOptions{All: true, PageOptions: client.PageOptions{Limit: 1}})
	p.must(err)
	p.expect("operator", "DELETE /v1/nodes/"+tokens.Items[0].Node, 204)
	p.expect("operator", "GET /v1/tokens?all=true&cursor="+tokens.Next, 200, `"viewer"`, p.nodes["node"])

	p.publish("first")
	for _, path := range []string{"/v1/audit", exampleZone + "/purges"} {
		for range 2 {
			p.expect("admin", "POST "+exampleZone+`/purges {"kind":"all"}`, 201)
		}
		var first, both client.Page[struct{ ID string }]
		p.must(json.Unmarshal([]byte(p.expect("admin", "GET "+path+"?limit=1", 200).body), &first))
		p.must(json.Unmarshal([]byte(p.expect("admin", "GET "+path+"?limit=2", 200).body), &both))
		p.expect("admin", "GET "+path+"?limit=1&cursor="+first.Next, 200, both.Items[1].ID)
	}
	purges, err := op.Purges(ctx, "example.com", client.PageOptions{Limit: 1})
	p.must(err)
	p.exec("UPDATE " + p.table("purge_log") + " SET floor = head, floor_id = head_id")
	p.exec("DELETE FROM " + p.table("purge"))
	p.expect("admin", "GET "+exampleZone+"/purges?cursor="+purges.Next, 200, `"items":[]`)
}

func (p *plane) exec(statement string) {
	p.t.Helper()
	writer, _ := p.store.Pools()
	_, err := writer.ExecContext(p.t.Context(), statement)
	p.must(err)
}

func (p *plane) table(name string) string {
	if fmt.Sprint(p.store.Kind()) == "sqlite" {
		return name
	}
	return "edge." + name
}

func TestRecordSetResource(t *testing.T) {
	p := newSuitePlane(t)
	p.publish("first")
	ctx, c := t.Context(), p.client("editor")
	put := func(o client.WriteOptions, contents ...string) (int64, error) {
		_, tag, err := c.PutRecordSet(ctx, "example.com", "*.a", "txt", client.RecordSetValue{Contents: contents, TTL: 60}, o)
		return tag, err
	}
	const set = exampleZone + "/record-sets/*.a.example.com./TXT"
	p.expect("viewer", "GET "+set, 404)
	first, err := put(client.WriteOptions{IfAbsent: true}, "b", "a")
	p.must(err)
	_, err = put(client.WriteOptions{IfAbsent: true}, "c")
	wantProblem(t, err, 412, "precondition_failed")
	if a := p.request("editor", "POST", exampleZone+"/record-sets", `{"name":"*.a","type":"TXT","contents":["c"]}`, "If-None-Match: *"); a.status != 412 {
		t.Errorf("POST with If-None-Match: %s", a.wire)
	}

	p.addTXT("other", "does not change the tag")
	read := p.expect("viewer", "GET "+set, 200, `"contents":["a","b"]`, `"ttl":60`)
	p.expect("editor", "PUT "+set+" "+read.body, 200, read.body)
	p.expect("editor", "PUT "+set+` {"name":"www","contents":["c"]}`, 422, "name_mismatch")
	p.expect("editor", "PUT "+set+` {"contents":[]}`, 422)
	p.expect("viewer", "GET "+exampleZone+"/record-sets/@/NOSUCH", 422)
	p.expect("stranger", "GET "+set, 404)
	if _, tag, err := c.RecordSet(ctx, "example.com", "*.a", "TXT"); err != nil || tag != first {
		t.Fatalf("tag %d, want %d: %v", tag, first, err)
	}

	tags := make([]int64, 4)
	var writers sync.WaitGroup
	for i := range tags {
		writers.Go(func() { tags[i], _ = put(client.WriteOptions{IfRevision: first}, fmt.Sprint(i)) })
	}
	writers.Wait()
	if tags = slices.DeleteFunc(tags, func(tag int64) bool { return tag == 0 }); len(tags) != 1 {
		t.Fatalf("%d writes succeeded with one tag", len(tags))
	}
	wantProblem(t, c.DeleteRecordSet(ctx, "example.com", "*.a", "TXT", client.WriteOptions{IfRevision: first}), 412, "precondition_failed")
	p.must(c.DeleteRecordSet(ctx, "example.com", "*.a", "TXT", client.WriteOptions{IfRevision: tags[0]}))
	p.expect("editor", "DELETE "+set, 404)
	_, err = put(client.WriteOptions{IfRevision: tags[0]}, "c")
	wantProblem(t, err, 412, "precondition_failed")
}

func TestSingleRecordsAreReadWithoutTheirZone(t *testing.T) {
	p := newSuitePlane(t)
	p.publish("first")
	r := p.addTXT("a", "1")
	// Any read of the whole zone fails on this row.
	p.exec("UPDATE " + p.table("record") + " SET name = '..' WHERE type = 1")
	p.expect("viewer", "GET "+exampleZone+"/records", 500)
	tag := p.expect("viewer", "GET "+exampleZone+"/records/"+strings.ToUpper(r.ID), 200).header.Get("ETag")
	if a := p.request("editor", "DELETE", exampleZone+"/records/"+r.ID, "", "If-Match: "+tag); a.status != 204 {
		t.Error(a.wire)
	}
	p.expect("editor", "POST "+exampleZone+`/record-sets {"name":"a","type":"TXT","contents":["2"]}`, 200)
	p.expect("viewer", "GET "+exampleZone+"/record-sets/a/TXT", 200)
}

func TestRecordIDsSurviveDiscard(t *testing.T) {
	p := newSuitePlane(t)
	p.publish("first")
	changed, renamed, deleted := p.addTXT("a", "1"), p.addTXT("a", "2"), p.addTXT("b", "3")
	p.publish("second")
	published := p.expect("viewer", "GET "+exampleZone+"/records", 200).body
	for _, content := range []string{"4", "5"} {
		p.expect("editor", "PUT "+exampleZone+"/records/"+changed.ID+` {"name":"a","type":"TXT","content":"`+content+`"}`, 200)
	}
	p.expect("editor", "PUT "+exampleZone+"/records/"+renamed.ID+` {"name":"c","type":"A","content":"192.0.2.1"}`, 200)
	p.expect("editor", "DELETE "+exampleZone+"/records/"+deleted.ID, 204)
	p.expect("editor", "POST "+exampleZone+"/discard {}", 200)
	p.expect("viewer", "GET "+exampleZone+"/records", 200, published)

	// Old IDs are forgotten after 1,000 edits.
	p.expect("editor", "DELETE "+exampleZone+"/records/"+deleted.ID, 204)
	p.exec("UPDATE " + p.table("zone") + " SET revision = revision + 999")
	p.expect("editor", "DELETE "+exampleZone+"/records/"+changed.ID, 204)
	p.expect("editor", "POST "+exampleZone+"/discard {}", 200)
	p.expect("viewer", "GET "+exampleZone+"/records", 200, changed.ID, "!"+deleted.ID)
}

func TestETagsAreNotReusedByANewZone(t *testing.T) {
	p := newSuitePlane(t)
	const list = exampleZone + "/lists/office"
	seen := map[string]bool{}
	for _, create := range []string{
		`POST /v1/zones {"name":"example.com"}`, `POST /v1/zones {"name":"example.com"}`,
		`POST /v1/sync {"files":[{"name":"f","yaml":"zone: example.com"}]}`,
		"POST " + exampleZone + "/discard {}", "POST " + exampleZone + "/discard {}",
	} {
		request := strings.SplitN(create, " ", 3)
		if a := p.request("editor", request[0], request[1], request[2]); a.status > 201 {
			t.Fatal(a.wire)
		}
		tag := p.expect("editor", "PUT "+list+` {"kind":"ip","items":["192.0.2.1"]}`, 200).header.Get("ETag")
		if seen[tag] {
			t.Fatalf("%s reuses the ETag %s", create, tag)
		}
		if seen[tag] = true; len(seen) == 1 {
			p.publish("first")
		}
		p.expect("editor", "DELETE "+exampleZone, 204)
	}
	p.expect("stranger", `POST /v1/zones {"name":"example.com"}`, 201, `"revision":1,`)
}

func TestCreatesHonourIdempotencyKeys(t *testing.T) {
	p := newSuitePlane(t)
	for i, create := range [][2]string{
		{"/v1/zones", `{"name":"example.com"}`},
		{exampleZone + "/records", `{"name":"a","type":"TXT","content":"1"}`},
		{exampleZone + "/purges", `{"kind":"all"}`},
		{"/v1/sites", `{"host":"www.example.com","origins":["origin.example.net:80"]}`},
		{"/v1/workspaces", `{"name":"New","plan":"standard"}`},
		{"/v1/users", `{"email":"new@example.com"}`},
		{"/v1/tokens", `{"name":"new"}`},
		{"/v1/members/viewer@example.com/tokens", `{"name":"new"}`},
		{"/v1/nodes", `{"name":"new","cohort":true}`},
	} {
		key := fmt.Sprint("Idempotency-Key: key", i)
		attempts := make([]answer, 4)
		var clients sync.WaitGroup
		for n := range attempts[1:] {
			clients.Go(func() { attempts[n+1] = p.request("operator", "POST", create[0], create[1], key) })
		}
		clients.Wait()
		attempts[0] = p.request("operator", "POST", create[0], " "+create[1], key)
		for n, a := range attempts {
			if n > 0 && strings.Contains(a.body, "idempotency_key_in_use") {
				continue // the first attempt was slow to store its response
			}
			if a.status > 201 || a.body != attempts[0].body || a.header.Get("ETag") != attempts[0].header.Get("ETag") {
				t.Errorf("%s: %s\ndiffers from %s", create[0], a.wire, attempts[0].wire)
			}
		}
		if attempts[0].header.Get("Idempotent-Replayed") != "true" {
			t.Errorf("%s: the retry is not marked", create[0])
		}
		if a := p.request("operator", "POST", "/v1/zones", `{"name":"other.example"}`, key); !strings.Contains(a.body, "idempotency_key_reused") {
			t.Errorf("another request with the key of %s: %s", create[0], a.wire)
		}
	}
}

func TestIdempotentTokenCreation(t *testing.T) {
	p := newSuitePlane(t)
	create := func(as string) (*client.CreatedToken, error) {
		return p.client(as).WithIdempotencyKey("key").CreateToken(t.Context(), client.NewToken{Name: "new"})
	}
	p.exec("ALTER TABLE " + p.table("audit") + " RENAME TO broken")
	_, err := create("admin")
	p.exec("ALTER TABLE " + p.table("broken") + " RENAME TO audit")
	wantProblem(t, err, 500, "internal")

	own, err := create("admin")
	p.must(err)
	if other, err := create("stranger"); err != nil || other.ID == own.ID {
		t.Fatalf("another tenant with the same key got %+v, %v", other, err)
	}
	writer, _ := p.store.Pools()
	var stored []byte
	p.must(writer.QueryRowContext(t.Context(), "SELECT response FROM "+p.table("request_key")+" WHERE user_id = $1", own.User).Scan(&stored))
	if len(stored) == 0 || strings.Contains(string(stored), own.Secret) {
		t.Errorf("stored response: %q", stored)
	}
}

func TestCreateIsNotRepeatedIfItsResponseWasLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlane(t, inMemory)
		c := p.client("admin").WithIdempotencyKey("key")
		first, err := c.CreateToken(t.Context(), client.NewToken{Name: "new"})
		p.must(err)
		p.exec("UPDATE request_key SET response = NULL") // as if the process had died before storing it
		_, err = c.CreateToken(t.Context(), client.NewToken{Name: "new"})
		wantProblem(t, err, 409, "idempotency_key_in_use")
		if n := strings.Count(p.expect("admin", "GET /v1/tokens", 200).body, `"new"`); n != 1 {
			t.Errorf("%d tokens were created", n)
		}
		p.exec("UPDATE request_key SET at = 1")
		if again, err := c.CreateToken(t.Context(), client.NewToken{Name: "new"}); err != nil || again.ID == first.ID {
			t.Errorf("with an expired key: %+v, %v", again, err)
		}
	})
}

func TestSingleDirectoryItems(t *testing.T) {
	p := newSuitePlane(t)
	ctx, op := t.Context(), p.client("operator")
	id := p.issue("admin", `POST /v1/tokens {"name":"new"}`)
	w, err1 := op.Workspace(ctx, "Other")
	u, err2 := op.User(ctx, "Viewer@example.com")
	m, err3 := op.Member(ctx, "editor@example.com")
	n, err4 := op.Node(ctx, p.nodes["node2"])
	k, err5 := op.Token(ctx, id)
	p.must(errors.Join(err1, err2, err3, err4, err5))
	if got := fmt.Sprintln(w.Name, u.Email, m.Role, n.Name, k.Name); got != "Other viewer@example.com editor node2 new\n" {
		t.Error(got)
	}
	p.expect("stranger", "GET /v1/tokens/"+id, 404)
	p.expect("stranger", "GET /v1/members/editor@example.com", 404)
	for _, collection := range strings.Fields("workspaces users members nodes tokens") {
		p.expect("operator", "GET /v1/"+collection+"/none@example.com", 404, "!nothing at this path")
	}
}

func TestResponseSchemasAllowNewFields(t *testing.T) {
	var doc struct {
		Components struct {
			Schemas map[string]map[string]any
		}
	}
	p := newPlane(t)
	p.must(json.Unmarshal([]byte(p.expect("operator", "GET /openapi.json", 200).body), &doc))
	for name, closed := range map[string]bool{"Record": false, "Error": false, "TokenScope": false, "ZoneRule": false, "NewToken": true} {
		if s := doc.Components.Schemas[name]; s == nil || (s["additionalProperties"] == false) != closed {
			t.Errorf("schema %s: %v", name, s)
		}
	}
}

package document_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/bridge/document"
)

func TestWarnings(t *testing.T) {
	const safe = `bridge: {deployment_mode: clustered, cluster: {rollout: coordinated, members: [m, n]}}
sessions:
  - {id: a, kind: mqtt, url: "mqtt://a", clean_start: false, session_expiry: 1h, exclusive: true}
  - {id: b, kind: mqtt, url: "mqtt://b"}
  - {id: c, kind: nats, url: "nats://c"}
routes:
  - {id: r, from: {session: a, topic: in}, to: {session: b, topic: out}, dead_letter: {file: "file:x"}}
`
	for want, edits := range map[string][]string{
		"":                         nil,
		"sessions.a.failover_urls": {`//a"`, `//a", failover_urls: ["mqtt://d"]`},
		"sessions.b.protocol":      {`//b"`, `//b", protocol: "3.1.1"`},
		"sessions.c.mode":          {`//c"`, `//c", mode: core`, "session: b", "session: c"},
		"routes.r.from.start":      {"session: a", "session: c, start: new"},
		"routes.r.from.consumer":   {"session: a", "session: c, stream: s, consumer: mine"},
		"routes.r.from.topic":      {"topic: in", "topic: in/*"},
		"routes.q.from.topic":      {"id: r", "id: q", "session: a, topic: in", `session: c, topic: "in/#"`},
		"routes.r.from.qos":        {"topic: in", "topic: in, qos: 0"},
		"routes.r.from.share":      {", exclusive: true", "", "topic: in", "topic: in, share: g"},
		"routes.r.to.qos":          {"topic: out", "topic: out, qos: 0"},
		"routes.r.to.session":      {`mqtt, url: "mqtt://b"`, `http, listen: "127.0.0.1:80"`},
		"sessions.b.will.online":   {`//b"`, `//b", will: {topic: w, retain: true}`},
		"routes.r.from.session":    {"routes:", "routes:\n" + `  - {id: q, from: {session: a, topic: x}, to: {session: c, topic: x}, dead_letter: {file: "file:x"}}`},
		"routes.r.health_margin":   {"id: r", "id: r, health_margin: 100%"},
	} {
		d, err := document.Parse([]byte(strings.NewReplacer(edits...).Replace(safe)))
		if err != nil {
			t.Fatal(want, err)
		}
		got := ""
		for _, w := range d.Warnings() {
			got += w.Path
		}
		if got != want {
			t.Errorf("warnings at %q, want %q", got, want)
		}
	}
}

func TestStoredDocumentWithUndetectedLoopStillOpens(t *testing.T) {
	_, warnings, err := document.ParseStored([]byte(`sessions: [{id: a, kind: mqtt, url: "mqtt://a"}]
routes:
  - {id: there, from: {session: a, topic: p}, to: {session: a, topic: q}, dead_letter: {session: a, topic: dead}}
  - {id: back, from: {session: a, topic: q}, to: {session: a, topic: p}}
`), document.Process{})
	if err != nil || len(warnings) != 1 {
		t.Errorf("got %v and warnings %v, want one warning", err, warnings)
	}
}

func TestWarningsOfThreeBrokers(t *testing.T) {
	for routes, want := range map[string]int{"ab ba bc cb ca ac": 6, "ab bc ac": 1, "ab ba bc cb": 0, "ab bc ca": 0} {
		text := "sessions: [{id: a, kind: mqtt, url: mqtt://a}, {id: b, kind: mqtt, url: mqtt://b}, {id: c, kind: mqtt, url: mqtt://c}]\nroutes:\n"
		for id := range strings.FieldsSeq(routes) {
			text += fmt.Sprintf("  - {id: %s, from: {session: %c, topic: x/#}, to: {session: %c, topic: '{topic}'}}\n", id, id[0], id[1])
		}
		d, err := document.Parse([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Count(fmt.Sprint(d.Warnings()), "arrive twice"); got != want {
			t.Errorf("%s: %d routes duplicate messages, want %d", routes, got, want)
		}
	}
}

func TestWarningOfAnEmptyMember(t *testing.T) {
	d, err := document.Parse([]byte(`sessions: [{id: a, kind: mqtt, url: "mqtt://a", client_id: "gdn-{member}"}]`))
	if err != nil {
		t.Fatal(err)
	}
	if without, with := d.WarningsFor(document.Process{}), d.WarningsFor(document.Process{MemberID: "m"}); len(without) != 1 || len(with) != 0 {
		t.Errorf("the warnings are %v without a member ID, and %v with one", without, with)
	}
}

package document_test

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/bridge/document"
)

const brokers = `sessions:
  - {id: m, kind: mqtt, url: "wss://m1", clean_start: true}
  - {id: d, kind: mqtt, url: "mqtt://d1", clean_start: false, session_expiry: 1h}
  - {id: n, kind: nats, url: "nats://n1"}
  - {id: c, kind: nats, url: "nats://c1", mode: core}
  - {id: h, kind: http, url: "https://h"}
routes:
  - {id: r1, from: {session: n, topic: a}, to: {session: h}}
  - {id: r2, from: {session: c, topic: a}, to: {session: h}}
  - {id: r3, from: {consumer: taken, topic: b, session: n}, to: {session: h}}
`

// withOption adds to brokers what follows the first field of option, next to that field.
func withOption(t *testing.T, option string) string {
	anchor, _, _ := strings.Cut(option, ",")
	return edit(t, brokers, anchor, option)
}

func TestBrokerOptions(t *testing.T) {
	for option, canonical := range map[string]string{
		`id: d, failover_urls: ["mqtt://D3", "mqtt://d2:1"]`: `"failover_urls":["mqtt://d3:1883","mqtt://d2:1"]`,
		`id: m, failover_urls: ["wss://m2/p?a=b"]`:           `"wss://m2:443/p?a=b"`,
		`id: m, tls: {alpn: [b, a]}`:                         `"alpn":["b","a"]`,
		`id: d, will: {topic: t, online: up}`:                `"will":{"online":"up","qos":1,"retain":false,"topic":"t"}`,
		`id: d, will: {topic: t, payload: p, retain: true}`:  `"will":{"payload":"p","qos":1,"retain":true,"topic":"t"}`,
		`id: m, no_local: false`:                             `"no_local":false`,
		`id: d, no_local: true`:                              `"no_local":true`,
		`id: d, queue_limit: 5000`:                           `"queue_limit":5000`,
		`id: n, domain: hub`:                                 `"domain":"hub"`,
		`id: n, publish_rate: 100`:                           `"publish_rate":100`,
		`id: d, connect_interval: 1000ms`:                    `"connect_interval":"1s"`,
		`id: n, inbox_prefix: a.b`:                           `"inbox_prefix":"a.b"`,
		`session: n, start: new`:                             `"start":"new"`,
		`session: n, start: "007"`:                           `"start":"7"`,
		`session: n, start: "2026-01-01T01:00:00+01:00"`:     `"start":"2026-01-01T00:00:00Z"`,
		`session: n, consumer: mine`:                         `"consumer":"mine"`,
		`session: c, share: workers`:                         `"share":"workers"`,
	} {
		d := parse(t, withOption(t, option))
		if text := string(d.Canonical()); !strings.Contains(text, canonical) || !document.Same(d, parse(t, text)) {
			t.Errorf("%s: normal form is %s", option, text)
		}
		if c := document.Compare(parse(t, brokers), d); c.Class != document.LiveSafe {
			t.Errorf("%s: change is %+v", option, c)
		}
	}
}

func TestBrokerDefaultsKeepTheDigest(t *testing.T) {
	for _, option := range []string{
		`id: m, failover_urls: []`, `id: m, no_local: true`, `id: d, no_local: false`,
		`id: n, mode: jetstream`, `id: n, inbox_prefix: _INBOX`, `id: n, publish_rate: 0`, `id: d, connect_interval: 0s`, `session: n, start: all`,
	} {
		a, b := parse(t, brokers), parse(t, withOption(t, option))
		if a.Digest() != b.Digest() || a.Sessions[3] != b.Sessions[3] {
			t.Errorf("%s: normal form is %s", option, b.Canonical())
		}
	}
}

func TestInvalidBrokerOptions(t *testing.T) {
	for option, want := range map[string]string{
		`id: m, failover_urls: ["ws://m2"]`:           "must start with wss://",
		`id: m, failover_urls: ["wss://M1:443"]`:      "listed twice",
		`id: m, failover_urls: ["wss://u:p@m2"]`:      "must not contain credentials",
		`id: d, failover_urls: ["mqtt://d2?a=b"]`:     "only a scheme, host and port",
		`id: n, failover_urls: ["nats://a,nats://b"]`: "single URL",
		`id: n, failover_urls: ["nats://c1"]`:         "shares a server with session n",
		`id: h, failover_urls: ["https://i"]`:         "not valid for http",
		`id: m, tls: {alpn: ["a\nb"]}`:                "not a protocol name",
		`id: d, tls: {alpn: [a]}`:                     "does not use TLS",
		`id: m, will: {topic: "a/#"}`:                 "will.topic",
		`id: m, will: {qos: 1}`:                       "will.topic: required",
		`id: n, will: {topic: a}`:                     "only valid for mqtt",
		`id: m, protocol: "3.1.1", no_local: true`:    "use protocol 5.0",
		`id: m, mode: core`:                           "only valid for nats",
		`id: n, mode: plain`:                          "not jetstream or core",
		`id: c, domain: hub`:                          "only valid with JetStream",
		`id: n, domain: a.b`:                          "not a valid name",
		`id: n, publish_rate: -1`:                     "between 1 and",
		`id: n, connect_interval: 2m`:                 "not between 0s and 1m",
		`id: h, connect_interval: 1s`:                 "not valid for http",
		`id: n, inbox_prefix: "a."`:                   "not a subject",
		`session: n, start: "0"`:                      "is not all, new",
		`session: n, start: "9999-01-01T00:00:00Z"`:   "is not all, new",
		`session: n, start: new, consumer: x`:         "cannot be combined",
		`session: n, consumer: taken`:                 "also reads this consumer",
		`session: n, share: g`:                        "needs mode: core",
		`session: c, stream: S`:                       "only valid with JetStream",

		`id: m, tls: {alpn: [` + strings.Repeat("a, ", document.MaxListItems) + `a]}`: "exceed the limit",
	} {
		if _, err := document.Parse([]byte(withOption(t, option))); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", option, err, want)
		}
	}
}

func TestEscape(t *testing.T) {
	const text = `sessions: [{id: m, kind: mqtt, url: "mqtt://m"}, {id: n, kind: nats, url: "nats://n"}]
routes: [{id: r, from: {session: m, topic: a}, to: {session: n, topic: b}}]`
	with := func(value string) string { return edit(t, text, "topic: b", "topic: b, escape: "+value) }
	on := parse(t, string(parse(t, with("true")).Canonical()))
	if !document.Same(parse(t, text), parse(t, with("false"))) || !on.Routes[0].To.Escape || document.Compare(parse(t, text), on).Class != document.LiveSafe {
		t.Errorf("normal form is %s", on.Canonical())
	}
	for _, invalid := range []string{edit(t, with("true"), "session: m", "session: n"), edit(t, with("true"), "session: n", "session: m")} {
		if _, err := document.Parse([]byte(invalid)); err == nil || !strings.Contains(err.Error(), "to.escape") {
			t.Errorf("got %v for %s", err, invalid)
		}
	}
}

func TestLoopMustKeepTheOriginProperty(t *testing.T) {
	const text = `sessions: [{id: a, kind: mqtt, url: "mqtt://a"}, {id: b, kind: mqtt, url: "mqtt://b"}]
routes:
  - {id: r, from: {session: a, topic: x}, to: {session: b, topic: x}}
  - {id: s, from: {session: b, topic: reply}, to: {session: a, topic: x}, transform: {properties: {remove: [gdn-origin]}}}`
	parse(t, text)
	if _, err := document.Parse([]byte(edit(t, text, "reply", "x"))); err == nil || !strings.Contains(err.Error(), "removes gdn-origin") {
		t.Errorf("got %v", err)
	}
}

//go:build integration && realdrills

package compat

// drillDocument is what a bridge runs before each edit. The drill replaces the words in capitals.
const drillDocument = `version: 1
sessions:
  - {id: plant, kind: mqtt, url: "mqtt://SOURCE", credentials: "file:reader", DURABLE, EXCLUSIVE}
  - {id: cloud, kind: mqtt, url: "mqtt://TARGET", credentials: "file:writer", DURABLE}
  - {id: stream, kind: nats, url: "nats://STREAM"}
routes:
  - {id: temps, from: {session: plant, topic: plant/+/temp}, filter: "payload.c > 0.0", to: {session: cloud, topic: "t/temp/{1}"}}
  - {id: states, from: {session: plant, topic: in/+}, to: {session: cloud, topic: "out/{1}"}}
` + eventsRoute

const eventsRoute = "  - {id: events, from: {session: stream, topic: ev.door}, to: {session: cloud, topic: t/door}}\n"

// drillPermissions applies to both brokers. The first line is for the drill's own clients.
const drillPermissions = `topic readwrite #
user reader
topic read #
user colleague
topic read #
user outsider
topic read in/#
user half
topic read in/#
topic read plant/a/#
user writer
topic readwrite t/#
topic readwrite out/#
`

// A bridgeEdit is one change of drillDocument, and the circumstances in which it is saved. Do not
// remove or adjust an edit because of its result.
type bridgeEdit struct {
	name    string
	replace []string // pairs of old and new text
	busy    bool     // 250 messages a second instead of 20
	down    string   // the broker that is unreachable from the bridge's start until after the edit
	quiet   bool     // the publishers stop just before the edit
	drops   string   // the prefix of the topics that an ordinary edit is meant to leave out
}

// moveTemps moves the route temps to a new session.
func moveTemps(broker string) []string {
	return []string{
		"routes:", `  - {id: own, kind: mqtt, url: "mqtt://` + broker + `", credentials: "file:reader", DURABLE, EXCLUSIVE}` + "\nroutes:",
		"plant, topic: plant/", "own, topic: plant/",
	}
}

var harmfulEdits = []bridgeEdit{
	{name: "typo in from.topic", replace: []string{"+/temp", "+/tmp"}},
	{name: "user who may not read", replace: []string{"file:reader", "file:outsider"}},
	{name: "wrong field while the source is down", replace: []string{"payload.c", "payload.celsius"}, down: "SOURCE"},
	{name: "closed port on a busy route", replace: []string{"TARGET", "CLOSED"}, busy: true},
	{name: "wrong source password", replace: []string{"file:reader", "file:wrong"}},
	{name: "wrong field", replace: []string{"payload.c", "payload.celsius"}},
	{name: "filter that is never true", replace: []string{"> 0.0", "< 0.0"}},
	{name: "forbidden target topic", replace: []string{"t/temp/", "temp/"}},
	{name: "user who may read half", replace: []string{"file:reader", "file:half"}},
	{name: "TLS to a plain port", replace: []string{"mqtt://TARGET", "mqtts://TARGET"}},
	{name: "typo in a subject", replace: []string{"ev.door", "ev.dor"}},
	{name: "move to the wrong broker", replace: moveTemps("ALIAS")},
	{name: "failing transform", replace: []string{"id: temps", "id: temps, transform: {payload: payload.value}"}},
	{name: "rename with a typo", replace: []string{"id: temps", "id: heat", "plant/+", "plants/+"}},
	{name: "typo in to.topic", replace: []string{"t/temp/", "t/tmp/"}},
}

var ordinaryEdits = []bridgeEdit{
	{name: "wider from.topic", replace: []string{"in/+", `"in/#"`}},
	{name: "narrower from.topic", replace: []string{"plant/+/temp", "plant/a/+"}, drops: "plant/b"},
	{name: "filter on retained values", replace: []string{"id: states", `id: states, filter: '!topic.endsWith("debug")'`}},
	{name: "looser filter", replace: []string{"> 0.0", "> -40.0"}},
	{name: "other user", replace: []string{"file:reader", "file:colleague"}},
	{name: "other user as the source goes quiet", replace: []string{"file:reader", "file:colleague"}, quiet: true},
	{name: "other address of the target", replace: []string{"TARGET", "ALIAS"}},
	{name: "new to.topic", replace: []string{"t/temp/", "t/temp/v2/"}},
	{name: "new route without traffic", replace: []string{
		"routes:", "routes:\n  - {id: alarms, from: {session: plant, topic: alarm}, to: {session: cloud, topic: t/alarm}}",
	}},
	{name: "removed route", replace: []string{eventsRoute, ""}, drops: "ev."},
	{name: "renamed route", replace: []string{"id: temps", "id: heat"}},
	{name: "move to its own session", replace: moveTemps("SOURCE")},
	{name: "silent topic with consent", replace: []string{"id: temps", "id: temps, health_margin: 100%", "plant/+", "works/+"}, drops: "plant/"},
	{name: "filter beside a dead broker", replace: []string{"> 0.0", "> 1.0"}, down: "STREAM"},
	{name: "new property on a busy route", replace: []string{"id: temps", "id: temps, transform: {properties: {set: {site: north}}}"}, busy: true},
}

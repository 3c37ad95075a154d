package run

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/bridge/document"
)

func TestMovedRouteIsNotBlamedForItsWebhook(t *testing.T) {
	const text = `sessions:
  - {id: a, kind: mqtt, url: "mqtt://source"}
  - {id: own, kind: mqtt, url: "mqtt://source"}
  - {id: hook, kind: http, url: "http://hook"}
routes:
  - {id: r, from: {session: a, topic: in}, filter: "payload.n + 1.0 >= 0.0", to: {session: hook, topic: out}}
`
	parse := func(edits ...string) *document.Document {
		d, err := document.Parse([]byte(strings.NewReplacer(edits...).Replace(text)))
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	for name, tt := range map[string]struct {
		next    *document.Document
		excused bool
	}{
		"only moved":          {parse("session: a", "session: own"), true},
		"with another filter": {parse("session: a", "session: own", ">=", "<"), false},
		"with another path":   {parse("session: a", "session: own", "topic: out", "topic: new"), false},
	} {
		p := prepared{old: parse(), next: tt.next}
		if got := p.onlyChangesConnection(p.old.Routes[0], p.next.Routes[0]); got != tt.excused {
			t.Errorf("%s: excused is %v", name, got)
		}
	}
}

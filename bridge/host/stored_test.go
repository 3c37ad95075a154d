package host

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/source"
)

func TestAmbiguousYAMLOpensOnlyWhenAlreadyStored(t *testing.T) {
	const text = `sessions: [{id: a, kind: mqtt, url: "mqtt://127.0.0.1"}]
routes:
  - id: r
    from: {session: a, topic: in}
    to: {session: a, topic: out}
    filter: ! retain
    in_flight: 010
`
	var log strings.Builder
	h := &Host{cfg: Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}}
	if _, err := h.parseStored(source.Stored{Body: []byte(text)}); err == nil {
		t.Error("accepted an ambiguous file that was never saved")
	}
	body, err := document.WithVersion([]byte(text), 3)
	if err != nil {
		t.Fatal(err)
	}
	for range 2 { // at start-up, and when the running document is read again
		if h.running, err = h.parseStored(source.Stored{Body: body, Version: 3}); err != nil {
			t.Fatal(err)
		}
	}
	if r := h.running.Routes[0]; r.Filter.String() != "retain" || r.InFlight != 8 {
		t.Errorf("the stored route changed its meaning: %+v", r)
	}
	if !strings.Contains(log.String(), "line=7") {
		t.Errorf("no warning names line 7: %s", &log)
	}
	changed := strings.Replace(text, "topic: out", "topic: other", 1)
	if _, err := h.parseStored(source.Stored{Body: []byte(changed), Version: 4}); err == nil {
		t.Error("accepted an ambiguous change")
	}
}

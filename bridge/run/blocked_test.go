package run

import (
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/mqtt"
)

func TestBacklogOfASessionIsNamed(t *testing.T) {
	d := document.Route{From: document.From{Session: "a"}, To: document.To{Session: "b"}}
	backlogs := map[string]mqtt.Backlog{"a": {MemoryFull: time.Minute}, "b": {DelaysResponses: true}}
	for want, status := range map[string]bridge.RouteStatus{
		"":                         {Converged: true},
		"memory of session a":      {Converged: true, InFlight: 1},
		"session b is downloading": {InFlight: 1, Stalled: 1},
	} {
		explainBacklog(&status, d, backlogs)
		if !strings.Contains(status.Detail, want) || status.Converged != (want == "") {
			t.Errorf("the status is %+v, want %q", status, want)
		}
	}
}

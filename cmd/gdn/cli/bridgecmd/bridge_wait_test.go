package bridgecmd

import (
	"testing"

	"github.com/guardyn-edge/guardyn/bridge/host"
)

// After an undo that keeps clean sessions, the member refuses to make them durable. --wait must not
// report that as a failure of the undo.
func TestWaitOutlastsTheRefusalOfARunningDocument(t *testing.T) {
	s := host.Status{Version: 3, Digest: "sha256:clean"}
	s.Source.Version, s.Source.Verb = 3, "refused"
	saved := host.Outcome{Version: 3, Digest: s.Digest}
	if final, err := bridgeOutcome(s, &saved); final || err != nil {
		t.Errorf("before the member is ready: final %v, error %v", final, err)
	}

	s.Ready = true
	if final, err := bridgeOutcome(s, &saved); !final || err != nil {
		t.Errorf("once it is ready: final %v, error %v", final, err)
	}

	saved.Digest = "sha256:durable"
	if _, err := bridgeOutcome(s, &saved); err == nil {
		t.Error("the refusal of another document is no error")
	}
}

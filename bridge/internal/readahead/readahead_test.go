package readahead_test

import (
	"testing"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/internal/readahead"
)

func TestProbeDoesNotReadAhead(t *testing.T) {
	if readahead.Applies(document.Session{Protocol: document.MQTT5}, nil, nil) {
		t.Error("a session without routes reads ahead")
	}
}

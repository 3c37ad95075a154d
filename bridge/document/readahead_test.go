package document_test

import (
	"testing"

	"github.com/guardyn-edge/guardyn/bridge/document"
)

func TestProbeDoesNotReadAhead(t *testing.T) {
	if document.ReadsAhead(document.Session{Protocol: document.MQTT5}, nil, nil) {
		t.Error("a session without routes reads ahead")
	}
}

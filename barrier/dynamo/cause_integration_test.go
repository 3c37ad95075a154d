//go:build integration

package dynamo

import (
	"testing"

	"github.com/guardyn-edge/guardyn/barrier"
)

// Older processes reject a head whose document has a field that they do not know.
func TestIntegrationCauseIsStoredOutsideTheDocument(t *testing.T) {
	documents := map[string]bool{}
	for _, cause := range []barrier.Cause{"", barrier.ReasonNack} {
		ro := barrier.Rollout{State: barrier.Aborted, Cause: cause}
		it, err := new(Store).headItem(barrier.Head{Rollout: &ro}, "nonce")
		if err != nil {
			t.Fatal(err)
		}
		documents[(&fields{item: it}).text(attrDocument)] = true
		if h, err := decodeHead(it); err != nil || h.Rollout.Cause != cause || ro.Cause != cause {
			t.Errorf("cause %q was decoded as %#v, %v", cause, h.Rollout, err)
		}
	}
	if len(documents) != 1 {
		t.Errorf("the cause changes the document: %v", documents)
	}
}

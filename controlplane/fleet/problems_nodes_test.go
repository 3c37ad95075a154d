package fleet

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

func TestStartFromThePreviousSnapshotWarnsOfMissingProtections(t *testing.T) {
	for _, held := range []bool{false, true} {
		n := &model.Node{Acked: &nodeproto.Ack{Version: 1, Held: held}, LastError: &nodeproto.AckError{Code: nodeproto.CodeBootFellBack}}
		var live model.SnapshotRow
		live.Version = 2
		why, _ := WhyNotServing(n, &live, false)
		if !strings.Contains(why.Message, "protections of the newer version may be missing") {
			t.Errorf("held is %t, and the problem is %q", held, why.Message)
		}
	}
}

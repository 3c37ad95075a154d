package authority

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/internal/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/internal/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestUpdatesAreLimitedByKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(Updates)
		admit := func(name string) error { return s.admit(keyID{zone: zone.MustName(name + ".example")}) }
		for i := range maxKeyUpdates {
			if err := admit("busy"); err != nil {
				t.Fatalf("update %d: %v", i, err)
			}
		}
		if _, recorded := admit("busy").(*change.Reason); !recorded || admit("busy") != errFlood || admit("quiet") != nil {
			t.Error("want one refusal with a reason, then one without, and none for another key")
		}
		if time.Sleep(time.Minute); admit("busy") != nil {
			t.Error("the limit lasts longer than a minute")
		}
	})
}

func TestLogKeepsAPublishedUpdateForASlowNode(t *testing.T) {
	at := time.Unix(1893456000, 0)
	published := func(generation uint64) zonedns.Entry {
		return zonedns.Entry{Published: zonedns.Publication{Epoch: 1, Generation: generation, At: zonedns.Stamp(at.UnixMicro())}}
	}
	log := zonedns.Entries{published(5), published(6), {}, published(5)}
	nodes := fleet.Active{{Acked: &nodeproto.Ack{Epoch: 1, Generation: 6}}, {Acked: &nodeproto.Ack{Epoch: 1, Generation: 5}}}
	if kept := withoutDelivered(log, nodes, time.Time{}); len(kept) != 3 {
		t.Errorf("want all from the entry that a node lacks, got %v", kept)
	}
	if kept := withoutDelivered(log, nodes, at); len(kept) != 2 {
		t.Errorf("after the cutoff, want all from the pending entry, got %v", kept)
	}
}

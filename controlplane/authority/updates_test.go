package authority

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestUpdatesAreLimitedByKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Updates{usage: map[keyID]*keyUsage{}}
		admit := func(name string) error { return s.admit(keyID{zone: zone.MustName(name + ".example")}) }
		for i := range maxKeyBurst {
			if err := admit("busy"); err != nil {
				t.Fatalf("update %d: %v", i, err)
			}
		}
		if _, recorded := admit("busy").(*change.Reason); !recorded || admit("busy") != errFlood || admit("quiet") != nil {
			t.Error("want one refusal with a reason, then one without, and none for another key")
		}
		time.Sleep(time.Minute)
		admitted := 0
		for admit("busy") == nil {
			admitted++
		}
		if admitted != maxKeyUpdates {
			t.Errorf("admitted %d updates after a minute, want %d", admitted, maxKeyUpdates)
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

package node_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/node"
	"github.com/guardyn-edge/guardyn/protocol/footprint"
)

func TestSnapshotBeyondMemoryIsRejected(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, h := testSigner(1), &host{}
		dir, err := node.OpenStateDir(t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		defer dir.Close()
		// serve runs a process with the given memory, which is offered snapshots of so many zones.
		version := uint64(0)
		serve := func(memory int64, zones ...int) *source {
			src := new(source)
			for _, n := range zones {
				version++
				src.answers = append(src.answers, offers(s, s.manyZones(n, 1, version, version)))
			}
			a, err := node.New(node.Config{Source: src, Host: h, Keys: s.trust(), Dir: dir, Interval: time.Second, Build: &node.Build{Memory: memory}})
			if err == nil {
				_, err = a.Boot(t.Context())
			}
			if err != nil {
				t.Fatal(err)
			}
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			src.end = stop
			if err := a.Run(ctx); err != nil {
				t.Fatal(err)
			}
			return src
		}

		ack := serve(100_000, 20, 200).lastAck(t)
		if ack.Version != 1 || ack.Error == nil || ack.Error.Code != footprint.Code || ack.Error.Version != 2 {
			t.Errorf("the node reports version %d and %+v", ack.Version, ack.Error)
		}
		// With less memory, it still boots and takes a smaller snapshot.
		serve(1000, 10)
		if got := h.versions(); !slices.Equal(got, []uint64{1, 1, 3}) {
			t.Errorf("served %v", got)
		}
	})
}

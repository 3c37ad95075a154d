package node

import (
	"fmt"

	"github.com/guardyn-edge/guardyn/protocol/footprint"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// A node rejects a snapshot that does not fit in Build.Memory, unless it already serves one that needs
// nearly as much. It checks the size of the document before it decompresses it, and the content before it
// compiles it. The snapshots on its disk are exempt, because without them it would serve nothing.

// checkPayloadFits refuses a payload that is too large to parse. a.work must be held.
func (a *Agent) checkPayloadFits(payload []byte) error {
	bytes, ok := seal.DocumentSize(payload)
	if !ok {
		return nil // opening it reports the fault
	}
	return a.checkFits(bytes, func() footprint.Size { return footprint.Size{Rest: bytes} })
}

// checkSnapshotFits refuses a snapshot that is too large to compile. a.work must be held.
func (a *Agent) checkSnapshotFits(s *snapshot.Snapshot) error {
	return a.checkFits(s.Size(), func() footprint.Size { return footprint.Of(s) })
}

func (a *Agent) checkFits(bytes int64, size func() footprint.Size) error {
	if unlimited := a.cfg.Build == nil || a.cfg.Build.Memory == 0; unlimited || footprint.SurelyFits(bytes, a.cfg.Build.Memory) {
		return nil
	}
	need, limit := size().Serving(), footprint.Usable(a.cfg.Build.Memory)
	// Control planes admit small changes at any size, and the node may have missed many of them.
	growsLittle := need-footprint.Of(a.served.snapshot()).Serving() <= limit/16
	if need <= limit || growsLittle {
		return nil
	}
	return &seal.Refusal{Code: footprint.Code, Message: fmt.Sprintf(
		"the snapshot needs at least %d MiB of memory, but this node has %d MiB for it; give the node more memory, or publish a smaller configuration",
		(need+1<<20-1)>>20, limit>>20)}
}

package memory

import (
	"math"
	"testing"
)

func TestHeapWithinLeavesTheFixedCost(t *testing.T) {
	const mib = 1 << 20
	for data, want := range map[uint64]uint64{
		math.MaxUint64: math.MaxUint64 / 2,
		1024 * mib:     512 * mib,
		768 * mib:      384 * mib,
		384 * mib:      128 * mib,
		160 * mib:      20 * mib,
	} {
		if got := heapWithin(data); got != want {
			t.Errorf("under %d MiB: got %d MiB, want %d MiB", data/mib, got/mib, want/mib)
		}
	}
}

package store

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/guardyn-edge/guardyn/internal/sys/chunker"
)

// A repaired version restores the chunks that it shares with others only if it is divided as they were.
func TestBoundariesAreThoseOfStoredData(t *testing.T) {
	data := make([]byte, 32<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	var sizes []int
	for _, c := range new(chunker.Memo).Split(data, chunking) {
		sizes = append(sizes, len(c.Data))
	}
	if want := []int{8188, 3875, 2163, 2722, 2783, 6920, 3441, 2494, 182}; !slices.Equal(sizes, want) {
		t.Errorf("got %v, want %v", sizes, want)
	}
}

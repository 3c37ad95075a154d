package chunks

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/guardyn-edge/guardyn/internal/sys/chunker"
)

// With other boundaries, an upgraded node would need disk space for every chunk again.
func TestBoundariesAreThoseOfStoredData(t *testing.T) {
	data := make([]byte, 128<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	var sizes []int
	for _, c := range split(new(chunker.Memo), data) {
		sizes = append(sizes, len(c.Data))
	}
	if want := []int{1329, 13596, 12908, 16948, 5301, 4777, 15928, 16323, 5912, 17985, 7848, 12217}; !slices.Equal(sizes, want) {
		t.Errorf("got %v, want %v", sizes, want)
	}
}

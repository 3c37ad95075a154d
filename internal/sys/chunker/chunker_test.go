package chunker

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

var testSizes = Sizes{Min: 2 << 10, Max: 32 << 10, Gap: 2 << 10}

func randomData(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

func TestEditChangesOnlyTheChunksAroundIt(t *testing.T) {
	data := randomData(1 << 20)
	var memo Memo
	stored := map[[32]byte]bool{}
	for _, c := range memo.Split(data, testSizes) {
		stored[c.Sum] = true
	}
	edited := slices.Insert(slices.Clone(data), 500_000, []byte("edit")...)
	chunks := memo.Split(edited, testSizes)
	if !reflect.DeepEqual(chunks, new(Memo).Split(edited, testSizes)) {
		t.Error("the memo has changed the result")
	}
	var joined []byte
	added := 0
	for _, c := range chunks {
		joined = append(joined, c.Data...)
		if !stored[c.Sum] {
			added++
		}
	}
	if !bytes.Equal(joined, edited) || added < 1 || added > 2 {
		t.Errorf("got %d bytes of %d, and %d new chunks", len(joined), len(edited), added)
	}
}

// A repaired version mends the chunks that it shares with others only if it is divided as they were.
func TestBoundariesAreThoseOfStoredVersions(t *testing.T) {
	var sizes []int
	for _, c := range new(Memo).Split(randomData(32<<10), testSizes) {
		sizes = append(sizes, len(c.Data))
	}
	if want := []int{8188, 3875, 2163, 2722, 2783, 6920, 3441, 2494, 182}; !slices.Equal(sizes, want) {
		t.Errorf("got %v, want %v", sizes, want)
	}
}

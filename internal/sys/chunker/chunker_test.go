package chunker

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

var testParams = Params{
	Min: 2 << 10, Max: 32 << 10, Gap: 2 << 10,
	Gear: NewGear(func(b byte) uint64 { return rand.NewPCG(uint64(b), 0).Uint64() }),
}

func randomData(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

func TestEditChangesOnlyTheChunksAroundIt(t *testing.T) {
	data := randomData(1 << 20)
	var memo Memo
	stored := map[[32]byte]bool{}
	for _, c := range memo.Split(data, testParams) {
		stored[c.Sum] = true
	}
	edited := slices.Insert(slices.Clone(data), 500_000, []byte("edit")...)
	chunks := memo.Split(edited, testParams)
	if !reflect.DeepEqual(chunks, new(Memo).Split(edited, testParams)) {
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

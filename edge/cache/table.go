package cache

import (
	"iter"

	"github.com/maypok86/otter/v2"
)

// table is the part of *otter.Cache that holds the entries, by the hash of their keys.
//
// Go instantiates every generic type that an imported type reaches, even through private fields.
// With a field of the concrete type, each package that can reach a Cache would compile otter again.
type table interface {
	GetIfPresent(hash uint64) (*entry, bool)
	GetEntryQuietly(hash uint64) (otter.Entry[uint64, *entry], bool)
	All() iter.Seq2[uint64, *entry]

	Compute(hash uint64, update func(old *entry, found bool) (*entry, otter.ComputeOp)) (*entry, bool)
	ComputeIfPresent(hash uint64, update func(old *entry) (*entry, otter.ComputeOp)) (*entry, bool)
	CleanUp()

	EstimatedSize() int
	WeightedSize() uint64
	SetMaximum(bytes uint64)
}

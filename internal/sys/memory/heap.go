package memory

import "runtime/metrics"

// heap measures how much of the Go heap is free.
type heap struct {
	limit   int64
	size    func() int64 // including garbage
	collect func()
}

// capacity returns how much can be reserved beside held bytes of other data. At least a quarter of
// a reservation is garbage, which the collector frees as the heap nears its limit.
func (h *heap) capacity(held int64) int64 { return (h.limit - held) / 3 * 4 }

// measure returns the size of the heap. It collects garbage first only if the heap otherwise has
// less capacity than want.
func (h *heap) measure(want int64) int64 {
	if size := h.size(); h.capacity(size) >= want {
		return size
	}
	h.collect()
	return h.size()
}

func heapSize() int64 {
	s := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(s)
	return int64(s[0].Value.Uint64())
}

//go:build !linux

package memory

// Limit returns 0, because the limit is unknown on this platform.
func Limit() uint64 { return 0 }

// HeapLimit returns 0, like Limit.
func HeapLimit() int64 { return 0 }

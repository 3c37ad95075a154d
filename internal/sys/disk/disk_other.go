//go:build !linux && !darwin

package disk

// Free is unknown on this system.
func Free(string) (bytes int64, ok bool) { return 0, false }

// Same is unknown on this system.
func Same(_, _ string) bool { return false }

// OwnedByOther is unknown on this system.
func OwnedByOther(string) bool { return false }

// Shared is unknown on this system.
func Shared(string) bool { return false }

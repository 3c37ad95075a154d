//go:build !unix

package socket

// Quiet assumes that a socket is open and has nothing to read, because this platform cannot check.
func Quiet(uintptr) bool { return true }

//go:build !linux || !(amd64 || arm64) || race

package socket

import "net"

// Direct returns c. Race builds use this version too, because the race detector needs package
// syscall to tell it that a write precedes the matching read.
func Direct(c net.Conn) net.Conn { return c }

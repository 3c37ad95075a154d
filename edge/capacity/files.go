package capacity

import (
	"errors"
	"math"
	"syscall"
)

const (
	// reservedFiles is kept for the API, the database, health checks and the node's polls. A process
	// with few descriptors keeps a quarter of them instead.
	reservedFiles = 1024
	// minorPart is the fraction of the descriptors for DNS over TCP, and again for idle origin
	// connections.
	minorPart = 32
)

// Files divides a process's limit on open files. Of 1,024, for example, 256 are reserved, DNS and idle
// origin connections get 32 each, and 704 remain for HTTP. Zero means that the limit is unknown.
type Files int

// Minor lowers a limit on DNS connections or idle origin connections to its part of f.
func (f Files) Minor(limit int) int {
	if f <= 0 {
		return limit
	}
	return min(limit, max(int(f)/minorPart, 1))
}

// HTTP returns the descriptors for client connections, and for the origins and files that they use.
func (f Files) HTTP() int64 {
	if f <= 0 {
		return math.MaxInt32
	}
	return int64(f - min(reservedFiles, f/4) - 2*(f/minorPart))
}

// Tunnels returns how many tunnels fit. Each has two descriptors, and an eighth is left for requests.
func (f Files) Tunnels() int { return int(f.HTTP() * 7 / 8 / 2) }

// OutOfFiles reports whether err means that the process or the system has no descriptor left.
func OutOfFiles(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

//go:build !linux

package socket

import (
	"io"
	"net"
	"os"
	"time"
)

func limitUnsent(uintptr, int) {}

func writable(uintptr) bool { return true }

func sendRate(uintptr) int64 { return 0 }

func allowUnsent(uintptr) {}

func writeAhead(uintptr, []byte) int { return 0 }

func roundTrip(uintptr) time.Duration { return 0 }

func sendFile(c net.Conn, f *os.File, offset, n int64) (int64, error) {
	if _, err := f.Seek(offset, io.SeekStart); err != nil {
		return 0, err
	}
	return io.Copy(c, io.LimitReader(f, n))
}

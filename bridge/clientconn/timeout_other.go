//go:build !linux

package progress

import "syscall"

func limitUnacknowledged(_, _ string, _ syscall.RawConn) error { return nil }

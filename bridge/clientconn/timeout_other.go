//go:build !linux

package clientconn

import "syscall"

func limitUnacknowledged(_, _ string, _ syscall.RawConn) error { return nil }

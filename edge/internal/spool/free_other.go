//go:build !linux && !darwin

package spool

func freeSpace(string) (bytes int64, ok bool) { return 0, false }

//go:build !linux

package socket

import "time"

func limitUnsent(uintptr) {}

func roundTrip(uintptr) time.Duration { return 0 }

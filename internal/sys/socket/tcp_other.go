//go:build !linux

package socket

import "time"

func limitUnsent(uintptr) {}

func allowUnsent(uintptr) {}

func roundTrip(uintptr) time.Duration { return 0 }

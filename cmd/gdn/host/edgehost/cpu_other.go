//go:build !unix

package edgehost

import "time"

// processCPU returns 0, which disables the detection of CPU exhaustion.
func processCPU() time.Duration { return 0 }

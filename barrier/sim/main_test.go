package sim

import (
	"os"
	"runtime/debug"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testseeds"
)

// A world is small and gone in a moment: collecting less often halves the time that a million of them take.
func TestMain(m *testing.M) {
	debug.SetGCPercent(800)
	os.Exit(m.Run())
}

// searchSize is the number of schedules in a search that must find no violation.
func searchSize() int {
	if testing.Short() {
		return testseeds.Count(250)
	}
	return 1000
}

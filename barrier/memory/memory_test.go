package memory_test

import (
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/barrier/barriertest"
	"github.com/guardyn-edge/guardyn/barrier/memory"
	"github.com/guardyn-edge/guardyn/test/support/testclock"
)

func TestConformance(t *testing.T) {
	barriertest.Run(t, func(testing.TB) barriertest.Opener {
		s := memory.New(memory.Options{Clock: testclock.Stepping(time.Millisecond)})
		return func(testing.TB) barriertest.Handles {
			return barriertest.Handles{Store: s, Leases: s, Artefacts: s}
		}
	})
}

func TestStages(t *testing.T) {
	barriertest.RunStages(t, func(testing.TB) func(testing.TB) barriertest.StagedStore {
		s := memory.New(memory.Options{Clock: testclock.Stepping(time.Millisecond)})
		return func(testing.TB) barriertest.StagedStore { return s }
	})
}

package run_test

import (
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
)

// startBroker runs an MQTT broker until the test ends.
type startBroker func(testing.TB) *testmosquitto.Broker

func TestDataPath(t *testing.T) { testDataPath(t, testmosquitto.StartInProcess) }

// testDataPath runs the scenarios that apply to any broker.
func testDataPath(t *testing.T, broker startBroker) {
	for name, scenario := range map[string]func(*testing.T, startBroker){
		"Moves":                        testMoves,
		"Loops":                        testLoops,
		"SharedSubscription":           testSharedSubscription,
		"Exclusive":                    testExclusive,
		"FormerHolderForwardsNothing":  testFormerHolderForwardsNothing,
		"ExclusiveTarget":              testExclusiveTarget,
		"StandbyLeavesDurableGroup":    testStandbyLeavesDurableGroup,
		"ReloadTouchesOnlyWhatChanges": testReloadTouchesOnlyWhatChanges,
		"RouteIsFreedFromDeadTarget":   testRouteIsFreedFromDeadTarget,
		"PrepareOpensNothing":          testPrepareOpensNothing,
		"DrainThenSwap":                testDrainThenSwap,
		"HTTP":                         testHTTP,
		"StreamToExclusiveTarget":      testStreamToExclusiveTarget,
		"ConnectionEndsOverAMessage":   testConnectionEndsOverAMessage,
		"Unspeakable":                  testUnspeakable,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scenario(t, broker)
		})
	}
}

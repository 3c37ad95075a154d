//go:build integration

package bridgehost_test

import "testing"

// These tests have a variant for each suite. See package suite.

func TestIntegrationBridgeCohorts(t *testing.T) {
	TestBridgeCohorts(t)
}

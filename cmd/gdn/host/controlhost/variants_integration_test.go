//go:build integration

package controlhost_test

import "testing"

// These tests have a variant for each suite. See package suite.

func TestIntegrationNoNameIsServedWithoutARight(t *testing.T) {
	TestNoNameIsServedWithoutARight(t)
}

func TestIntegrationRolloutsAreRestored(t *testing.T) {
	TestRolloutsAreRestored(t)
}

func TestIntegrationControlPlanesShareAJoinToken(t *testing.T) {
	TestControlPlanesShareAJoinToken(t)
}

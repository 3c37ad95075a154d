//go:build integration

package e2e_test

import "testing"

// These tests have a variant for each suite. See package suite.

func TestIntegrationKeyRotation(t *testing.T) {
	TestKeyRotation(t)
}

func TestIntegrationPurge(t *testing.T) {
	TestPurge(t)
}

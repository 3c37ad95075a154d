//go:build integration

package cli_test

import "testing"

// These tests have a variant for each suite. See package suite.

func TestIntegrationAlone(t *testing.T) {
	TestAlone(t)
}

func TestIntegrationBackupRestoresTheControlPlane(t *testing.T) {
	TestBackupRestoresTheControlPlane(t)
}

func TestIntegrationScripts(t *testing.T) {
	TestScripts(t)
}

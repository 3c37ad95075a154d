//go:build integration

package api_test

import (
	"testing"
)

func TestIntegrationSync(t *testing.T) { testSync(t, migratedPostgres.URL) }

//go:build integration

package api_test

import (
	"testing"
)

func TestIntegrationFlowPostgres(t *testing.T) {
	flow(t, newPlane(t, func(c *planeConfig) { c.url = migratedPostgres.URL(t) }))
}

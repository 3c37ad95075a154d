//go:build integration

package api_test

import (
	"testing"

	"github.com/guardyn-edge/guardyn/internal/testing/testpg"
)

func TestIntegrationFlowPostgres(t *testing.T) {
	flow(t, newPlane(t, func(c *planeConfig) { c.url = testpg.URL(t) }))
}

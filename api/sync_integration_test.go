//go:build integration

package api_test

import (
	"testing"

	"github.com/guardyn-edge/guardyn/internal/testing/testpg"
)

func TestIntegrationSync(t *testing.T) { testSync(t, testpg.URL) }

//go:build integration

package controlhost_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/test/support/testpg"
)

func TestIntegrationControlOnPostgres(t *testing.T) {
	cfg := controlConfig(t)
	cfg.DatabaseURL = testpg.URL(t)
	var schema *store.SchemaError
	if _, err := controlhost.StartControl(t.Context(), cfg); !errors.As(err, &schema) || !strings.Contains(err.Error(), "gdn migrate") {
		t.Fatalf("started on an empty database: %v", err)
	}
	cfg.Migrate = true
	first := startControl(t, cfg)
	res := publish(t, operator(t, first))
	// A second process on the same database serves what the first one published.
	cfg.Migrate = false
	second := startControl(t, cfg)
	if status, body := second.get(t, "/readyz"); status != 200 {
		t.Errorf("readyz of the second process: %d %s", status, body)
	}
	if _, body := second.get(t, "/metrics"); !strings.Contains(body, "guardyn_nodes 0") {
		t.Errorf("metrics of the second process:\n%s", body)
	}
	if res.Version != 1 {
		t.Errorf("version %d", res.Version)
	}
}

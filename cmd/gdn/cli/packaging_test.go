package cli_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli"
)

const monitoringDir = "../../../packaging/monitoring/"

// checkDashboard checks that the dashboard uses only the given metrics and labels.
func checkDashboard(t *testing.T, exported map[string]map[string]bool) {
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	text, err := os.ReadFile(monitoringDir + "dashboard.json")
	if err == nil {
		err = json.Unmarshal(text, &dashboard)
	}
	if err != nil || len(dashboard.Panels) == 0 {
		t.Fatalf("the dashboard has %d panels: %v", len(dashboard.Panels), err)
	}
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			if problems := promProblems(target.Expr, exported); problems != nil {
				t.Errorf("dashboard: %s: %q", target.Expr, problems)
			}
		}
	}
}

func TestWriteManual(t *testing.T) {
	dir := t.TempDir()
	if err := cli.WriteManual(dir); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"man/gdn.1":          ".BR gdn-site (1)",
		"man/gdn-site-add.1": `\fB\-\-origin\fR URL`,
		"man/gdn-edge.1":     ".nf\n  GUARDYN_API_URL ",
		"completions/_gdn":   "#compdef gdn",
	} {
		if text, err := os.ReadFile(filepath.Join(dir, name)); !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %q (%v)", name, want, err)
		}
	}
}

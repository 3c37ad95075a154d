package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestRulesTestAsksToUpgradeOldControlPlane(t *testing.T) {
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusNotFound)
		io.WriteString(w, `{"status":404,"code":"not_found","detail":"There is nothing at this path."}`)
	}))
	defer old.Close()
	var stderr strings.Builder
	code := Run(t.Context(), []string{"rules", "test", "example.com", "--request", "-"}, Env{
		Stdin: strings.NewReader("url: http://example.com/"), Stdout: io.Discard, Stderr: &stderr,
		Environ: []string{"GUARDYN_API_URL=" + old.URL, "GUARDYN_TOKEN=gdn_test"},
	})
	if code != 1 || !strings.Contains(stderr.String(), "upgrade the control plane") {
		t.Errorf("exit code %d: %s", code, stderr.String())
	}
}

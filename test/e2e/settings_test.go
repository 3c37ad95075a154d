package e2e_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestStartAndRestartNameTheSitesThatSettingsBreak(t *testing.T) {
	t.Parallel()
	m := newMachine(t, gdn)
	m.standalone(nil, "--allow-origins", "127.0.0.1", "--allow-origins", "127.0.0.2")
	m.publish(startOrigin(t))
	m.stop()
	m.standalone(nil, "--allow-origins", "127.0.0.9")
	for _, want := range []string{"✗ " + siteHost, "gdn restart --allow-origins 127.0.0.9,127.0.0.1"} {
		if !strings.Contains(m.server.Output.String(), want) {
			t.Errorf("the start does not print %q", want)
		}
	}

	restartWith := func(from, to string) (warnings string) {
		t.Helper()
		path := filepath.Join(m.data, "settings.env")
		text, err := os.ReadFile(path)
		m.must(err)
		m.must(os.WriteFile(path, []byte(strings.Replace(string(text), "ORIGINS="+from, "ORIGINS="+to, 1)), 0o600))
		var stderr strings.Builder
		cmd := exec.Command(gdn, "restart", "--json")
		cmd.Env, cmd.Stderr = []string{"HOME=" + m.home}, &stderr
		out, err := cmd.Output()
		m.must(err)
		var started struct{ PID int }
		m.must(json.Unmarshal(out, &started))
		m.adopt(started.PID)
		return stderr.String()
	}
	if warnings := restartWith("127.0.0.9", "127.0.0.1"); !strings.Contains(warnings, "remove --allow-origins=127.0.0.9") || strings.Contains(warnings, "✗") {
		t.Errorf("after the repair, gdn restart warns:\n%s", warnings)
	}
	m.await("the site", func() error { return postPage(m.client(false, false), "https") })
	if warnings := restartWith("127.0.0.1", ""); !strings.Contains(warnings, "✗ "+siteHost) {
		t.Errorf("after the mistake, gdn restart warns:\n%s", warnings)
	}
}

//go:build integration

package e2e_test

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testproc"
)

// startWith starts a standalone server in a new working directory, with only the given arguments.
func (m *machine) startWith(env []string, args ...string) {
	m.t.Helper()
	cmd := testproc.Command(m.binary, append(env, "HOME="+m.home, "XDG_CONFIG_HOME="), append([]string{"standalone"}, args...)...)
	cmd.Dir = m.t.TempDir()
	m.server = testproc.Start(m.t, "standalone", cmd)
	m.awaitLog("Ready.")
}

// servedCertificate waits for the site, and returns the serial number of its certificate.
func (m *machine) servedCertificate() string {
	m.t.Helper()
	m.await("HTTPS", func() error { return postPage(m.client(true, false), "https") })
	conn, err := tls.Dial("tcp", m.https, &tls.Config{ServerName: siteHost, RootCAs: m.roots})
	m.must(err)
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0].SerialNumber.String()
}

func TestIntegrationStandaloneSurvivesRestartAndRestore(t *testing.T) {
	t.Parallel()
	m := quickStart(t, gdn)
	first := m.servedCertificate()
	_, printed, _ := strings.Cut(m.gdn("token", "create", "laptop"), "GUARDYN_TOKEN=")
	token := []string{"GUARDYN_TOKEN=" + strings.Fields(printed)[0]}
	if out := m.gdn("workspace", "quota"); !strings.Contains(out, "unlimited") {
		t.Errorf("the owner's quota is:\n%s", out)
	}
	m.stop()

	// Neither another working directory nor a failed start loses anything.
	m.fails("pass --data "+m.data, nil, "standalone", "--data", "elsewhere/data")
	m.fails("GUARDYN_ALLOWED_ORIGINS", nil, "standalone", "--allow-origins", "typo")
	const secret = "not-for-the-log"
	m.startWith([]string{"GUARDYN_DNS_NSID=" + secret})
	m.awaitLog(`"setting saved" name=GUARDYN_DNS_NSID`)
	if got := m.servedCertificate(); got != first || strings.Contains(m.server.Output.String(), secret) {
		t.Errorf("certificate %s, was %s; the log is:\n%s", got, first, m.server.Output)
	}

	archive := filepath.Join(t.TempDir(), "server.tar.gz")
	m.gdn("backup", archive)
	if info, err := os.Stat(archive); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the archive is %v, %v", info, err)
	}
	m.fails("is not empty; nothing was restored", nil, "restore", archive, "--data", m.data)
	m.stop()

	// The archive is all that reaches the new machine.
	m.must(os.RemoveAll(m.data))
	m.home = t.TempDir()
	m.data = filepath.Join(m.home, "guardyn")
	restore := testproc.Command(m.binary, []string{"HOME=" + m.home}, "restore", archive)
	restore.Dir = m.home
	if out, err := restore.CombinedOutput(); err != nil || !strings.Contains(string(out), "start gdn standalone --data "+m.data) {
		t.Fatalf("gdn restore: %v\n%s", err, out)
	}
	m.startWith(nil, "--data", m.data)
	if got := m.servedCertificate(); got != first {
		t.Errorf("restored certificate %s, was %s", got, first)
	}
	_, err := m.try(token, "record", "add", "example.com", "note", "TXT", "restored")
	m.must(err)
	m.gdn("apply", "--wait")
	m.gdn("tls", "renew", "example.com", siteHost)
	m.await("a new certificate from the same CA", func() error {
		if m.servedCertificate() == first {
			return os.ErrNotExist
		}
		return nil
	})
	m.stop()

	m.startWith(nil, "--allow-origins=")
	m.awaitLog(`"setting cleared" name=GUARDYN_ALLOWED_ORIGINS`)
	m.stop()
	m.startWith(nil)
	m.fails("--allow-origins", nil, "site", "add", "other.example.com", "--origin", "127.0.0.1:1")

	// A plain database backup still works, and its restore names the standalone command.
	database := []string{"GUARDYN_DATABASE_URL=sqlite:" + filepath.Join(m.data, "guardyn.db")}
	_, err = m.try(database, "backup", "plain")
	m.must(err)
	m.stop()
	m.fails("cannot be restored into GUARDYN_DATABASE_URL", database, "restore", archive)
	m.fails("first copy the server's secrets.json", nil, "restore", "plain", "--data", "new")
	m.must(os.Remove(filepath.Join(m.data, "guardyn.db")))
	m.gdn("restore", "plain", "--data", m.data)
	m.startWith(nil)
	m.gdn("zone", "show", "example.com")
}

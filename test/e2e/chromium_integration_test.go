//go:build integration

package e2e_test

import (
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testproc"
)

// browse opens a URL of siteHost in Chromium, which can reach no other host.
func (m *machine) browse(t *testing.T, url string, flags ...string) {
	chromium, err := exec.LookPath("chromium-headless-shell")
	if err != nil {
		chromium = "chromium"
	}
	profile, err := os.MkdirTemp("", "chromium")
	m.must(err)
	t.Cleanup(func() { _ = os.RemoveAll(profile) }) // the browser's helpers may still be writing
	args := append(flags, "--headless", "--no-sandbox", "--disable-gpu", "--user-data-dir="+profile,
		"--disable-background-networking", "--disable-component-update", "--no-proxy-server",
		"--host-resolver-rules=MAP "+siteHost+" 127.0.0.1, MAP * ~NOTFOUND", url)
	browser := testproc.Command(chromium, []string{"HOME=" + profile, "TMPDIR=" + profile}, args...)
	browser.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // the program may be a script that starts the browser
	testproc.Start(t, "chromium", browser)
}

// awaitReport returns what a page has sent to its origin.
func (m *machine) awaitReport(report *testproc.Output) string {
	m.await("the browser's report", func() error {
		if report.String() == "" {
			return io.EOF
		}
		return nil
	})
	return report.String()
}

package e2e_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestStandaloneServesAndHoldsWithoutItsDatabase(t *testing.T) {
	t.Parallel()
	m := newMachine(t, gdn)
	m.standalone(nil, "--allow-origins", "127.0.0.1")
	archive, database := filepath.Join(m.home, "backup"), filepath.Join(m.data, "guardyn.db")
	m.gdn("backup", archive)
	m.publish("http://" + startOrigin(t))
	m.gdn("site", "rm", siteHost)
	m.gdn("apply", "--accept-disruption", "--wait")
	m.stop()

	m.must(os.Truncate(database, 8192))
	m.server = startBinary(t, gdn, "standalone", []string{"HOME=" + m.home, "XDG_CONFIG_HOME="}, m.standaloneArgs()...)
	m.awaitLog("warning: the server's sites are being served")
	m.fails("its database is damaged", nil, "status")
	if out := m.gdn("node", "hold", m.data); !strings.Contains(out, siteHost) {
		t.Errorf("the hold does not show what changes:\n%s", out)
	}
	visitor := m.client(false, false)
	m.must(postPage(visitor, "https"))

	m.fails("guardyn.db* elsewhere", nil, "restore", archive, "--data", m.data)
	m.must(os.Remove(database))
	m.gdn("restore", archive, "--data", m.data)
	m.await("adoption", func() error {
		m.must(postPage(visitor, "https"))
		_, err := m.try(nil, "recover", "--adopt")
		return err
	})
	m.must(postPage(visitor, "https"))
	m.gdn("node", "release", m.data)
	if postPage(visitor, "https") == nil {
		t.Error("the removed site is served after the release")
	}
}

func TestHoldNamesWhatItLiftsAndOutlastsAKeyRotation(t *testing.T) {
	t.Parallel()
	m := newMachine(t, gdn)
	m.standalone(nil, "--allow-origins", "127.0.0.1")
	m.publish("http://" + startOrigin(t))
	m.gdn("site", "set", siteHost, "--path", "/admin", "--respond", "no", "--status", "403")
	m.gdn("apply", "--direct", "--accept-disruption", "--wait")
	out := m.gdn("node", "hold", m.data)
	for _, want := range []string{"it lifts the fixed response of " + siteHost + "/admin", "is on hold, and serves v"} {
		if !strings.Contains(out, want) {
			t.Errorf("the hold does not print %q:\n%s", want, out)
		}
	}
	defer m.stopReplacement()
	m.fails("would end the hold", nil, "keys", "rotate")
	m.gdn("node", "release", m.data)
	m.await("the end of the rotation", func() error {
		_, err := m.try(nil, "keys", "rotate")
		return err
	})
}

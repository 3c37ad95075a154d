package e2e_test

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/test/support/testproc"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// The image works in the data directory.
func TestBackupInTheDataDirectoryHasTheKeys(t *testing.T) {
	t.Parallel()
	m := newMachine(t, gdn)
	m.standalone(nil)
	backUp := func(name, variable string) {
		cmd := testproc.Command(gdn, []string{"HOME=" + m.home, variable}, "backup", filepath.Join(m.home, name))
		cmd.Dir = m.data
		m.must(cmd.Run())
	}
	backUp("archive", "GUARDYN_DATABASE_URL=")
	m.gdn("restore", "archive", "--data", "first")
	backUp("database", "GUARDYN_DATABASE_URL=sqlite:./guardyn.db")
	m.fails("is not the archive", nil, "restore", "database", "--data", "second")
}

func TestKeyRotationEndsWithABackup(t *testing.T) {
	t.Parallel()
	m := newMachine(t, gdn)
	m.standalone(nil)
	defer m.stopReplacement()
	archive := regexp.MustCompile(`\S+\.tar\.gz`).FindString(m.gdn("keys", "rotate"))
	m.gdn("restore", archive, "--data", "restored")
	variables := m.gdn("standalone", "--data", m.data, "--print-control-env")
	if m.gdn("standalone", "--data", filepath.Join(m.home, "restored"), "--print-control-env") != variables {
		t.Error("the archive has other keys than the server")
	}
	m.prints(`ok +last_backup`, "doctor")
}

func TestRestoreOfALoneServerRaisesItsSerials(t *testing.T) {
	t.Parallel()
	m := newMachine(t, gdn)
	m.standalone(nil, "--dns", m.dns)
	m.gdn("zone", "create", "example.com")
	m.gdn("apply", "--wait")
	m.gdn("tsig", "add", "example.com", "secondary", "--allow", "transfer")
	m.gdn("backup", "archive")
	awaitSerialAfter := func(serial uint32) {
		testwait.Until(t, "a higher serial", func() bool {
			reply, err := dns.Exchange(new(dns.Msg).SetQuestion("example.com.", dns.TypeSOA), m.dns)
			return err == nil && len(reply.Answer) == 1 && zonedns.SerialAfter(reply.Answer[0].(*dns.SOA).Serial, serial)
		})
	}
	m.gdn("zone", "serial", "example.com", "--after", "5000")
	awaitSerialAfter(5000)
	m.stop()

	m.must(os.RemoveAll(m.data))
	m.gdn("restore", "archive", "--data", m.data)
	m.standalone(nil)
	awaitSerialAfter(6000)
}

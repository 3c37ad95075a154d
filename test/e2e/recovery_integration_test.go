//go:build integration

package e2e_test

import (
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/miekg/dns"
	_ "modernc.org/sqlite"
)

// twoTenants is a standalone server on which the workspace other has example.org.
type twoTenants struct {
	*machine
	database, tenant []string // environments
}

func newTwoTenants(t *testing.T) *twoTenants {
	m := &twoTenants{machine: newMachine(t, gdn)}
	m.database = []string{"GUARDYN_DATABASE_URL=sqlite:" + filepath.Join(m.data, "guardyn.db")}
	m.start()
	// The operator adopts a lost zone, which would change its ceilings if the plans differed.
	m.gdn("workspace", "set", "default", "--plan", "standard")
	m.gdn("workspace", "create", "other")
	m.gdn("user", "create", "tenant@example.org")
	m.gdn("user", "grant", "tenant@example.org", "other", "admin")
	_, token, _ := strings.Cut(m.gdn("token", "create", "t", "--user", "tenant@example.org", "--workspace", "other"), "GUARDYN_TOKEN=")
	m.tenant = []string{"GUARDYN_API_URL=http://" + m.api, "GUARDYN_TOKEN=" + strings.Fields(token)[0]}
	m.gdn("zone", "create", "example.com")
	m.with(m.tenant, "zone create example.org")
	m.with(m.tenant, "record add example.org www A 192.0.2.1")
	m.gdn("apply", "--wait")
	return m
}

func (m *twoTenants) start() { m.standalone(nil, "--dns", m.dns, "--addresses", "192.0.2.53") }

func (m *twoTenants) with(env []string, command string) string {
	m.t.Helper()
	out, err := m.try(env, strings.Fields(command)...)
	m.must(err)
	return out
}

func (m *twoTenants) awaitOutput(env []string, command, want string) {
	m.t.Helper()
	m.await(command+" prints "+want, func() error {
		out, err := m.try(env, strings.Fields(command)...)
		if err == nil && !strings.Contains(out, want) {
			err = fmt.Errorf("got:\n%s", out)
		}
		return err
	})
}

func (m *twoTenants) wantAddress(name, want string) {
	m.t.Helper()
	m.await(name+" is "+want, func() error {
		r, err := dns.Exchange(new(dns.Msg).SetQuestion(name+".", dns.TypeA), m.dns)
		if err == nil && (len(r.Answer) != 1 || r.Answer[0].(*dns.A).A.String() != want) {
			err = fmt.Errorf("got:\n%s", r)
		}
		return err
	})
}

// loseChange restores a backup from before the tenant's change, which then exists only on the node.
func (m *twoTenants) loseChange() {
	m.with(m.database, "backup monday")
	m.with(m.tenant, "record set example.org www A 192.0.2.2")
	m.with(m.tenant, "zone create example.net")
	m.with(m.tenant, "record add example.net www A 192.0.2.3")
	m.gdn("apply", "--accept-disruption", "--wait")
	m.stop()
	files, err := filepath.Glob(filepath.Join(m.data, "guardyn.db*"))
	m.must(err)
	for _, file := range files {
		m.must(os.Remove(file))
	}
	m.with(m.database, "restore monday")
	m.start()
	m.awaitOutput(nil, "plan", "compared with version 2")
}

func TestIntegrationPlanAfterRecoveryShowsWhatItUndoes(t *testing.T) {
	t.Parallel()
	m := newTwoTenants(t)
	m.loseChange()
	m.fails("gdn recover --adopt", nil, "apply")
	m.gdn("recover", "--bump-epoch")
	m.gdn("record", "add", "example.com", "note", "TXT", "harmless")
	m.awaitOutput(nil, "plan --zone example.com", "undoes changes of the lost version 2")
	m.fails("--accept-disruption", nil, "apply", "--zone", "example.com")
	m.wantAddress("www.example.org", "192.0.2.2")

	m.gdn("apply", "--zone", "example.com", "--accept-disruption", "--wait")
	m.wantAddress("www.example.org", "192.0.2.1")
	m.awaitOutput(m.tenant, "audit", "zone.change_lost")
	m.gdn("plan", "--detailed-exitcode")
	m.fails("no node is known to serve other content", nil, "recover", "--adopt")
}

func TestIntegrationAdoptLostVersion(t *testing.T) {
	t.Parallel()
	m := newTwoTenants(t)
	m.loseChange()
	m.awaitOutput(nil, "recover --adopt", "adopted the lost version 2 as v3")
	m.awaitOutput(m.tenant, "record list example.org", "192.0.2.2")
	m.awaitOutput(m.tenant, "audit", "zone.adopt")
	m.gdn("plan", "--detailed-exitcode")

	m.gdn("record", "add", "example.com", "www", "A", "192.0.2.4")
	m.gdn("apply", "--wait")
	for name, address := range map[string]string{"www.example.com": "192.0.2.4", "www.example.org": "192.0.2.2", "www.example.net": "192.0.2.3"} {
		m.wantAddress(name, address)
	}
}

func (m *twoTenants) sql(statement string) {
	db, err := sql.Open("sqlite", filepath.Join(m.data, "guardyn.db")+"?_pragma=busy_timeout(30000)")
	m.must(err)
	defer db.Close()
	_, err = db.Exec(statement)
	m.must(err)
}

const damageData = `UPDATE chunk SET data = CAST(data || 'x' AS BLOB) WHERE substr(hash, 32) = x'00'`

func TestIntegrationApplyRepairsDamagedVersion(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		damage         string
		restart, edits bool
	}{
		"from memory":          {damage: damageData},
		"from the saved zones": {damage: `DELETE FROM chunk WHERE substr(hash, 32) = x'01'`, restart: true},
		"from the node":        {damage: damageData, restart: true, edits: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newTwoTenants(t)
			m.awaitOutput(nil, "history verify", "none is damaged")
			m.sql(c.damage)
			m.fails("found damage in 1 of 1 version", nil, "history", "verify")
			m.fails("live version 1 is damaged", m.database, "backup", "damaged")
			if c.edits {
				m.with(m.tenant, "record add example.org new A 192.0.2.9")
			}
			if c.restart {
				m.stop()
				if !c.edits {
					m.must(os.RemoveAll(filepath.Join(m.data, "node")))
				}
				m.start()
			}
			if c.edits {
				m.awaitOutput(nil, "plan", "~ example.org")
			}
			m.awaitOutput(nil, "status", "live version 1 is damaged")
			m.gdn("apply", "--wait")
			m.awaitOutput(nil, "history verify", "checked 2 versions")
			m.with(m.database, "backup repaired")
			m.awaitOutput(nil, "status", allServed)
			m.wantAddress("www.example.org", "192.0.2.1")
			m.gdn("rollback", "--emergency", "--wait")
		})
	}
}

func (m *twoTenants) damageWithoutCopy(statement string) {
	m.stop()
	m.sql(statement)
	m.must(os.RemoveAll(filepath.Join(m.data, "node")))
	m.start()
}

func TestIntegrationRollbackFromDamagedVersion(t *testing.T) {
	t.Parallel()
	m := newTwoTenants(t)
	m.with(m.tenant, "record set example.org www A 192.0.2.2")
	m.gdn("apply", "--accept-disruption")
	m.with(m.tenant, "record add example.org new A 192.0.2.9")
	m.damageWithoutCopy(`DELETE FROM chunk WHERE hash = (SELECT chunks FROM snapshot WHERE version = 2)`)
	m.gdn("rollback", "--emergency")
	m.wantAddress("www.example.org", "192.0.2.1")
}

// Without any copy, nothing can be compared or kept, but all zones can still be published.
func TestIntegrationDamagedVersionWithoutACopy(t *testing.T) {
	t.Parallel()
	m := newTwoTenants(t)
	m.with(m.tenant, "record add example.org new A 192.0.2.9")
	m.damageWithoutCopy(damageData)
	if err := httpOK("http://" + m.api + "/readyz"); !strings.Contains(fmt.Sprint(err), "version_damaged") {
		t.Errorf("readiness: %v", err)
	}
	for _, command := range []string{"status", "apply --zone example.com --accept-disruption", "keys reseal"} {
		m.fails("version 1 is damaged in the database", nil, strings.Fields(command)...)
	}
	m.fails("--accept-disruption", nil, "apply")
	m.gdn("apply", "--accept-disruption")
	m.wantAddress("new.example.org", "192.0.2.9")

	m.fails("Version 1 is damaged in the database", nil, "rollback", "--emergency")
	m.with(m.database, "backup with-a-warning")
	m.gdn("apply", "--reseal")
	m.gdn("history", "prune", "--keep", "1")
	m.gdn("history", "verify")
}

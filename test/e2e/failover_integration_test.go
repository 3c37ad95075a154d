//go:build integration

package e2e_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/guardyn-edge/guardyn/test/support/testpg"
)

// replicated is a fleet whose database address leads to a primary with a streaming replica.
type replicated struct {
	*fleet
	primary, standby *testpg.Cluster
	address          *gate
}

func newReplicated(t *testing.T) *replicated {
	t.Helper()
	start := func(o testpg.Options) *testpg.Cluster {
		c, err := testpg.Start(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Stop() })
		return c
	}
	r := &replicated{primary: start(testpg.Options{})}
	r.address = gateToPostgres(t, r.primary.URL("postgres"))
	r.fleet = newFleet(t, throughGate(t, r.primary.URL("postgres"), r.address), 2)
	r.gdn("zone", "create", "example.com")
	r.publishTXT("first")
	r.standby = start(testpg.Options{StandbyOf: r.primary})
	r.awaitSQL(r.primary, `SELECT count(*) = 1 FROM pg_stat_replication WHERE state = 'streaming'`)
	return r
}

func (r *replicated) socketDir(c *testpg.Cluster) string {
	u, err := url.Parse(c.URL("postgres"))
	if err != nil {
		r.t.Fatal(err)
	}
	return u.Query().Get("host")
}

// route closes the database connections and sends new ones to c.
func (r *replicated) route(c *testpg.Cluster) {
	r.address.use(filepath.Join(r.socketDir(c), ".s.PGSQL.5432"))
}

// awaitSQL runs the statements, then repeats the last one until it returns true.
func (r *replicated) awaitSQL(c *testpg.Cluster, statements ...string) {
	r.t.Helper()
	conn, err := pgx.Connect(r.t.Context(), c.URL("postgres"))
	if err != nil {
		r.t.Fatal(err)
	}
	defer conn.Close(r.t.Context())
	last := len(statements) - 1
	for _, s := range statements[:last] {
		if _, err := conn.Exec(r.t.Context(), s); err != nil {
			r.t.Fatal(err)
		}
	}
	r.await(statements[last], func() error {
		var ok bool
		if err := conn.QueryRow(r.t.Context(), statements[last]).Scan(&ok); err != nil || !ok {
			return fmt.Errorf("got %v, %v", ok, err)
		}
		return nil
	})
}

func (r *replicated) stopReplication() {
	r.awaitSQL(r.standby, `ALTER SYSTEM SET primary_conninfo = ''`, `SELECT pg_reload_conf()`, `SELECT count(*) = 0 FROM pg_stat_wal_receiver`)
}

func (r *replicated) promote() {
	if err := r.primary.Stop(); err != nil {
		r.t.Fatal(err)
	}
	r.awaitSQL(r.standby, `SELECT pg_promote()`)
	r.route(r.standby)
}

// awaitReadiness waits until /readyz reports the problem code, or succeeds if code is empty.
func (r *replicated) awaitReadiness(code string) {
	r.t.Helper()
	began := time.Now()
	r.await("readiness "+code, func() error {
		err := httpOK("http://" + r.apiAddr + "/readyz")
		if code == "" {
			return err
		}
		if !strings.Contains(fmt.Sprint(err), `"code":"`+code+`"`) {
			return fmt.Errorf("got %v", err)
		}
		return nil
	})
	r.t.Logf("readiness %q after %s", code, time.Since(began).Round(time.Millisecond))
}

// awaitObstacle waits until a control plane is ready, but says that it cannot publish.
func (r *replicated) awaitObstacle(address, code string) {
	r.t.Helper()
	r.awaitResponse("http://"+address+"/readyz", http.StatusOK, "cannot publish: "+code)
}

// awaitResponse sends its requests with the site's Host header.
func (r *replicated) awaitResponse(url string, status int, text string) {
	r.t.Helper()
	r.await(url, func() error {
		req, err := http.NewRequestWithContext(r.t.Context(), http.MethodGet, url, nil)
		if err != nil {
			return err
		}
		req.Host = "www.example.com"
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		if status == http.StatusUnauthorized && resp.StatusCode == http.StatusOK {
			r.t.Fatalf("a stranger gets %s", url)
		}
		if resp.StatusCode != status || !strings.Contains(string(body), text) {
			return fmt.Errorf("got %s: %s", resp.Status, body)
		}
		return err
	})
}

// behindHAProxy replaces the control plane with two, and gives its address to their load balancer.
func (r *replicated) behindHAProxy() (planes []*fleet) {
	r.control.Kill()
	config := "defaults\n mode http\n timeout connect 1m\n timeout client 6m\n timeout server 6m\n timeout check 1m\n" +
		" option redispatch 1\nlisten api\n bind " + r.apiAddr + "\n option httpchk GET /readyz\n"
	for _, name := range []string{"a", "b"} {
		plane := *r.fleet
		plane.apiAddr = freeAddr(r.t)
		plane.startControl()
		planes = append(planes, &plane)
		config += fmt.Sprintf(" server %s %s check inter 1s rise 1\n", name, plane.apiAddr)
	}
	startBinary(r.t, "haproxy", "haproxy", nil, "-db", "-f", r.file("haproxy.cfg", config))
	r.awaitReadiness("")
	return planes
}

func TestIntegrationRecoveryThroughTheBalancer(t *testing.T) {
	t.Parallel()
	r := newReplicated(t)
	planes := r.behindHAProxy()
	r.gdn("site", "add", "www.example.com", "--origin", "http://"+r.origin, "--no-tls")
	r.gdn("apply", "--wait")
	r.gdn("record", "add", "example.com", "draft", "TXT", "draft")
	r.awaitSQL(r.primary, `SELECT replay_lsn = pg_current_wal_lsn() FROM pg_stat_replication`)
	r.stopReplication()
	r.gdn("discard", "example.com")
	r.gdn("site", "set", "www.example.com", "--htpasswd", r.file("users", "admin:$apr1$43/F/xRX$c0/ARkKR6S2MSp/RC.azg0\n"))
	r.gdn("apply", "--wait", "--accept-disruption")
	r.promote()

	for _, plane := range planes {
		r.awaitObstacle(plane.apiAddr, "history_lost")
	}
	planes[0].control.Kill() // it then has only the database's version
	planes[0].startControl()
	r.awaitObstacle(planes[0].apiAddr, "history_lost")
	r.awaitResponse("http://"+planes[0].apiAddr+"/metrics", http.StatusOK, `guardyn_open_problems{code="history_lost",severity="failing"} 1`)
	r.awaitObstacle(r.apiAddr, "history_lost")
	r.wantOutput(r.refused("apply"), "gdn recover")
	r.wantOutput(r.gdn("audit", "--all"), "database.replaced")

	var added struct {
		Token string `json:"token"`
	}
	if err := json.Unmarshal([]byte(r.gdn("node", "add", "new", "--json")), &added); err != nil {
		t.Fatal(err)
	}
	fresh := &edgeNode{f: r.fleet, name: "new", token: added.Token, dir: filepath.Join(r.dir, "new"), dns: freeAddr(t), http: freeAddr(t), admin: freeAddr(t)}
	fresh.start()
	r.awaitResponse("http://"+fresh.admin+"/readyz", http.StatusServiceUnavailable, "waits for the recovery")
	wantPassword := func(nodes ...*edgeNode) {
		for _, n := range nodes {
			r.awaitResponse("http://"+n.http, http.StatusUnauthorized, "")
		}
	}
	wantPassword(r.nodes...)

	r.wantOutput(r.gdnBoth("recover", "--adopt", "--dry-run"), "drafts of example.com: record draft.example.com TXT\n")
	r.gdn("recover", "--adopt")
	wantPassword(fresh)
	r.publishTXT("recovered")
	wantPassword(append(r.nodes, fresh)...)
}

func TestIntegrationPromotionLosesApply(t *testing.T) {
	t.Parallel()
	r := newReplicated(t)
	r.stopReplication()
	r.publishTXT("lost")
	r.promote()

	r.awaitObstacle(r.apiAddr, "history_lost")
	r.wantOutput(r.gdn("status"), "the database has lost published changes")
	r.wantOutput(r.gdnBoth("node", "list"), " AHEAD ")
	r.gdn("record", "add", "example.com", "after", "TXT", "after")
	r.wantOutput(r.refused("apply"), "gdn recover --bump-epoch")
	r.wantOutput(r.refused("keys", "reseal"), "gdn recover --bump-epoch")
	r.wantTXT("lost", true)

	r.gdn("recover", "--bump-epoch")
	r.awaitReadiness("")
	r.wantOutput(r.gdn("plan"), "compared with version 2", "lost.example.com")
	r.gdn("apply", "--wait", "--accept-disruption")
	r.wantTXT("after", true)
	r.wantTXT("lost", false)
	r.wantOutput(r.gdn("status"), allServed)
}

// The dead node may be the only one that knows of a lost version.
func TestIntegrationEmptyNodeWaitsForADeadOneAfterAPromotion(t *testing.T) {
	t.Parallel()
	r := newReplicated(t)
	r.awaitSQL(r.primary, `SELECT replay_lsn = pg_current_wal_lsn() FROM pg_stat_replication`)
	r.control.Kill()
	for _, n := range r.nodes {
		n.process.Kill()
	}
	r.promote()
	r.startControl()
	empty := r.nodes[0]
	if err := os.RemoveAll(empty.dir); err != nil {
		t.Fatal(err)
	}
	empty.start()

	r.awaitObstacle(r.apiAddr, "nodes_unreported")
	r.awaitResponse("http://"+empty.admin+"/readyz", http.StatusServiceUnavailable, "--bump-epoch")
	r.gdn("recover", "--bump-epoch")
	r.awaitResponse("http://"+empty.admin+"/readyz", http.StatusOK, "")
	r.nodes = r.nodes[:1]
	r.wantTXT("first", true)
}

func TestIntegrationSwitchover(t *testing.T) {
	t.Parallel()
	r := newReplicated(t)

	// The address leads to the standby for a while. Its connections stay open afterwards.
	r.route(r.standby)
	r.awaitReadiness("database_read_only")
	r.wantOutput(r.refused("record", "add", "example.com", "x", "TXT", "x"), "read-only")
	r.address.mu.Lock()
	r.address.backends = []string{filepath.Join(r.socketDir(r.primary), ".s.PGSQL.5432")}
	r.address.mu.Unlock()
	r.awaitReadiness("")
	r.publishTXT("back")

	// A URL with both hosts finds the primary, whatever their order.
	r.control.Kill()
	r.database = "postgres:///postgres?user=postgres&host=" + r.socketDir(r.standby) + "," + r.socketDir(r.primary)
	r.startControl()
	r.run([]string{"GUARDYN_DATABASE_URL=" + r.standby.URL("postgres")}, "backup", filepath.Join(r.dir, "from-standby"))

	// A planned switchover fences the primary under its open connections and loses nothing.
	r.awaitSQL(r.primary, `ALTER SYSTEM SET default_transaction_read_only = on`, `SELECT pg_reload_conf()`)
	r.awaitReadiness("database_read_only")
	r.awaitSQL(r.primary, `SELECT replay_lsn = pg_current_wal_lsn() FROM pg_stat_replication`)
	r.awaitSQL(r.standby, `SELECT pg_promote()`)
	r.awaitReadiness("")
	r.publishTXT("switched")
}

func TestIntegrationBlackHoledConnections(t *testing.T) {
	t.Parallel()
	r := newReplicated(t)
	second := *r.fleet
	second.apiAddr, second.database = freeAddr(t), r.primary.URL("postgres")
	second.startControl()
	blackHole := func() {
		r.address.mu.Lock()
		defer r.address.mu.Unlock()
		for c := range r.address.conns {
			r.address.dropping.Store(c, true)
		}
	}

	blackHole()
	began := time.Now()
	second.gdn("record", "add", "example.com", "second", "TXT", "second")
	second.gdn("apply")
	r.serving(2)
	t.Logf("nodes followed after %s", time.Since(began).Round(time.Millisecond))
	r.awaitReadiness("")
	r.publishTXT("recovered")

	// New connections hang too.
	r.address.cut()
	r.awaitReadiness("database_unavailable")
	r.address.mend()
	r.awaitReadiness("")
}

//go:build integration

package sqlstore_test

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/barrier/sqlstore"
	"github.com/guardyn-edge/guardyn/test/support/testpg"
	"github.com/guardyn-edge/guardyn/test/support/testproc"
)

func TestIntegrationThirtyProcessesFitTheDefaultLimit(t *testing.T) {
	t.Parallel()
	const processes, soak = 30, 500 * time.Millisecond
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	database := databaseWithDefaultLimit(t)
	migrate(t, database)
	c := &cohort{t: t, ctx: ctx, s: open(t, database, "c")}
	for i := range processes {
		c.members = append(c.members, barrier.MemberID(fmt.Sprintf("m%02d", i)))
	}
	_, err := c.s.SetRoster(ctx, 0, c.members)
	c.ok(err)
	baseline, err := barrier.HostDefaults{}.Digest([]byte("old"))
	c.ok(err)
	c.ok(c.s.Put(ctx, baseline, []byte("old")))
	_, err = c.s.AdoptBaseline(ctx, barrier.Pointer{Digest: baseline})
	c.ok(err)

	env := []string{envAgent + "=" + database + "&application_name=agent"}
	for _, id := range c.members {
		testproc.Start(t, string(id), testproc.Command(os.Args[0], env, string(id), t.TempDir()))
	}
	// Each sample needs a new connection, so it also shows that other clients are not refused.
	peak := 0
	sampleUntil := func(what string, done func(connections int) bool) int {
		for {
			connections, err := agentConnections(ctx, database)
			if err != nil {
				t.Fatalf("%s, with up to %d connections so far: %v", what, peak, err)
			}
			peak = max(peak, connections)
			if done(connections) {
				return connections
			}
			<-time.After(200 * time.Millisecond)
		}
	}
	for _, id := range c.members {
		sampleUntil("waiting for members to join", func(int) bool {
			v, err := c.s.Look(ctx, id)
			return err == nil && v.Registration.Boot != ""
		})
	}

	stages := [][]barrier.MemberID{c.members[:1], c.members[1:8], c.members[8:]}
	proposer := barrier.Proposer{Store: barrier.InStages(c.s, stages...), Artefacts: c.s, Host: barrier.HostDefaults{}}
	_, err = proposer.Propose(ctx, []byte("new"), barrier.Proposal{Proposer: "test", Window: time.Hour, Soak: soak, EvidenceTTL: time.Hour})
	c.ok(err)
	sampleUntil("waiting for the rollout", func(int) bool { return !c.row().Rollout.Open() })
	row := c.row()
	if row.Rollout.State != barrier.Confirmed {
		t.Fatalf("the rollout is %s: %s", row.Rollout.State, row.Rollout.Reason)
	}
	order := barrier.Stages{Members: stages}
	for _, a := range row.Seats {
		for _, b := range row.Seats {
			gap := b.Ballot.ConvergedSince.Sub(a.Ballot.ConvergedSince)
			if order.Of(a.Member) < order.Of(b.Member) && gap < soak {
				t.Fatalf("%s ran the trial only %v after %s, which is in an earlier stage", b.Member, gap, a.Member)
			}
		}
	}
	// On a busy machine, a few processes always have a slow call.
	idle := sampleUntil("waiting for idle connections to close", func(n int) bool { return n <= 2*processes+5 })
	t.Logf("%d processes held at most %d connections, and %d when idle", processes, peak, idle)
}

// databaseWithDefaultLimit starts a server and returns the URL of an ordinary role, which cannot use
// the connections that are reserved for superusers.
func databaseWithDefaultLimit(t *testing.T) string {
	cluster, err := testpg.Start(t.Context(), testpg.Options{DefaultLimit: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := cluster.Stop(); err != nil {
			t.Error(err)
		}
	})
	admin := openSQL(t, "pgx", cluster.URL("postgres"))
	admin.SetMaxIdleConns(0)
	var limit string
	if err := admin.QueryRowContext(t.Context(), `SHOW max_connections`).Scan(&limit); err != nil || limit != "100" {
		t.Fatalf("max_connections is %q, %v", limit, err)
	}
	for _, statement := range []string{`CREATE ROLE app LOGIN`, `CREATE DATABASE app OWNER app`} {
		if _, err := admin.ExecContext(t.Context(), statement); err != nil {
			t.Fatal(err)
		}
	}
	return withQuery(t, cluster.URL("app"), "user", "app")
}

// withQuery returns rawURL with one more parameter.
func withQuery(t *testing.T, rawURL, key, value string) string {
	u, err := url.Parse(rawURL)
	if err != nil {
		t.Fatal(err)
	}
	query := u.Query()
	query.Set(key, value)
	u.RawQuery = query.Encode()
	return u.String()
}

func agentConnections(ctx context.Context, database string) (n int, err error) {
	conn, err := pgx.Connect(ctx, database)
	if err != nil {
		return 0, err
	}
	defer conn.Close(ctx)
	err = conn.QueryRow(ctx, `SELECT count(*) FROM pg_stat_activity WHERE application_name = 'agent'`).Scan(&n)
	return n, err
}

// A role that was granted its tables before the stage table existed cannot read that one.
func TestIntegrationRoleWithoutTheStageTable(t *testing.T) {
	database := testpg.URL(t)
	migrate(t, database)
	raw := openSQL(t, "pgx", database)
	c := newCohort(t, open(t, database, "c"), 2)
	var role string // roles belong to the server, so borrow the unique name of the database
	c.ok(raw.QueryRowContext(c.ctx, `SELECT current_database()`).Scan(&role))
	_, err := raw.ExecContext(c.ctx, strings.ReplaceAll(`CREATE ROLE @ LOGIN; GRANT USAGE ON SCHEMA barrier TO @;
		GRANT ALL ON ALL TABLES IN SCHEMA barrier TO @; REVOKE ALL ON barrier.stage FROM @`, "@", role))
	c.ok(err)
	limited, err := sqlstore.Open(c.ctx, withQuery(t, database, "user", role), "c")
	c.ok(err)
	defer limited.Close()

	plain := c.commit(time.Hour)
	if v, err := limited.Look(c.ctx, c.members[1]); err != nil || !v.Rollout.OnTrial() {
		t.Errorf("while nobody uses stages, Look() = %+v, %v", v.Rollout, err)
	}
	c.ok(c.s.Revert(c.ctx, plain.Ref, barrier.ByClaim(c.token), "enough"))
	c.commitInStages()
	if _, err := limited.Look(c.ctx, c.members[1]); err == nil || !strings.Contains(err.Error(), "permission denied") {
		t.Errorf("during a staged trial, Look() = %v", err)
	}
}

package controlplane_test

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/barrier/sqlstore"
	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/test/support/suite"
	"github.com/guardyn-edge/guardyn/test/support/testpg"
	"github.com/guardyn-edge/guardyn/test/support/testsqlite"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestMain(m *testing.M) { testpg.Main(m) }

// clock is a time that tests move.
type clock struct {
	mu sync.Mutex
	t  time.Time
}

func (c *clock) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.t
}

func (c *clock) advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.t = c.t.Add(d)
}

// world is one control plane on a real database with an operator, a workspace and a second one.
type world struct {
	url   string
	store *store.DB
	key   seal.SigningKey
	clock *clock
	svc   *controlplane.Plane

	operator model.Principal // admin of the workspace "Amthal Group"
	editor   model.Principal // of the same
	viewer   model.Principal
	stranger model.Principal // admin of the workspace "Other", no operator
}

// databases runs a test on SQLite in virtual time, or on PostgreSQL in the integration suite.
func databases(t *testing.T, test func(t *testing.T, w *world)) {
	if suite.Integration {
		t.Run("postgres", func(t *testing.T) { test(t, worldOn(t, migratedPostgres.URL(t))) })
		return
	}
	t.Run("sqlite", func(t *testing.T) { simulated(t, test) })
}

// simulated runs a test on SQLite in virtual time.
func simulated(t *testing.T, test func(t *testing.T, w *world)) {
	synctest.Test(t, func(t *testing.T) { test(t, newWorld(t)) })
}

// migrate is what gdn migrate does to a database, but for whom it lets in. It takes longer than most tests: each gets a copy.
func migrate(ctx context.Context, url string) error {
	return errors.Join(store.Migrate(ctx, url), sqlstore.MigrateURL(ctx, url))
}

var migratedPostgres = testpg.NewTemplate(migrate)

var migratedSQLite = testsqlite.NewTemplate(migrate)

func newWorld(t testing.TB) *world {
	t.Helper()
	return worldOn(t, migratedSQLite.URL(t))
}

// worldOn is one on a database that was migrated.
func worldOn(t testing.TB, url string) *world {
	t.Helper()
	ctx := context.Background()
	key, err := seal.GenerateSigningKey()
	if err != nil {
		t.Fatal(err)
	}
	w := &world{url: url, key: key, clock: &clock{t: time.Date(2026, 8, 27, 9, 14, 2, 0, time.UTC)}}
	w.store = w.open(t)
	w.svc = w.service(t, w.store, nil)
	boot, err := access.Bootstrap(ctx, w.store, w.clock.now(), "you@example.com", "Amthal Group")
	if err != nil {
		t.Fatal(err)
	}
	if w.operator, err = w.svc.Access().Auth.Authenticate(ctx, boot.Token.Secret); err != nil {
		t.Fatal(err)
	}
	w.operator.From = "192.0.2.7"
	if _, err := w.svc.Access().Workspaces.CreateWorkspace(ctx, w.operator, "Other", "standard"); err != nil {
		t.Fatal(err)
	}
	w.editor = w.member(t, "editor@example.com", "Amthal Group", model.RoleEditor)
	w.viewer = w.member(t, "viewer@example.com", "Amthal Group", model.RoleViewer)
	w.stranger = w.member(t, "stranger@example.net", "Other", model.RoleAdmin)
	return w
}

// open opens the world's database again, and joins it to its cohort.
func (w *world) open(t testing.TB) *store.DB {
	t.Helper()
	st, err := store.Open(context.Background(), w.url)
	if err != nil {
		t.Fatal(err)
	}
	conn := new(connection)
	decide := func(ctx context.Context, tx *sql.Tx, before, after barrier.Head) error {
		return st.DecideIn(ctx, tx, before, after, conn.plane.Load().Rollout().Decider.Decided)
	}
	writer, reader := st.Pools()
	dialect := sqlstore.Dialect(st.Kind())
	conn.cohort, err = sqlstore.New(context.Background(), writer, dialect, "nodes", sqlstore.ReadFrom(reader), sqlstore.OnChange(decide))
	if err != nil {
		t.Fatal(err)
	}
	st.JoinCohort(func(tx *sql.Tx) store.CohortTx { return conn.cohort.In(tx) })
	connections.Store(writer, conn)
	t.Cleanup(func() { closeDatabase(t, st) })
	return st
}

// closeDatabase closes what world.open has opened, unless it is closed already.
func closeDatabase(t testing.TB, st *store.DB) {
	t.Helper()
	writer, _ := st.Pools()
	if conn, found := connections.LoadAndDelete(writer); found {
		if err := errors.Join(conn.(*connection).cohort.Close(), st.Close()); err != nil {
			t.Error(err)
		}
	}
}

// database is a *store.DB, or a wrapper that embeds one.
type database interface {
	controlplane.CoreStore
	Tables() controlplane.Tables
	Pools() (writer, reader *sql.DB)
}

// connection is an open database with its cohort. The newest control plane on it decides the rollouts.
type connection struct {
	cohort *sqlstore.Store
	plane  atomic.Pointer[controlplane.Plane]
}

// connections finds a connection by its write pool, which a wrapper of the database shares.
var connections sync.Map

func connectionOf(t testing.TB, db database) *connection {
	t.Helper()
	writer, _ := db.Pools()
	c, found := connections.Load(writer)
	if !found {
		t.Fatal("the database was not opened by world.open")
	}
	return c.(*connection)
}

// service returns another control plane on db.
func (w *world) service(t testing.TB, db database, change func(*controlplane.Config)) *controlplane.Plane {
	t.Helper()
	conn := connectionOf(t, db)
	cfg := controlplane.Config{Tables: db.Tables(), Cohort: conn.cohort, SigningKey: w.key, Now: w.clock.now, Refresh: 5 * time.Millisecond}
	cfg.Tables.Core = db
	if change != nil {
		change(&cfg)
	}
	plane, err := controlplane.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	conn.plane.Store(plane)
	return plane
}

// run runs svc until the test ends or stop is called.
func run(t testing.TB, svc *controlplane.Plane) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- svc.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("run: %v", err)
		}
	})
	t.Cleanup(stop)
	return stop
}

// member makes a user with a role in a workspace and returns whom a token of theirs speaks for.
func (w *world) member(t testing.TB, email, workspace string, role model.Role) model.Principal {
	t.Helper()
	ctx := context.Background()
	if _, err := w.svc.Access().Users.CreateUser(ctx, w.operator, email, false); err != nil {
		t.Fatal(err)
	}
	if _, err := w.svc.Access().Users.SetMembership(ctx, w.operator, email, workspace, role); err != nil {
		t.Fatal(err)
	}
	tok, err := w.svc.Access().Tokens.CreateToken(ctx, w.operator, access.TokenRequest{Name: "test", User: email, Workspace: workspace})
	if err != nil {
		t.Fatal(err)
	}
	p, err := w.svc.Access().Auth.Authenticate(ctx, tok.Secret)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// node registers a node and returns whom its token speaks for.
func (w *world) node(t testing.TB, name string) model.Principal {
	t.Helper()
	n, err := w.svc.Fleet().Nodes.CreateNode(context.Background(), w.operator, name)
	if err != nil {
		t.Fatal(err)
	}
	p, err := w.svc.Access().Auth.Authenticate(context.Background(), n.Secret)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// zone creates a verified zone.
func (w *world) zone(t testing.TB, p model.Principal, name string) model.ZoneRow {
	t.Helper()
	z, err := w.svc.Edit().Zones.CreateZone(context.Background(), p, name)
	if names := w.svc.Names(); err == nil && names != nil {
		_, err = names.Approve(context.Background(), w.operator, name, p.Workspace)
	}
	if err != nil {
		t.Fatal(err)
	}
	return z
}

func (w *world) record(t testing.TB, p model.Principal, ref, name, rrtype, content string) model.RecordRow {
	t.Helper()
	r, err := w.svc.Edit().Records.AddRecord(context.Background(), p, ref, edit.RecordInput{Name: name, Type: rrtype, Content: content})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func (w *world) apply(t testing.TB, r publish.ApplyRequest) publish.ApplyResult {
	t.Helper()
	res, err := resultOf(w.svc.Publish().Applier.Submit(context.Background(), w.operator, r))
	if err != nil {
		t.Fatal(err)
	}
	return res
}

// applyAfterLoss publishes after a recovery in which no node has sent back the version it serves.
func (w *world) applyAfterLoss(t testing.TB) publish.ApplyResult {
	t.Helper()
	_, err := resultOf(w.svc.Publish().Applier.Submit(context.Background(), w.operator, publish.ApplyRequest{}))
	if _, ok := errors.AsType[*model.DisruptiveError](err); !ok {
		t.Fatalf("apply with an unknown effect: %v, want a disruptive plan", err)
	}
	return w.apply(t, publish.ApplyRequest{AcceptDisruption: true})
}

// published creates a zone with one record and applies it as version 1.
func (w *world) published(t testing.TB) model.ZoneRow {
	t.Helper()
	z := w.zone(t, w.editor, "example.com")
	w.record(t, w.editor, "example.com", "www", "A", "192.0.2.1")
	if res := w.apply(t, publish.ApplyRequest{Message: "first", AcceptDisruption: true}); !res.Applied || res.Version != 1 {
		t.Fatalf("first apply: %+v", res)
	}
	return z
}

func wantError(t testing.TB, what string, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Errorf("%s: %v, want %v", what, err, want)
	}
}

// problems returns what a ProblemsError holds; the test fails for any other error.
func problems(t testing.TB, what string, err error) []model.Problem {
	t.Helper()
	var ps *model.ProblemsError
	if !errors.As(err, &ps) {
		t.Fatalf("%s: %v, want problems", what, err)
	}
	return ps.Problems
}

// audited counts entries of an action.
func (w *world) audited(t testing.TB, action string) (entries []model.AuditEntry) {
	t.Helper()
	page := model.Page{Limit: model.MaxPage}
	for {
		l, err := w.svc.Access().Audit.SearchAudit(context.Background(), w.operator, true, access.AuditFilter{}, page)
		if err != nil {
			t.Fatal(err)
		}
		for _, a := range l.Items {
			if a.Action == action {
				entries = append(entries, a)
			}
		}
		if page.After = l.Next; page.After == "" {
			return entries
		}
	}
}

// rule is a rule of the custom phase that blocks a path.
func rule(path string) zone.Rule {
	return zone.Rule{
		Expression: `http.path.startsWith("` + path + `")`, Action: zone.ActionBlock,
		Parameters: zone.Parameters{Status: 403},
	}
}

func lines(s ...string) string { return strings.Join(s, "\n") + "\n" }

func errorOf[T any](_ T, err error) error { return err }

// resultOf drops the changes that a request returns beside its result.
func resultOf[Result, Changes any](res Result, _ Changes, err error) (Result, error) { return res, err }

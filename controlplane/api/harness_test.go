package api_test

import (
	"bufio"
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	nodeapi "github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/barrier/sqlstore"
	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/api"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/edge/simulator"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/test/support/memnet"
	"github.com/guardyn-edge/guardyn/test/support/testpg"
	"github.com/guardyn-edge/guardyn/test/support/testsqlite"
)

func TestMain(m *testing.M) { testpg.Main(m) }

// plane is a control plane on a real database that listens on a real socket.
type plane struct {
	t     testing.TB
	url   string
	addr  string
	host  *memnet.Host // nil on a real socket
	svc   *controlplane.Plane
	store *store.DB
	// rollouts is the cohort that svc proposes to and nodes vote in.
	rollouts *sqlstore.Store
	key      seal.SigningKey
	drain    context.CancelFunc
	handler  *api.Handler
	// Tokens by principal: operator, viewer, editor, admin (of the workspace Acme), stranger (admin of the
	// workspace Other), node, node2.
	tokens map[string]string
	nodes  map[string]string // ids by name
}

var (
	migratedSQLite   = testsqlite.NewTemplate(store.Migrate)
	migratedPostgres = testpg.NewTemplate(store.Migrate)
)

type planeOption func(*planeConfig)

type planeConfig struct {
	host    *memnet.Host // replaces the real socket, for tests in virtual time
	url     string
	now     func() time.Time
	server  func(*http.Server)
	logs    io.Writer
	rules   api.RuleSimulator
	ready   func(context.Context) []client.Problem
	txt     func(context.Context, string) ([]string, error)
	allowed []netip.Prefix // private origins
}

// inMemory replaces the real socket, so that the plane works in virtual time.
func inMemory(c *planeConfig) { c.host = memnet.New(1 << 20).Host("127.0.0.1") }

func newPlane(t testing.TB, opts ...planeOption) *plane {
	t.Helper()
	cfg := planeConfig{rules: simulator.Run}
	for _, o := range opts {
		o(&cfg)
	}
	if cfg.url == "" {
		cfg.url = migratedSQLite.URL(t)
	}
	ctx, cancel := context.WithCancel(context.Background())
	if err := store.Migrate(ctx, cfg.url); err != nil {
		t.Fatal(err)
	}
	db, err := store.Open(ctx, cfg.url)
	if err != nil {
		t.Fatal(err)
	}
	key, err := seal.GenerateSigningKey()
	if err != nil {
		t.Fatal(err)
	}
	logger := slog.New(slog.DiscardHandler)
	if cfg.logs != nil {
		logger = slog.New(slog.NewTextHandler(cfg.logs, nil))
	}
	// As the host wires them: one database, one transaction.
	var svc *controlplane.Plane
	writer, reader := db.Pools()
	dialect := sqlstore.Dialect(db.Kind())
	if err := sqlstore.Migrate(ctx, writer, dialect); err != nil {
		t.Fatal(err)
	}
	rollouts, err := sqlstore.New(ctx, writer, dialect, "nodes", sqlstore.ReadFrom(reader),
		sqlstore.OnChange(func(ctx context.Context, tx *sql.Tx, before, after barrier.Head) error {
			return db.DecideIn(ctx, tx, before, after, svc.Rollout().Decider.Decided)
		}))
	if err != nil {
		t.Fatal(err)
	}
	db.JoinCohort(func(tx *sql.Tx) store.CohortTx { return rollouts.In(tx) })
	assembled, err := controlplane.New(controlplane.Config{
		Tables: db.Tables(),
		Cohort: rollouts, SigningKey: key, Now: cfg.now, Logger: logger, AllowedOrigins: cfg.allowed,
	})
	if err != nil {
		t.Fatal(err)
	}
	svc = assembled
	draining, drain := context.WithCancel(context.Background())
	h, err := api.NewHandler(svc, api.Options{
		Now: cfg.now, Logger: logger, Draining: draining, Ready: cfg.ready, SimulateRules: cfg.rules, LookupTXT: cfg.txt,
	})
	if err != nil {
		t.Fatal(err)
	}
	server := api.NewHTTPServer(h, nil)
	if cfg.server != nil {
		cfg.server(server)
	}
	var l net.Listener
	if cfg.host != nil {
		l, err = cfg.host.Listen("127.0.0.1:0")
	} else {
		l, err = net.Listen("tcp", "127.0.0.1:0")
	}
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { _ = svc.Run(ctx) })
	running.Go(func() {
		if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			t.Error(err)
		}
	})
	t.Cleanup(func() {
		drain()
		server.Close()
		cancel()
		running.Wait()
		h.Close()
		if err := errors.Join(rollouts.Close(), db.Close()); err != nil {
			t.Error(err)
		}
	})
	p := &plane{
		t: t, url: "http://" + l.Addr().String(), addr: l.Addr().String(), host: cfg.host, svc: svc, store: db, rollouts: rollouts, key: key, drain: drain,
		tokens: map[string]string{"anonymous": ""}, nodes: map[string]string{}, handler: h,
	}
	p.populate()
	return p
}

// populate makes the principals that tests speak as.
func (p *plane) populate() {
	p.t.Helper()
	ctx := p.t.Context()
	first, err := access.Bootstrap(ctx, p.store, time.Now(), "operator@example.com", "Acme")
	p.must(err)
	p.tokens["operator"] = first.Token.Secret
	op := p.client("operator")
	_, err = op.CreateWorkspace(ctx, client.NewWorkspace{Name: "Other", Plan: first.Workspace.Plan})
	p.must(err)
	for _, u := range []struct{ name, workspace, role string }{
		{"viewer", "Acme", "viewer"},
		{"editor", "Acme", "editor"},
		{"admin", "Acme", "admin"},
		{"stranger", "Other", "admin"},
	} {
		email := u.name + "@example.com"
		_, err := op.CreateUser(ctx, client.NewUser{Email: email})
		p.must(err)
		p.must(op.SetMembership(ctx, email, client.Membership{Workspace: u.workspace, Role: u.role}))
		tok, err := op.CreateToken(ctx, client.NewToken{Name: u.name, User: email, Workspace: u.workspace})
		p.must(err)
		p.tokens[u.name] = tok.Secret
	}
	for _, name := range []string{"node", "node2"} {
		n, err := op.CreateNode(ctx, client.NewNode{Name: name})
		p.must(err)
		p.tokens[name], p.nodes[name] = n.Secret, n.ID
	}
}

func (p *plane) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *plane) client(as string) *client.Client {
	p.t.Helper()
	c, err := client.New(p.url, p.tokens[as], p.httpClient())
	p.must(err)
	return c
}

func (p *plane) nodeClient(as string) *nodeapi.NodeClient {
	p.t.Helper()
	c, err := nodeapi.NewNodeClient(p.url, p.tokens[as], p.httpClient())
	p.must(err)
	return c
}

// approve verifies tenants' zones.
func (p *plane) approve(zones ...string) {
	p.t.Helper()
	for _, name := range zones {
		p.expect("operator", "POST /v1/claims/"+name+"/approve {}", 200)
	}
}

// publish makes the zone (once) with one more TXT record, and applies.
func (p *plane) publish(value string) *client.ApplyResult {
	p.t.Helper()
	ctx := p.t.Context()
	op := p.client("operator")
	if _, err := op.Zone(ctx, "example.com"); err != nil {
		_, err = op.CreateZone(ctx, client.NewZone{Name: "example.com"})
		p.must(err)
		_, err = op.AddRecord(ctx, "example.com", client.RecordEdit{Name: "www", Type: "A", Content: "192.0.2.10"})
		p.must(err)
	}
	_, err := op.AddRecord(ctx, "example.com", client.RecordEdit{Name: "@", Type: "TXT", Content: value})
	p.must(err)
	res, err := op.Apply(ctx, client.ApplyRequest{Message: "publish " + value, AcceptDisruption: true})
	p.must(err)
	return res
}

// answer is what came back for a raw request: everything as it was on the wire, less the Date.
type answer struct {
	status int
	header http.Header
	body   string
	wire   string
}

// raw sends bytes as they are and reads what comes until the server closes.
func (p *plane) raw(request string) answer {
	p.t.Helper()
	conn, err := p.dial()
	p.must(err)
	defer conn.Close()
	p.must(conn.SetDeadline(time.Now().Add(20 * time.Second)))
	_, err = io.WriteString(conn, request)
	p.must(err)
	// The answer is whole when its length is there: a server that closes over a body that it did not read
	// resets the connection after it.
	var wire bytes.Buffer
	method, _, _ := strings.Cut(request, " ")
	resp, err := http.ReadResponse(bufio.NewReader(io.TeeReader(conn, &wire)), &http.Request{Method: method})
	if err != nil {
		p.t.Fatalf("%.200q: %v in %q", request, err, wire.String())
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		p.t.Fatalf("%.200q: %v in %q", request, err, wire.String())
	}
	head, body, _ := strings.Cut(wire.String(), "\r\n\r\n")
	var kept []string
	for line := range strings.SplitSeq(head, "\r\n") {
		if !strings.HasPrefix(line, "Date: ") {
			kept = append(kept, line)
		}
	}
	return answer{status: resp.StatusCode, header: resp.Header, body: body, wire: strings.Join(kept, "\r\n") + "\r\n\r\n" + body}
}

// request writes a raw request of principal as; extra are whole header lines.
func (p *plane) request(as, method, target, body string, extra ...string) answer {
	p.t.Helper()
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n", method, target, p.addr)
	if token := p.tokens[as]; token != "" {
		fmt.Fprintf(&b, "Authorization: Bearer %s\r\n", token)
	}
	for _, line := range extra {
		b.WriteString(line + "\r\n")
	}
	if body != "" {
		fmt.Fprintf(&b, "Content-Length: %d\r\n", len(body))
	}
	b.WriteString("\r\n" + body)
	return p.raw(b.String())
}

// problem returns err as the problem document that it must be.
func problem(t testing.TB, err error) *client.Error {
	t.Helper()
	var e *client.Error
	if !errors.As(err, &e) {
		t.Fatalf("not a problem document: %v", err)
	}
	return e
}

// wantProblem checks status and code of the problem document that err must be.
func wantProblem(t testing.TB, err error, status int, code string) *client.Error {
	t.Helper()
	e := problem(t, err)
	if e.Status != status || e.Code != code {
		t.Fatalf("answer %d %s (%v), want %d %s", e.Status, e.Code, e, status, code)
	}
	return e
}

func apiNewZone(name string) client.NewZone { return client.NewZone{Name: name} }

func (p *plane) dial() (net.Conn, error) {
	if p.host != nil {
		return p.host.DialContext(p.t.Context(), "tcp", p.addr)
	}
	return net.Dial("tcp", p.addr)
}

// httpClient returns nil, which selects the default client, on a real socket.
func (p *plane) httpClient() *http.Client {
	if p.host == nil {
		return nil
	}
	return &http.Client{Transport: network.Transport(p.host)}
}

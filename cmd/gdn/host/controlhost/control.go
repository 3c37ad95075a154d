package controlhost

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"golang.org/x/net/netutil"

	"github.com/guardyn-edge/guardyn/barrier/metrics"
	"github.com/guardyn-edge/guardyn/barrier/sqlstore"
	"github.com/guardyn-edge/guardyn/cmd/gdn/console"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/doctor"
	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/controlplane/api"
	"github.com/guardyn-edge/guardyn/controlplane/issuer"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/edge/simulator"
	"github.com/guardyn-edge/guardyn/internal/syntax/gateway"
	"github.com/guardyn-edge/guardyn/internal/sys/idle"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/internal/sys/sqlconn"
	"github.com/guardyn-edge/guardyn/internal/sys/telemetry"
)

// Control is a running control plane: the database, rollout store, service, rollout coordinator and
// API server. Close stops all of its goroutines.
type Control struct {
	cfg          ControlConfig
	db           *store.DB
	sharing      *idle.Database // nil on PostgreSQL
	cohort       *sqlstore.Store
	rollouts     telemetry.Rollouts
	tracer       *telemetry.Tracer // nil if tracing is disabled
	trace        *rolloutTrace
	plane        *controlplane.Plane
	issuer       *issuer.Issuer // nil if ACME is disabled
	listener     net.Listener
	handler      *api.Handler
	server       *http.Server
	local        *http.Server // nil unless ServeLocal added a listener
	localRunning sync.WaitGroup
	nodes        nodeListener
	metrics      *sideServer       // nil without MetricsListen
	challenges   *sideServer       // nil without ChallengeListen
	certificate  certificateSource // nil for plain HTTP

	drain    context.CancelFunc // stops long polls and the coordinator
	stopWork context.CancelFunc // ends the service's background work
	ended    chan struct{}      // closed when all goroutines are done
	failed   chan struct{}      // closed when fault is set
	fail     sync.Once
	fault    error // the first failure
	close    sync.Once
	err      error // result of Close
}

// StartControl opens the database and starts serving the API. It migrates the schema if cfg.Migrate
// is set or the database is SQLite. ctx applies only to startup; call Close to stop.
func StartControl(ctx context.Context, cfg ControlConfig) (*Control, error) {
	host.LimitHeap()
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	c := &Control{ended: make(chan struct{}), failed: make(chan struct{})}
	cfg.Logger = slog.New(c.rollouts.Logs(cfg.Logger.Handler()))
	c.cfg = cfg
	if c.db, err = openDatabase(ctx, cfg); err != nil {
		return nil, err
	}
	// The service and the rollout store depend on each other. This callback cannot run before start
	// has set c.plane.
	decided := func(ctx context.Context, f rollout.DecisionFacts) (rollout.Decision, error) {
		return c.plane.Rollout().Decider.Decided(ctx, f)
	}
	c.trace = &rolloutTrace{rollouts: &c.rollouts}
	if c.cohort, err = openCohort(ctx, c.db, decided, c.trace.step); err != nil {
		return nil, errors.Join(err, c.db.Close())
	}
	if err := c.start(ctx); err != nil {
		return nil, errors.Join(err, c.release())
	}
	return c, nil
}

func (c *Control) start(ctx context.Context) (err error) {
	c.tracer, err = telemetry.New(telemetry.Config{
		Endpoint: c.cfg.TraceEndpoint, Environ: c.cfg.TraceEnviron,
		Service: "guardyn-control", Instance: host.Instance(c.cfg.Listen), Logger: c.cfg.Logger,
		Transport: network.Transport(c.cfg.Network),
	})
	if err != nil {
		return err
	}
	c.trace.tracer = c.tracer
	hook, err := newWebhook(c.cfg.WebhookURL, c.cfg.WebhookSecret, c.cfg.WebhookFormat, network.Transport(c.cfg.Network))
	if err != nil {
		return err
	}
	reg := prometheus.NewRegistry()
	st, err := timed(c.db, reg)
	if err != nil {
		return err
	}
	reg.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	tables := c.db.Tables()
	tables.Core = st
	c.plane, err = controlplane.New(controlplane.Config{
		Tables: tables, ACMEDirectory: c.cfg.ACME.Directory, NameServers: c.cfg.NameServers, Internet: doctor.Internet(c.cfg.Console.Resolvers, c.cfg.Network),
		Cohort: c.cohort, SigningKey: c.cfg.SigningKey, TrustedKeys: c.cfg.TrustedKeys, AllowedOrigins: c.cfg.AllowedOrigins,
		Now: c.cfg.Now, Logger: c.cfg.Logger, RetiredKeys: c.cfg.RetiredKeys, SecretRecipient: c.cfg.SecretRecipient,
		BuiltInNode: c.cfg.BuiltInNode, NodeSettings: c.cfg.NodeSettings, AdviseSetting: c.cfg.AdviseSetting,
		NodeListener: c.newNodeListener(), RequireSSO: c.cfg.Console.OIDC.Required, SimulateStrangers: simulator.Strangers,
	})
	if err != nil {
		return err
	}
	writer, _ := c.db.Pools()
	c.sharing = sqlconn.Sharing(writer)
	if c.issuer, err = c.newIssuer(); err != nil {
		return err
	}
	reg.MustRegister(host.BuildInfo("guardyn_build_info"), resolvedCollector{c.plane}, certificateCollector{c}, dnsCollector{c}, problemCollector{c}, metrics.NewRow(c.cohort, time.Now))
	schema, err := schemasOf(ctx, c.db)
	if err != nil {
		return err
	}
	checks := readiness{db: c.db, schema: schema, versions: c.plane.Versions()}
	background := idle.NewContext(context.Background(), c.sharing)
	draining, drain := context.WithCancel(background)
	handler, err := api.NewHandler(c.Plane(), api.Options{
		Logger: c.cfg.Logger, Registry: reg, Now: c.cfg.Now, Ready: checks.problems, Draining: draining,
		SecretRecipient: c.cfg.SecretRecipient, SimulateRules: simulator.Run, SimulateStrangers: simulator.Strangers,
		PrivateMetrics: c.cfg.MetricsListen != "" || c.cfg.APIHost != "", SignInURL: c.cfg.Console.SignInURL(), OnSync: host.CollectEagerly,
		CheckACME: c.acmeCheck(), LookupTXT: doctor.LookupTXT(c.cfg.Console.Resolvers, c.cfg.Network),
	})
	if err != nil {
		drain()
		return err
	}
	site := console.New(c.cfg.Console, handler, c.plane.Access().Sessions, c.cfg.Logger)
	c.handler, c.server = handler, api.NewHTTPServer(gateway.Trust(c.cfg.TrustedProxies, site), c.cfg.Logger)
	if err := c.setUpTLS(ctx, reg); err != nil {
		drain()
		return err
	}
	if err := errors.Join(c.startMetrics(reg), c.startChallenges()); err != nil {
		drain()
		return err
	}
	listener, err := c.cfg.listen("api", c.cfg.Listen)
	if err != nil {
		drain()
		return fmt.Errorf("listen for the API: %w", err)
	}
	c.listener = netutil.LimitListener(listener, c.cfg.MaxConns)
	if err := c.plane.NoticeRestore(ctx); err != nil { // nodes can still be served
		c.cfg.Logger.Warn("cannot publish yet; will retry", "error", err)
	}
	work, stopWork := context.WithCancel(background)
	c.drain, c.stopWork = drain, stopWork

	var running sync.WaitGroup
	running.Go(func() { sqlconn.WatchSharing(work, writer) })
	if hook != nil {
		deliver := c.connectWebhook(hook)
		running.Go(func() { deliver(work) })
	}
	running.Go(func() {
		if err := c.plane.Run(work); err != nil && work.Err() == nil {
			c.failWith(fmt.Errorf("control plane: %w", err))
		}
	})
	coordinator := c.newCoordinator()
	running.Go(func() { coordinator.Run(draining) })
	running.Go(func() { c.plane.NewAutoPublisher().Run(draining) })
	running.Go(func() { c.publishZoneOwners(draining) })
	if c.issuer != nil {
		running.Go(func() { c.issuer.Run(draining) })
	}
	if c.certificate != nil {
		running.Go(func() { c.certificate.Run(draining) })
	}
	if c.tracer != nil {
		running.Go(func() { c.trace.follow(work, c.cohort) })
	}
	running.Go(func() {
		serve := func() error { return c.server.Serve(c.listener) }
		if c.server.TLSConfig != nil {
			serve = func() error { return c.server.ServeTLS(c.listener, "", "") }
		}
		if err := serve(); !errors.Is(err, http.ErrServerClosed) {
			c.failWith(fmt.Errorf("serve the API on %s: %w", c.Addr(), err))
		}
	})
	go func() {
		running.Wait()
		close(c.ended)
	}()
	c.cfg.Logger.Info("control plane is up", "listen", c.Addr(), "key_id", string(c.cfg.SigningKey.ID()))
	return nil
}

func (c *Control) failWith(err error) {
	c.fail.Do(func() {
		c.fault = err
		close(c.failed)
	})
}

// Addr returns the API's listen address as host:port.
func (c *Control) Addr() string { return c.listener.Addr().String() }

// Store returns the database, for operations without an API route such as access.Bootstrap. It is
// valid until Close.
func (c *Control) Store() *store.DB { return c.db }

// Plane returns the control plane behind the HTTP API.
func (c *Control) Plane() *controlplane.Plane { return c.plane }

// Wait blocks until the control plane fails or is closed, and returns the failure, if any. The
// caller must still call Close after a failure.
func (c *Control) Wait() error {
	select {
	case <-c.failed:
		return c.fault
	case <-c.ended:
	}
	select {
	case <-c.failed:
		return c.fault
	default:
		return nil
	}
}

// Close releases the coordinator lease, stops listening, ends long polls and waits for other
// requests. It then saves pending node reports and closes the database. If ctx is done first,
// remaining requests are aborted.
func (c *Control) Close(ctx context.Context) error {
	c.close.Do(func() {
		c.drain()
		c.closeLocal(ctx)
		c.nodes.stop(ctx)
		err := c.server.Shutdown(ctx)
		if err != nil {
			err = errors.Join(fmt.Errorf("shutdown interrupted active requests: %w", err), c.server.Close())
		}
		c.stopWork()
		<-c.ended
		c.err = errors.Join(err, c.release())
	})
	return c.err
}

// release frees the resources of a complete or partial start. All goroutines must have stopped.
func (c *Control) release() error {
	c.metrics.close()
	c.challenges.close()
	if c.handler != nil {
		c.handler.Close()
	}
	if err := c.tracer.Close(); err != nil {
		c.cfg.Logger.Warn("rollout traces were dropped", "error", err)
	}
	return errors.Join(c.cohort.Close(), c.db.Close())
}

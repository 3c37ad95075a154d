package bridgehost

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/barrier/slotfile"
	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/admin"
	"github.com/guardyn-edge/guardyn/bridge/document"
	member "github.com/guardyn-edge/guardyn/bridge/host"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host"
	"github.com/guardyn-edge/guardyn/internal/sys/localhost"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
)

// BridgeConfig holds a bridge member's process settings, which are not part of the shared document.
type BridgeConfig struct {
	Member       string // member ID; required in a cluster
	Name         string // identifies the bridge's document and leases
	Cohort       string // name in the rollout store; a new name starts a new cohort
	Source       string // file:PATH, postgres://…, dynamodb:TABLE
	RolloutStore string // optional: sqlite:PATH, postgres://…, dynamodb:TABLE, memory:
	LeaseStore   string // same forms as RolloutStore
	Listen       string // admin API address
	StateDir     string // stores a cohort member's confirmed state
	SecretsDir   string // base for relative paths in the document
	Token        string // admin API token; empty disables changes
	Initial      []byte // optional document to create if the source is empty
	Baseline     document.Digest

	// Runner creates the data path.
	Runner func(BridgeParts) bridge.Runner
	// Checker returns the checker of that data path. It may be nil.
	Checker func() bridge.Checker
	// Resend passes a dead letter to that data path. It may be nil.
	Resend func(ctx context.Context, letter []byte) error

	// Network, if not nil, carries the admin API instead of a socket.
	Network network.Network

	Timing   barrier.Timing // zero fields default to barrier.DefaultTiming
	Lease    time.Duration  // coordinator lease; 0 for the default
	Poll     time.Duration  // source polling interval; 0 for the default
	Logger   *slog.Logger
	LogLevel *slog.LevelVar   // set from the document; may be nil
	Now      func() time.Time // nil: time.Now
}

// BridgeParts holds the dependencies passed to BridgeConfig.Runner.
type BridgeParts struct {
	Member     string
	Name       string        // bridge name
	Home       string        // see BridgeConfig.home
	Leases     bridge.Leases // nil without a lease store
	SecretsDir string
	StateDir   string
	Logger     *slog.Logger
}

// Bridge is a running bridge member, consisting of a host, a data path and an admin API. Close
// stops their goroutines.
type Bridge struct {
	host     *member.Host
	listener net.Listener
	server   *http.Server
	closers  []func() error
	stop     context.CancelFunc
	ended    chan struct{} // closed when everything has ended
	err      error         // valid once ended is closed
}

// check validates the settings and reports all errors together.
func (c BridgeConfig) check() error {
	var errs []error
	for name, id := range map[string]string{"member id": c.Member, "name": c.Name, "cohort": c.Cohort} {
		if id != "" && barrier.CheckMember(barrier.MemberID(id), "any") != nil {
			errs = append(errs, fmt.Errorf("%s %.80q must be 1 to %d letters, digits, '.', '_' or '-'", name, id, barrier.MaxIDBytes))
		}
	}
	if c.RolloutStore != "" && c.Member == "" {
		errs = append(errs, errors.New("a member of a cohort needs a member id: --member-id is required with --rollout-store"))
	}
	if c.Initial != nil {
		if _, err := c.ParseInitial(c.Initial); err != nil {
			errs = append(errs, fmt.Errorf("validate the initial document: %w", err))
		}
	}
	if c.Baseline != "" && (!strings.HasPrefix(string(c.Baseline), "sha256:") || len(c.Baseline) != len("sha256:")+64) {
		errs = append(errs, fmt.Errorf("baseline %.80q is not a digest; get one from gdn bridge validate", c.Baseline))
	}
	return errors.Join(errs...)
}

// ParseInitial rejects an initial document that this process cannot run. It accepts what only an
// earlier release would save, so that an upgraded member starts with the flags that it had.
func (c BridgeConfig) ParseInitial(data []byte) (*document.Document, error) {
	if d, warnings, err := document.ParseStored(data, c.process()); err == nil && len(warnings) == 0 {
		return d, nil
	}
	return document.ParseFor(data, c.process())
}

// home locates the bridge by a store that its members share, or else by its source. It omits
// credentials and options, which can differ between members and over time.
func (c BridgeConfig) home() string {
	location := cmp.Or(c.RolloutStore, c.LeaseStore, c.Source)
	kind, path, _ := strings.Cut(location, ":")
	if kind == "file" || kind == "sqlite" {
		if absolute, err := filepath.Abs(path); err == nil {
			return absolute
		}
	}
	if u, err := url.Parse(location); err == nil {
		return u.Host + u.Path + u.Opaque
	}
	return kind
}

// process returns the member ID and available stores, for validating documents.
func (c BridgeConfig) process() document.Process {
	return document.Process{MemberID: c.Member, RolloutStore: c.RolloutStore != "", LeaseStore: c.LeaseStore != ""}
}

// listen binds the admin API's address.
func (c BridgeConfig) listen(ctx context.Context) (net.Listener, error) {
	if c.Network != nil {
		return c.Network.Listen(c.Listen)
	}
	return new(net.ListenConfig).Listen(ctx, localhost.Network(c.Listen), c.Listen)
}

// StartBridge starts a member and returns once its admin API is listening. The member runs until it
// is closed or must be replaced.
func StartBridge(ctx context.Context, cfg BridgeConfig) (_ *Bridge, err error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	host.ReserveBallast()
	b := &Bridge{ended: make(chan struct{})}
	defer func() {
		if err != nil {
			err = errors.Join(err, b.closeAll())
		}
	}()
	hc := member.Config{
		Process: cfg.process(), Name: cfg.Cohort, StateDir: cfg.StateDir,
		Initial: cfg.Initial, Baseline: cfg.Baseline, Poll: cfg.Poll, Logger: cfg.Logger, LogLevel: cfg.LogLevel, Now: cfg.Now,
	}
	resume := hasConfirmed(ctx, cfg)
	if resume {
		hc.Source, err = resumeSource(ctx, cfg)
	} else {
		hc.Source, err = openSource(ctx, cfg.Source, cfg.Name)
	}
	if err != nil {
		return nil, err
	}
	b.closers = append(b.closers, hc.Source.Close)
	o := admin.Options{Token: cfg.Token, Logger: cfg.Logger, Now: cfg.Now, Resend: cfg.Resend}
	if cfg.RolloutStore != "" {
		if hc.Rollouts, err = b.openRollouts(ctx, cfg, resume); err != nil {
			return nil, err
		}
		o.Rollouts = hc.Rollouts.Store
	}
	parts := BridgeParts{Member: cfg.Member, Name: cfg.Name, Home: cfg.home(), SecretsDir: cfg.SecretsDir, StateDir: cfg.StateDir, Logger: cfg.Logger}
	if cfg.LeaseStore != "" {
		l := &sessionLeases{url: cfg.LeaseStore, name: cfg.Name, open: map[string]*cohortStore{}}
		b.closers = append(b.closers, l.close)
		parts.Leases = l
	}
	hc.Runner, hc.Leases = cfg.Runner(parts), parts.Leases
	if cfg.Checker != nil {
		hc.Checker = cfg.Checker()
	}
	if b.host, err = member.New(hc); err != nil {
		return nil, err
	}
	if b.server, err = admin.NewServer(b.host, o); err != nil {
		return nil, err
	}
	if b.listener, err = cfg.listen(ctx); err != nil {
		return nil, err
	}
	b.run(ctx)
	return b, nil
}

// openRollouts opens the rollout store and this member's local state. If resume is set, the store
// may be unreachable.
func (b *Bridge) openRollouts(ctx context.Context, cfg BridgeConfig, resume bool) (_ *member.Rollouts, err error) {
	var s *cohortStore
	if resume {
		s, err = resumeCohortStore(ctx, cfg)
	} else {
		s, err = openCohortStore(ctx, cfg.RolloutStore, cfg.Cohort)
	}
	if err != nil {
		return nil, fmt.Errorf("rollout store: %w", err)
	}
	b.closers = append(b.closers, s.close)
	dir := filepath.Join(cfg.StateDir, cfg.Cohort)
	slots, err := slotfile.Open(dir)
	if err != nil {
		return nil, err
	}
	b.closers = append(b.closers, slots.Close)
	r := &member.Rollouts{
		Store: s.Store, Leases: s.Leases, Artefacts: s.Artefacts, Slots: slots, StateDir: dir, Timing: cfg.Timing, Lease: cfg.Lease,
	}
	if scheme(cfg.RolloutStore) == "dynamodb" {
		r.EvidenceTTL = dynamoEvidenceTTL
	}
	return r, nil
}

// run starts the admin server and the host. If either stops, the other is stopped too.
func (b *Bridge) run(ctx context.Context) {
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	b.stop = stop
	served := make(chan error, 1)
	go func() {
		err := b.server.Serve(b.listener)
		if errors.Is(err, http.ErrServerClosed) {
			err = nil
		}
		served <- err
		stop()
	}()
	go func() {
		defer close(b.ended)
		err := b.host.Run(running)
		stop()
		closing, cancel := context.WithTimeout(context.Background(), adminGrace)
		defer cancel()
		if b.server.Shutdown(closing) != nil {
			_ = b.server.Close() // the grace period has expired
		}
		b.err = errors.Join(err, <-served, b.closeAll())
	}()
}

// adminGrace is how long shutdown waits for admin API requests.
const adminGrace = 2 * time.Second

func (b *Bridge) closeAll() error {
	var err error
	for i := len(b.closers) - 1; i >= 0; i-- {
		err = errors.Join(err, b.closers[i]())
	}
	b.closers = nil
	return err
}

// Addr returns the admin API's listen address.
func (b *Bridge) Addr() string { return b.listener.Addr().String() }

// Wait blocks until the member stops and returns its error, if any.
func (b *Bridge) Wait() error {
	<-b.ended
	return b.err
}

// Close stops accepting messages and drains in-flight ones within the document's timeouts. It
// returns early if ctx is done.
func (b *Bridge) Close(ctx context.Context) error {
	b.stop()
	select {
	case <-b.ended:
		return b.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

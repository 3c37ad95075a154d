package bridgehost

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/barrier/dynamo"
	"github.com/guardyn-edge/guardyn/barrier/memory"
	"github.com/guardyn-edge/guardyn/barrier/sqlstore"
	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/source"
	"github.com/guardyn-edge/guardyn/bridge/source/dynamosource"
	"github.com/guardyn-edge/guardyn/bridge/source/filesource"
	"github.com/guardyn-edge/guardyn/bridge/source/sqlsource"
	"github.com/guardyn-edge/guardyn/internal/sys/dynamoconn"
)

// scheme returns a URL's scheme. Errors must not include the full URL, which may contain a
// password.
func scheme(url string) string {
	s, _, _ := strings.Cut(url, ":")
	return s
}

func openSource(ctx context.Context, url, name string) (source.Source, error) {
	switch scheme(url) {
	case "file":
		path := strings.TrimPrefix(url, "file:")
		if path == "" {
			return nil, errors.New("source: missing path; use file:PATH")
		}
		return filesource.New(path, 0), nil
	case "postgres", "postgresql":
		return sqlsource.Open(ctx, url, name)
	case "dynamodb":
		client, table, err := dynamoconn.Open(ctx, url)
		if err != nil {
			return nil, fmt.Errorf("source: %w", settingError{err})
		}
		return dynamosource.Open(ctx, client, table, name)
	}
	return nil, errors.New("source: unsupported URL; use file:PATH, postgres://USER@HOST/DATABASE or dynamodb:TABLE")
}

// cohortStore is a store opened for one cohort or one session lease.
type cohortStore struct {
	barrier.Store
	barrier.Leases
	barrier.Artefacts
	close func() error
}

func (s *cohortStore) Close() error { return s.close() }

// dynamoEvidenceTTL covers two polls plus the clock skew and request timeout allowed for DynamoDB,
// which has no server clock.
const dynamoEvidenceTTL = dynamo.DefaultClockSkew + dynamo.DefaultRequestTimeout + 3*time.Second

func openCohortStore(ctx context.Context, url, cohort string) (*cohortStore, error) {
	switch scheme(url) {
	case "sqlite", "postgres", "postgresql":
		s, err := sqlstore.Open(ctx, url, cohort, sqlstore.MaxConns(bridgeConns))
		if schema := (*sqlstore.SchemaError)(nil); errors.As(err, &schema) && schema.Have < schema.Want {
			return nil, fmt.Errorf("%w: run gdn bridge migrate", err)
		}
		if err != nil {
			return nil, err
		}
		return &cohortStore{s, s, s, s.Close}, nil
	case "dynamodb":
		client, table, err := dynamoconn.Open(ctx, url)
		if err != nil {
			return nil, settingError{err}
		}
		s, err := dynamo.Open(ctx, client, dynamo.Options{Table: table, Cohort: cohort})
		if err != nil {
			return nil, err
		}
		return &cohortStore{s, s, s, func() error { return nil }}, nil
	case "memory":
		s := memory.New(memory.Options{})
		return &cohortStore{s, s, s, func() error { return nil }}, nil
	}
	return nil, errors.New("unsupported URL; use memory:, sqlite:PATH, postgres://USER@HOST/DATABASE or dynamodb:TABLE")
}

// bridgeConns limits PostgreSQL connections per store. A few suffice, because each store serves one
// member.
const bridgeConns = 4

// MigrateBridge creates or upgrades the tables of a bridge's source and stores. It skips empty,
// file and memory URLs.
func MigrateBridge(ctx context.Context, sourceURL string, stores ...string) error {
	var errs []error
	switch scheme(sourceURL) {
	case "postgres", "postgresql":
		errs = append(errs, sqlsource.Migrate(ctx, sourceURL))
	case "dynamodb":
		errs = append(errs, createTable(ctx, sourceURL))
	}
	for _, url := range stores {
		switch scheme(url) {
		case "sqlite", "postgres", "postgresql":
			errs = append(errs, sqlstore.MigrateURL(ctx, url))
		case "dynamodb":
			errs = append(errs, createTable(ctx, url))
		}
	}
	return errors.Join(errs...)
}

func createTable(ctx context.Context, url string) error {
	client, table, err := dynamoconn.Open(ctx, url)
	if err != nil {
		return err
	}
	return dynamo.CreateTable(ctx, client, table)
}

// sessionLeases provides the leases of exclusive sessions. Each lease is stored as a separate
// cohort, independent of the rollout cohort. An old cohort and its replacement therefore never hold
// a session at the same time.
type sessionLeases struct {
	url  string
	name string // bridge name

	mu   sync.Mutex
	open map[string]*cohortStore
}

var _ bridge.Leases = (*sessionLeases)(nil)

// openTimeout is the timeout for opening a lease store.
const openTimeout = 10 * time.Second

// Session implements bridge.Leases.
func (l *sessionLeases) Session(id string) (barrier.Leases, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.open[id]; s != nil {
		return s.Leases, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), openTimeout)
	defer cancel()
	sum := sha256.Sum256([]byte(l.name + "\x00" + id)) // hash to fit the cohort name limit
	s, err := openCohortStore(ctx, l.url, "lease-"+hex.EncodeToString(sum[:16]))
	if err != nil {
		return nil, fmt.Errorf("lease store: %w", err)
	}
	l.open[id] = s
	return s.Leases, nil
}

func (l *sessionLeases) close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var err error
	for _, s := range l.open {
		err = errors.Join(err, s.close())
	}
	clear(l.open)
	return err
}

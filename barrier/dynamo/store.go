package dynamo

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"

	"github.com/guardyn-edge/guardyn/barrier"
)

// Defaults for the zero fields of [Options].
const (
	DefaultClockSkew       = time.Second
	DefaultRequestTimeout  = time.Second
	DefaultReadTimeout     = 3 * time.Second
	DefaultTransferTimeout = 10 * time.Second
	DefaultPoll            = 250 * time.Millisecond
)

// Options configures a Store. Table and Cohort are required. All processes of a cohort must use the
// same ClockSkew and RequestTimeout, because each one's safety margin must cover every clock.
type Options struct {
	Table  string // table name or ARN
	Cohort string // cohort name, with the syntax of a barrier.MemberID

	// ClockSkew is the maximum difference between the clocks of any two processes. Default:
	// DefaultClockSkew.
	ClockSkew time.Duration

	// RequestTimeout limits a write of a decision, vote or lease, from reading the clock to
	// receiving the response. Keep it short, because it is part of the safety margin. Default:
	// DefaultRequestTimeout.
	RequestTimeout time.Duration

	// ReadTimeout limits each read or delete request. Default: DefaultReadTimeout.
	ReadTimeout time.Duration

	// TransferTimeout limits each request that transfers artefact chunks. Default:
	// DefaultTransferTimeout.
	TransferTimeout time.Duration

	// Poll is the polling interval of Watch. Default: DefaultPoll.
	Poll time.Duration

	// Now is the wall clock, which must be synchronized with NTP. Default: time.Now.
	Now func() time.Time

	// Uptime is the monotonic clock used for leases. Its origin is arbitrary. Default: the time
	// since Open.
	Uptime func() time.Duration

	// ConnectLater makes Open succeed while DynamoDB is unreachable, so that a member can start from
	// its saved state. The Store then checks the table before it first reads from it.
	ConnectLater bool
}

func (o Options) withDefaults() Options {
	set := func(d *time.Duration, to time.Duration) {
		if *d == 0 {
			*d = to
		}
	}
	set(&o.ClockSkew, DefaultClockSkew)
	set(&o.RequestTimeout, DefaultRequestTimeout)
	set(&o.ReadTimeout, DefaultReadTimeout)
	set(&o.TransferTimeout, DefaultTransferTimeout)
	set(&o.Poll, DefaultPoll)
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Uptime == nil {
		start := time.Now()
		o.Uptime = func() time.Duration { return time.Since(start) }
	}
	return o
}

func (o Options) check() error {
	var problems []error
	if o.Table == "" {
		problems = append(problems, errors.New("table name is required"))
	}
	if barrier.CheckMember(barrier.MemberID(o.Cohort), "any") != nil {
		problems = append(problems, fmt.Errorf("cohort %.80q must be 1 to %d letters, digits, '.', '_' and '-'", o.Cohort, barrier.MaxIDBytes))
	}
	for _, d := range []struct {
		name  string
		value time.Duration
	}{
		{"clock skew", o.ClockSkew},
		{"request timeout", o.RequestTimeout},
		{"read timeout", o.ReadTimeout},
		{"transfer timeout", o.TransferTimeout},
		{"poll", o.Poll},
	} {
		if d.value < 0 {
			problems = append(problems, fmt.Errorf("%s is %s", d.name, d.value))
		}
	}
	return errors.Join(problems...)
}

// Store implements barrier.Store, barrier.Leases and barrier.Artefacts for one cohort. It caches
// only immutable data and the last lease renewal that it saw. It is safe for concurrent use and
// does not need to be closed.
type Store struct {
	client *dynamodb.Client
	table  string
	cohort string
	o      Options

	checked atomic.Bool // the table has passed checkTable

	mu    sync.Mutex
	epoch epoch // the most recently read membership
	seen  sighting
}

var _ interface {
	barrier.Store
	barrier.Leases
	barrier.Artefacts
} = (*Store)(nil)

// Open returns the Store for o.Cohort after validating the table as [CheckTable] does. The Store
// uses its own retries instead of the client's.
func Open(ctx context.Context, client *dynamodb.Client, o Options) (*Store, error) {
	o = o.withDefaults()
	if err := o.check(); err != nil {
		return nil, fmt.Errorf("open rollout store: %w", err)
	}
	s := &Store{client: client, table: o.Table, cohort: o.Cohort, o: o}
	if o.ConnectLater {
		return s, nil
	}
	if err := s.checkTable(ctx); err != nil {
		return nil, fmt.Errorf("open rollout store: %w", err)
	}
	return s, nil
}

// now returns the local time, which serves as the store's time.
func (s *Store) now() time.Time { return s.o.Now().UTC().Round(0) }

// margin returns the maximum difference between now and any other process's clock by the time a
// write takes effect.
func (s *Store) margin() time.Duration { return s.o.ClockSkew + s.o.RequestTimeout }

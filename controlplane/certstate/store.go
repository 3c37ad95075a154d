package certstate

import (
	"context"
	"errors"
	"time"

	"github.com/guardyn-edge/guardyn/seal"
)

// ErrNotIssuer means that another process holds the issuer's lease.
var ErrNotIssuer = errors.New("another control plane is the certificate issuer")

// Change is one atomic write by the issuer.
type Change struct {
	Host Host
	// Records replace the stored ones. The store assigns their platform, epoch and sequence numbers.
	Records []seal.ManagedRecord
	// ClearRequest resets Host.Requested, which is otherwise left as stored.
	ClearRequest bool
}

// Store is the issuer's storage. Methods that take a holder return ErrNotIssuer, and change nothing,
// unless it is the last one that obtained the lease.
type Store interface {
	// AcquireLease gives the lease to holder for d, if it is free or has expired.
	AcquireLease(ctx context.Context, holder string, d time.Duration) error
	// ExtendLease makes the lease end after d. Zero releases it.
	ExtendLease(ctx context.Context, holder string, d time.Duration) error
	// Hosts returns the hosts of a workspace, or all hosts if workspace is empty.
	Hosts(ctx context.Context, workspace string) ([]Host, error)
	// RequestedHosts returns the hosts whose Requested field is set.
	RequestedHosts(ctx context.Context) ([]Host, error)
	// Save writes c and returns the sequence number of its last record.
	Save(ctx context.Context, holder string, c Change) (uint64, error)
	// Prune deletes the given hosts, and the records that have expired at now.
	Prune(ctx context.Context, holder string, hosts []Key, now time.Time) error
	// ServedChallenges returns the sequence numbers that each node last reported, by node ID.
	ServedChallenges(ctx context.Context) (map[string][]uint64, error)
}

package managed

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/durable"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/seal"
)

const (
	// minPause separates polls, so that frequent changes arrive in batches.
	minPause = 100 * time.Millisecond
	// challengeWait shortens long polls during a challenge. Each poll reports the challenges that
	// the node serves, so a report that a delayed older poll overwrote is soon sent again.
	challengeWait = 3 * time.Second
)

// Sink is the data plane that uses the records. It must be safe for concurrent use.
type Sink interface {
	// Activation returns the activation that the node serves, or the zero value.
	Activation() seal.Activation
	// Put installs a value, or withdraws the item if value is empty. After an error, the previous
	// value must remain in use. Put ignores unknown kinds.
	Put(k Key, value map[string]string) error
	// Installed receives the signed form of each record that is in use.
	Installed(k Key, signed string)
	// ServesChallenge reports whether clients can now retrieve the challenge.
	ServesChallenge(k Key) bool
}

// FollowerConfig configures a Follower. All fields except Wait and OnCurrent are required.
type FollowerConfig struct {
	// Fetch sends a poll to a control plane and returns the unverified response.
	Fetch func(context.Context, Poll) ([]byte, error)
	Sink  Sink
	Keys  seal.TrustedKeys
	Dir   *durable.Dir
	// Interval is the time between polls that find nothing, and the longest retry delay. Wait is the
	// duration of a long poll.
	Interval, Wait time.Duration
	Logger         *slog.Logger
	// OnCurrent is called whenever the sink has received all the records of a control plane.
	OnCurrent func()
}

// Status describes a Follower.
type Status struct {
	// Settled is true once the node has loaded or downloaded all records.
	Settled bool
	// Stored is a sequence number up to which the node has received all records, and stored all but
	// the unusable ones. It is 0 until the first poll has found that out.
	Stored   uint64
	Received uint64 // records received since the start
	Failures int    // consecutive failures to fetch, verify or store records
	Unusable []Key  // items whose newest value the sink rejected
}

// Follower keeps a node's managed state up to date. Only Status, Wake and Hurry may be called
// concurrently with other methods.
type Follower struct {
	cfg       FollowerConfig
	replica   *replica // nil until the platform is known
	wake      chan struct{}
	hurry     chan struct{}
	status    Status
	published atomic.Pointer[Status]
}

// NewFollower returns a follower without any records.
func NewFollower(cfg FollowerConfig) *Follower {
	f := &Follower{cfg: cfg, wake: make(chan struct{}, 1), hurry: make(chan struct{}, 1)}
	f.published.Store(new(Status))
	return f
}

// Status returns the current status.
func (f *Follower) Status() Status { return *f.published.Load() }

func (f *Follower) publishStatus() {
	f.status.Unusable = slices.Collect(maps.Keys(f.replica.unusable))
	f.published.Store(new(f.status))
}

// Wake makes Run poll again. Call it when the snapshot's managed hosts may have changed.
func (f *Follower) Wake() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// Hurry makes Run skip its current or next pause. Call it when a client waits for a new record.
func (f *Follower) Hurry() {
	select {
	case f.hurry <- struct{}{}:
	default:
	}
}

// Boot verifies and installs the records on disk. It does nothing if they are already loaded, or if
// the node serves no snapshot yet.
func (f *Follower) Boot() {
	platform := f.cfg.Sink.Activation().Platform
	if f.replica != nil || platform == "" {
		return
	}
	f.replica = newReplica(&f.cfg)
	f.status.Settled = f.replica.load(platform)
	f.publishStatus()
}

// Run polls until ctx is done, once the node serves a snapshot.
func (f *Follower) Run(ctx context.Context) {
	for ctx.Err() == nil {
		var next <-chan time.Time
		if f.Boot(); f.replica != nil {
			next = time.After(f.step(ctx))
		}
		select {
		case <-next:
		case <-f.hurry:
		case <-f.wake:
		case <-ctx.Done():
		}
	}
}

// step runs one poll that Wake can interrupt, and returns the pause before the next.
func (f *Follower) step(ctx context.Context) time.Duration {
	ctx, cancel := context.WithCancel(ctx)
	woken := make(chan bool)
	go func() {
		select {
		case <-f.wake:
			cancel()
			woken <- true
		case <-ctx.Done():
			woken <- false
		}
	}()
	start, before := time.Now(), f.replica.position
	more, err := f.Sync(ctx)
	stopped := ctx.Err() != nil
	cancel()
	switch {
	case <-woken, stopped, more:
		return 0
	case err != nil:
		f.cfg.Logger.Warn("could not update managed state, such as certificates and DNS keys; still using the current ones", "error", err)
		return wait.Jitter(wait.Backoff(minPause, f.status.Failures, f.cfg.Interval))
	case f.replica.position != before:
		return minPause
	case f.cfg.Wait >= time.Second:
		return time.Second - time.Since(start)
	}
	return f.cfg.Interval
}

// Sync fetches, installs and stores one batch, and reports whether more follow. It requires a Boot
// while the node serves a snapshot.
func (f *Follower) Sync(ctx context.Context) (more bool, err error) {
	more, err = f.sync(ctx)
	if errors.Is(err, context.Canceled) {
		return false, err
	}
	if f.status.Failures++; err == nil {
		f.status.Failures = 0
	}
	f.publishStatus()
	return more, err
}

func (f *Follower) sync(ctx context.Context) (more bool, err error) {
	r := f.replica
	q := Poll{After: r.position, Nonce: newNonce(), Challenges: r.servedChallenges()}
	wait := min(f.cfg.Wait, MaxWait)
	if len(q.Challenges) > 0 {
		wait = min(wait, challengeWait)
	}
	if f.status.Settled && f.status.Failures == 0 {
		q.Wait = uint16(wait / time.Second)
	}
	response, err := f.cfg.Fetch(ctx, q)
	if err != nil {
		return false, err
	}
	b, err := f.verify(q, response, new(f.cfg.Sink.Activation()))
	if err != nil {
		return false, err
	}
	f.status.Received += uint64(len(b.records))
	f.status.Settled = f.status.Settled || !b.More
	err = r.apply(ctx, b)
	if err == nil && !b.More {
		f.status.Stored = b.To
	}
	if !b.More && f.cfg.OnCurrent != nil {
		f.publishStatus()
		f.cfg.OnCurrent()
	}
	return b.More, err
}

func newNonce() string {
	nonce := make([]byte, NonceLength/2)
	_, _ = rand.Read(nonce) // never fails
	return hex.EncodeToString(nonce)
}

// Absent polls once, and returns a function that reports whether the control plane is known to have
// no record of a kind. It stores nothing, so a node can call it before it has a snapshot.
func (f *Follower) Absent(ctx context.Context) func(kind string) bool {
	q := Poll{Nonce: newNonce()}
	response, err := f.cfg.Fetch(ctx, q)
	var b batch
	if err == nil {
		b, err = f.verify(q, response, nil)
	}
	return func(kind string) bool {
		return err == nil && !b.More && !slices.ContainsFunc(b.records, func(r record) bool { return r.Kind == kind })
	}
}

// batch is a verified response.
type batch struct {
	seal.ManagedBatch
	signed  string
	keyID   seal.KeyID
	records []record
}

func (b *batch) end() Position { return Position{b.Platform, b.Epoch, b.keyID, b.To} }

// verify checks a response. served is nil if the node has no snapshot.
func (f *Follower) verify(q Poll, response []byte, served *seal.Activation) (b batch, err error) {
	header, records, _ := bytes.Cut(response, []byte("\n"))
	b.signed = string(header)
	if b.ManagedBatch, b.keyID, err = seal.VerifyManagedBatch(b.signed, f.cfg.Keys); err != nil {
		return b, err
	}
	switch {
	case b.Nonce != q.Nonce:
		return b, refuse("the response belongs to another request")
	case served != nil && (b.Platform != served.Platform || b.Epoch < served.Epoch):
		return b, refuse("it is signed for epoch %d of platform %s, but this node serves epoch %d of %s",
			b.Epoch, b.Platform, served.Epoch, served.Platform)
	case b.After != 0 && q.After != Position{b.Platform, b.Epoch, b.keyID, b.After}:
		return b, refuse("the response does not start at the requested position")
	case b.Records != digest(records):
		return b, refuse("the records do not match the signed hash")
	}
	var failures []error
	b.records, failures = verifyRecords(strings.Fields(string(records)), f.cfg.Keys, b.Platform)
	if len(failures) > 0 {
		return b, failures[0]
	}
	return b, nil
}

func refuse(format string, args ...any) error {
	return &seal.Refusal{Code: seal.CodeManagedInvalid, Message: "invalid managed state: " + fmt.Sprintf(format, args...)}
}

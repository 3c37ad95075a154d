package rollout

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/idle"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// RolloutEvent reports the outcome of a rollout, a publication, a review or a problem.
type RolloutEvent struct {
	ID        string         `json:"id"`   // the same in every delivery attempt
	Type      string         `json:"type"` // such as "rollout.confirmed" or "problem.started"
	Timestamp time.Time      `json:"timestamp"`
	Data      RolloutOutcome `json:"data"`

	// details is a pointer so that events stay comparable.
	details *EventDetails
}

// RolloutOutcome describes the rollout in a RolloutEvent.
type RolloutOutcome struct {
	Rollout     barrier.RolloutID `json:"rollout"`
	Kind        string            `json:"kind"` // apply or rollback
	Version     uint64            `json:"version"`
	Generation  uint64            `json:"generation"`
	ContentHash string            `json:"content_hash"`
	Message     string            `json:"message"`
	ProposedBy  string            `json:"proposed_by"`
	ReasonCode  string            `json:"reason_code,omitempty"`
	Reason      string            `json:"reason,omitempty"`
}

// EventStore queues events until they are delivered. The store must queue Decision.Event and
// Observation.Event in the transactions that store them.
type EventStore interface {
	// ClaimEvent returns an event that is due at now, with the number of this attempt, and hides it
	// from other callers until the given time. It returns ErrNotFound if it claimed none.
	ClaimEvent(ctx context.Context, now, until time.Time) (e RolloutEvent, attempt int, err error)
	// RetryEvent sets when an event is next due.
	RetryEvent(ctx context.Context, id string, at time.Time) error
	// DeleteEvent removes an event from the queue.
	DeleteEvent(ctx context.Context, id string) error
}

// Limits on delivering an event.
const (
	eventTimeout    = 10 * time.Second
	maxEventBackoff = 10 * time.Minute
	maxEventAge     = 24 * time.Hour
)

// IsLastAttempt reports whether a Notifier drops e if it cannot deliver it now.
func IsLastAttempt(e RolloutEvent, now time.Time) bool { return now.Sub(e.Timestamp) >= maxEventAge }

// Notifier delivers rollout events at least once. Each control plane on a database may run one.
type Notifier struct {
	clock   *model.Clock
	log     *slog.Logger
	nodes   *fleet.Nodes
	refresh time.Duration

	store EventStore
	send  func(context.Context, RolloutEvent) error
}

// events creates rollout events, once a Notifier exists to deliver them.
type events struct {
	clock   *model.Clock
	enabled bool
}

// event returns the event for an outcome of the rollout r, or nil if there is no Notifier.
func (n *events) event(r model.RolloutRow, outcome, code, reason string) *RolloutEvent {
	if !n.enabled {
		return nil
	}
	return &RolloutEvent{ID: model.NewID(), Type: "rollout." + outcome, Timestamp: n.clock.Now().UTC(), Data: RolloutOutcome{
		Rollout: r.ID, Kind: string(r.Kind), Version: r.Version, Generation: r.Generation, ContentHash: r.ContentHash,
		Message: r.Message, ProposedBy: r.By, ReasonCode: code, Reason: reason,
	}}
}

// SendsEvents reports whether a Notifier exists to deliver events.
func (s Services) SendsEvents() bool { return s.Decider.events.enabled }

// Run delivers events until ctx is done.
func (n *Notifier) Run(ctx context.Context) {
	reads := idle.FromContext(ctx).NewReader()
	attempted := time.Now() // an earlier process may have left a retry
	for failing := false; ctx.Err() == nil; {
		err := n.deliverOne(ctx)
		if err == nil {
			attempted = time.Now()
			continue
		}
		failed := !errors.Is(err, model.ErrNotFound) && ctx.Err() == nil
		if failed && !failing {
			n.log.Warn("could not access the queue of rollout events; retrying", "error", err)
		}
		failing = failed
		if failed || time.Since(attempted) <= maxEventBackoff {
			reads.Again()
		}
		reads.Next(ctx, n.refresh) // the loop condition checks the context
	}
}

// deliverOne makes one delivery attempt. It returns only the store's errors.
func (n *Notifier) deliverOne(ctx context.Context) error {
	now := n.clock.Now()
	e, attempt, err := n.store.ClaimEvent(ctx, now, now.Add(3*eventTimeout))
	if err != nil {
		return err
	}
	names, err := n.nodes.Names(ctx)
	if err != nil {
		return err
	}
	e.Data.Reason = names.InText(e.Data.Reason)
	sendCtx, cancel := context.WithTimeout(ctx, eventTimeout)
	defer cancel()
	if err := n.send(sendCtx, e); err != nil {
		log := n.log.With("rollout", string(e.Data.Rollout), "attempt", attempt, "error", err)
		if !IsLastAttempt(e, now) {
			log.Warn("could not deliver a rollout event to the webhook; it will be retried")
			return n.store.RetryEvent(ctx, e.ID, n.clock.Now().Add(wait.Backoff(time.Second, attempt-1, maxEventBackoff)))
		}
		log.Error("dropped a rollout event that the webhook did not accept in time", "limit", maxEventAge)
	}
	return n.store.DeleteEvent(ctx, e.ID)
}

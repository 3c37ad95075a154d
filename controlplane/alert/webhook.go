package alert

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/regression"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/controlplane/timeline"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

const (
	// failingAttempts is reached about half a minute after an event's first attempt.
	failingAttempts = 6
	// probeTimeout limits a probe of the database, and the delivery of its result.
	probeTimeout = 10 * time.Second
)

// Outbox is the queue of events.
type Outbox interface {
	regression.EventQueue
	// FollowAudit makes this process queue the ActivityEvents of the audit entries that it writes.
	FollowAudit()
	// Stuck counts the waiting events that have had at least so many attempts.
	Stuck(ctx context.Context, attempts int) (int, error)
}

// Webhook completes events for their receiver, and notices what keeps them from it.
type Webhook struct {
	Outbox     Outbox
	Timeline   *timeline.Timeline
	Versions   history.VersionIndex
	ConsoleURL string // empty if it is unknown
	Post       func(context.Context, rollout.EventDocument) error
	Now        func() time.Time
	Log        *slog.Logger

	failure atomic.Pointer[error] // of this process's last attempt
	dropped atomic.Bool           // an event has expired, and none was accepted since
}

// Send makes one attempt to deliver a queued event.
func (w *Webhook) Send(ctx context.Context, e rollout.RolloutEvent) error {
	err := w.Post(ctx, w.describe(ctx, e))
	w.failure.Store(&err)
	if err == nil || rollout.IsLastAttempt(e, w.Now()) {
		w.dropped.Store(err != nil)
	}
	return err
}

// Warnings implements WarningSource.
func (w *Webhook) Warnings(ctx context.Context) ([]model.Problem, error) {
	stuck, err := w.Outbox.Stuck(ctx, failingAttempts)
	if err != nil || (stuck == 0 && !w.dropped.Load()) {
		return nil, err
	}
	message := "the webhook has not accepted " + plural.Count(stuck, "event")
	if stuck == 0 {
		message = "the webhook has accepted no event since one expired"
	}
	if cause := model.Given(w.failure.Load(), nil); cause != nil {
		message += ": " + cause.Error()
	}
	return []model.Problem{{Code: string(problem.WebhookFailing), Message: message}}, nil
}

// WatchDatabase reports outages of the database until ctx is done. The queue and the ledger are in that
// database, so each control plane has its own ledger for this, and posts the start itself.
func (w *Webhook) WatchDatabase(ctx context.Context) {
	var ledger Ledger
	var unsent []rollout.RolloutEvent
	for wait.Sleep(ctx, scanInterval) {
		seen := w.probeDatabase(ctx)
		started, finished := ledger.Advance(seen)
		unsent = append(unsent, eventsOf(seen.At, started, finished)...)
		for len(unsent) > 0 && w.handOver(ctx, unsent[0], len(seen.Present) == 0) == nil {
			unsent = unsent[1:]
		}
	}
}

func (w *Webhook) probeDatabase(ctx context.Context) Observation {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	seen := Observation{At: w.Now().UTC(), Gone: func(string, Sighting) bool { return true }}
	if _, err := w.Outbox.Stuck(ctx, failingAttempts); err != nil {
		const code = problem.DatabaseUnavailable
		seen.Present = map[string]Sighting{string(code): {Problem: newProblem(code, remedy.Target{}, code.Clause(), seen.At)}}
	}
	return seen
}

// handOver queues an event if the database responds, and otherwise posts it.
func (w *Webhook) handOver(ctx context.Context, e rollout.RolloutEvent, hasDatabase bool) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if hasDatabase {
		return w.Outbox.QueueEvent(ctx, e)
	}
	return w.Post(ctx, rollout.DocumentOf(e))
}

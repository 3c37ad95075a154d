package publishcmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
)

// Timing for following a rollout.
const (
	followWait  = time.Second            // long-poll wait; limits the delay in seeing acks
	followPace  = 100 * time.Millisecond // minimum time between requests, once wait.Pace has grown to it
	followSlack = 30 * time.Second       // extra wait beyond the rollout's deadlines
)

// rolloutView displays a rollout's progress. show is called after every successful poll, even if
// nothing changed.
type rolloutView interface {
	show(now *client.Rollout)
	// lost reports a failed request to the control plane.
	lost(err error)
	// end finishes the display so that other output can follow.
	end()
}

// follow displays a rollout until it finishes. On timeout it returns an *endedError. A zero timeout
// is derived from the rollout's deadlines. Network and server errors are retried, because the
// rollout continues or expires regardless.
func (a *Publisher) follow(ctx context.Context, c *client.Client, id string, timeout time.Duration, view rolloutView) (*client.Rollout, error) {
	defer view.end()
	began := time.Now()
	until := began.Add(followSlack)
	if timeout > 0 {
		until = began.Add(timeout)
	}
	var last *client.Rollout
	var lastErr error
	seen := ""
	for first := true; ; first = false {
		asked := time.Now()
		ask, cancel := context.WithDeadline(ctx, pollDeadline(until, first))
		r, err := c.AwaitRollout(ask, id, seen, followWait)
		cancel()
		var problem *client.Error
		switch {
		case err == nil:
			last, lastErr, id, seen = r, nil, r.ID, r.Seen
			view.show(r)
			if !r.Open {
				return r, nil
			}
			if timeout == 0 {
				until = time.Now().Add(timeLeft(r) + followSlack)
			}
		case ctx.Err() != nil:
			return last, a.interrupted(ctx.Err(), last)
		case errors.As(err, &problem) && problem.Status < http.StatusInternalServerError:
			return last, err
		case !errors.Is(err, context.DeadlineExceeded):
			view.lost(err)
			lastErr = err
		}
		if !time.Now().Before(until) {
			if last == nil && lastErr != nil {
				return nil, lastErr
			}
			if last == nil {
				return nil, fmt.Errorf("the control plane did not respond within %s", cmdutil.Waited(time.Since(began)))
			}
			return last, &endedError{rollout: last, exit: cmdutil.ExitOpen, after: cmdutil.Waited(time.Since(began))}
		}
		pace := wait.Pace(began, followPace)
		if !wait.Sleep(ctx, min(pace-time.Since(asked), time.Until(until))) {
			return last, a.interrupted(ctx.Err(), last)
		}
	}
}

// timeLeft returns the maximum remaining duration of an open rollout.
func timeLeft(r *client.Rollout) time.Duration {
	if r.OnTrial {
		return r.ConfirmDeadline.Sub(r.Now)
	}
	return r.Deadline.Sub(r.Now) + time.Duration(r.ConfirmWindow)
}

func (a *Publisher) interrupted(err error, r *client.Rollout) error {
	if r == nil {
		return err
	}
	id := shortid.Of(r.ID)
	return cmdutil.Hint(fmt.Errorf("interrupted; rollout %s continues", id), "run gdn rollout wait %s to wait for the rollout to finish, or %s",
		id, endVerb(r, a.undoID))
}

// endVerb returns a hint naming the command that stops r. undoID is empty unless r publishes the
// caller's own change.
func endVerb(r *client.Rollout, undoID string) string {
	if undoID != "" {
		return fmt.Sprintf("gdn undo %s to undo it", shortid.Of(undoID))
	}
	if r.OnTrial {
		return fmt.Sprintf("gdn rollout revert %s to undo it", shortid.Of(r.ID))
	}
	return fmt.Sprintf("gdn rollout abort %s to cancel it", shortid.Of(r.ID))
}

// endedError reports that a rollout was aborted, was reverted or did not finish in time.
type endedError struct {
	rollout *client.Rollout
	exit    int
	after   time.Duration // time waited, for ExitOpen
}

// wentLive reports whether a rollout finished successfully.
func wentLive(r *client.Rollout) bool {
	return r.State == "confirmed" || r.State == "committed" && !r.OnTrial
}

// outcome returns an *endedError if r was aborted or reverted, and nil otherwise.
func outcome(r *client.Rollout) error {
	switch r.State {
	case "aborted":
		return &endedError{rollout: r, exit: cmdutil.ExitAborted}
	case "reverted":
		return &endedError{rollout: r, exit: cmdutil.ExitReverted}
	}
	return nil
}

func (e *endedError) Error() string {
	r := e.rollout
	what := fmt.Sprintf("rollout %s of version %d", shortid.Of(r.ID), r.Version)
	switch e.exit {
	case cmdutil.ExitAborted:
		return fmt.Sprintf("%s was aborted: %s", what, describe.RolloutReason(r))
	case cmdutil.ExitReverted:
		return fmt.Sprintf("%s was reverted: %s", what, describe.RolloutReason(r))
	}
	return fmt.Sprintf("%s is still %s after %s", what, stateWord(r), e.after)
}

// hint returns the advice for e. undoID is as for endVerb.
func (e *endedError) hint(undoID string) string {
	r := e.rollout
	switch e.exit {
	case cmdutil.ExitAborted:
		if stoppedByReplay(r) {
			return "no node served the change; gdn apply --safe shows its effects and how to accept them"
		}
		return fmt.Sprintf("nothing changed on any node; gdn rollout status %s shows each node's vote", shortid.Of(r.ID))
	case cmdutil.ExitReverted:
		return fmt.Sprintf("every node returns to the live version; gdn rollout status %s shows each node's health checks", shortid.Of(r.ID))
	}
	return fmt.Sprintf("run gdn rollout wait %s to keep waiting, or %s", shortid.Of(r.ID), endVerb(r, undoID))
}

// code returns the error code for JSON output.
func (e *endedError) code() string {
	if e.exit == cmdutil.ExitOpen {
		return "rollout_unfinished"
	}
	return "rollout_" + e.rollout.State
}

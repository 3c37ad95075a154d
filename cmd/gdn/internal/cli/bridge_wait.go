package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge/admin"
	"github.com/guardyn-edge/guardyn/bridge/host"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

const (
	bridgePoll = 250 * time.Millisecond
	// bridgeOutage is how long a wait tolerates a member that does not respond.
	bridgeOutage = time.Minute
)

const bridgeExitHelp = `

Exit codes with --wait:

  0  the member runs the document, and any trial was confirmed
  1  it was refused or superseded, or the outcome is unknown
  3  its rollout was aborted
  4  its trial was reverted
  5  it is still waiting or on trial at --timeout`

// bridgeWaitError reports that a saved document was not applied. code is for JSON output.
type bridgeWaitError struct {
	message, code string
	exit          int
}

func (e *bridgeWaitError) Error() string { return e.message }

// awaitBridge polls a member until the saved document's outcome is final, and updates saved.
func awaitBridge(ctx context.Context, c *admin.Client, saved *host.Outcome, limit time.Duration) error {
	began, answered := time.Now(), time.Now()
	for {
		call, cancel := context.WithTimeout(ctx, bridgeOutage/6)
		s, err := c.Status(call)
		cancel()
		if err == nil {
			answered = time.Now()
			if final, err := bridgeOutcome(s, saved); final {
				return err
			}
		}
		expired := limit > 0 && time.Since(began) >= limit
		switch {
		case err != nil && (expired || time.Since(answered) >= bridgeOutage):
			return hint(fmt.Errorf("version %d was saved, but its outcome is unknown: %w", saved.Version, err),
				"run gdn bridge status on another member")
		case expired:
			message := fmt.Sprintf("after %s, version %d is still waiting or on trial", waited(time.Since(began)), saved.Version)
			return hint(&bridgeWaitError{message, "rollout_unfinished", exitOpen}, "gdn bridge status shows its progress")
		case !wait.Sleep(ctx, bridgePoll):
			return ctx.Err()
		}
	}
}

// bridgeOutcome reports whether s shows the final outcome of a saved document, and returns an error
// unless that is success.
func bridgeOutcome(s host.Status, saved *host.Outcome) (final bool, err error) {
	r, source := s.Rollout, host.Outcome{Verb: s.Source.Verb, Reason: s.Source.Reason}
	switch {
	case s.Ready && s.Digest == saved.Digest && (r == nil || string(r.Confirmed.Digest) == string(saved.Digest)):
		saved.Verb, saved.Reason = "in step", ""
		return true, nil
	case s.Source.Version > saved.Version && (s.Version > saved.Version || r == nil || r.Version != saved.Version):
		return true, fmt.Errorf("version %d was superseded by version %d", saved.Version, s.Source.Version)
	case s.Source.Version > saved.Version: // the member no longer reports on the saved document
		if r.State != barrier.Aborted && r.State != barrier.Reverted {
			return false, nil
		}
		source = host.Outcome{Verb: "refused", Reason: "see the members' logs"}
	case s.Source.Version < saved.Version || !source.Refused():
		return false, nil
	}
	saved.Verb, saved.Reason = source.Verb, source.Reason
	e := &bridgeWaitError{exit: exitError, message: fmt.Sprintf("version %d was saved, but is not applied: %s", saved.Version, source.Reason)}
	switch {
	case r == nil || r.Version != saved.Version:
	case r.State == barrier.Aborted:
		e.code, e.exit = "rollout_aborted", exitAborted
	case r.State == barrier.Reverted:
		e.code, e.exit = "rollout_reverted", exitReverted
	case r.State != barrier.Confirmed && (r.State != barrier.Committed || r.ConfirmPending):
		return false, nil // the member's view of the rollout is a moment behind
	}
	return true, e
}

package publishcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/controlplane/result"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

// waitEvery is the longest interval between polls of the node list.
const waitEvery = 500 * time.Millisecond

// NextPoll signals when to repeat a request that reads every node. The last one started at asked. A
// large fleet or a busy control plane responds slowly, and then gets time for its other work.
func NextPoll(began, asked time.Time, limit time.Duration) <-chan time.Time {
	took := time.Since(asked)
	pause := max(wait.Pace(began, limit), 2*took)
	return time.After(min(pause, limit-took))
}

// published identifies the activation that the nodes are expected to serve.
type published struct{ version, generation uint64 }

// arrival sorts the nodes by whether they serve a publication.
type arrival struct {
	serving int
	behind  []string     // the nodes to wait for
	skipped []string     // present nodes that are behind, but not in the rollout
	untried []string     // present members that the rollout has left out
	refuser *client.Node // a node whose refusal fails the wait

	withholding []string             // the nodes whose hold keeps the publication from them
	holdEffect  nodeproto.HoldEffect // the worst among those
}

// arrivalOf compares the nodes with p. ro is nil for a direct apply. changed selects the zones of p.
func arrivalOf(nodes []client.Node, p published, ro *client.Rollout, changed func(zone string) bool) (r arrival) {
	members := map[string]bool{}
	if ro != nil {
		for _, m := range ro.Members {
			members[m.ID] = true
		}
	}
	// A wait does not succeed on a dead cohort.
	anyPresent := slices.ContainsFunc(nodes, func(n client.Node) bool { return !describe.Presence(n).Absent() })
	for i, n := range nodes {
		if r.addHeld(n, p, changed) {
			continue
		}
		presence := describe.Presence(n)
		dispensable := anyPresent || !n.Cohort || presence == nodeproto.NotStarted
		excused := presence.Absent() && dispensable
		inRollout := ro == nil || members[n.ID]
		// Unless the node's disk or a hold explains it, a refusal may be the fault of the version.
		refuses := n.LastError != nil && n.LastError.Version == p.version
		explained := excused && refuses && (n.LastError.Code == nodeproto.CodeDiskFailed || presence == nodeproto.Held)
		if n.Cohort && !inRollout && !excused {
			r.untried = append(r.untried, n.Name)
		}
		switch {
		case n.Generation < p.generation && inRollout && refuses && !explained:
			r.refuser = &nodes[i]
			return r
		case excused:
		case n.Generation >= p.generation:
			r.serving++
		case inRollout:
			r.behind = append(r.behind, n.Name)
		default:
			r.skipped = append(r.skipped, n.Name)
		}
	}
	return r
}

// NoteAbsent names the nodes that a result does not cover. absent may be nil.
func (a *Publisher) NoteAbsent(absent *client.Absence) {
	if absent != nil {
		a.Notef("  absent: %s\n", result.AbsenceText(absent))
	}
}

// warnUnwritable counts the nodes that serve a version only from memory.
func (a *Publisher) warnUnwritable(nodes []client.Node) {
	count := 0
	for _, n := range nodes {
		if n.LastError != nil && n.LastError.Code == nodeproto.CodeDiskFailed && describe.Presence(n).InContact() {
			count++
		}
	}
	if count > 0 {
		a.Notef("warning: %s\n", result.UnwritableText(count))
	}
}

// servedError reports that some nodes do not serve the live version.
type servedError struct {
	message, hint, code string
	rollout             *client.Rollout // rollout that published the version, if any
}

func (e *servedError) Error() string { return e.message }

// refusedBy describes why n has not acknowledged p.
func refusedBy(n client.Node, p published, ro *client.Rollout) error {
	e := &servedError{
		message: fmt.Sprintf("node %s refused version %d: %s", n.Name, p.version, n.LastError.Message),
		hint:    "the node still serves its previous version; gdn node list shows all nodes", code: "node_refused", rollout: ro,
	}
	if onlyHeld(n) {
		e.message = fmt.Sprintf("v%d is published, but node %s is on hold, and may serve only part of it: %s", p.version, n.Name, n.LastError.Message)
		e.hint = nodeproto.HowToEndHold
	}
	return e
}

// waitForNodes waits until the present nodes acknowledge p, and fails as soon as one
// rejects it. On success it lists any skipped nodes that are still behind. ro is nil for a direct
// apply.
func (a *Publisher) waitForNodes(ctx context.Context, c *client.Client, p published, ro *client.Rollout, timeout time.Duration) error {
	return a.awaitArrival(ctx, c, liveResult{version: p.version, rollout: ro}, p.generation, timeout, func(serving int) {
		switch {
		case serving == uncounted:
			a.Notef("version %d is live; only an operator's token can check that each node serves it\n", p.version)
		case ro == nil || len(trialOf(ro).Rises) == 0: // a trial with failures must not end in a tick
			a.Notef("✓ %s on version %d\n", cmdutil.Count(serving, "node"), p.version)
		}
	})
}

// waitAndConclude is like waitForNodes, and then prints the brief result.
func (a *Publisher) waitAndConclude(ctx context.Context, c *client.Client, res liveResult, generation uint64, timeout time.Duration) error {
	err := a.awaitArrival(ctx, c, res, generation, timeout, func(serving int) { a.printLive(res, serving) })
	if err != nil { // the version is still live
		a.printHowToUndo()
	}
	return err
}

// uncounted is the number of serving nodes if the caller may not list them.
const uncounted = -1

// awaitArrival implements waitForNodes. It calls arrived to print the success.
func (a *Publisher) awaitArrival(ctx context.Context, c *client.Client, res liveResult, generation uint64, timeout time.Duration, arrived func(serving int)) error {
	p, ro := published{res.version, generation}, res.rollout
	began := time.Now()
	deadline, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var behind []string
	for {
		asked := time.Now()
		nodes, err := nodesInHistory(deadline, c, p)
		if problem, ok := errors.AsType[*client.Error](err); ok && problem.NothingHere() {
			arrived(uncounted)
			a.warnProblems(ctx, c, ownProblems(c), a.zonesOfConcern(), res)
			return nil
		}
		if err == nil {
			if err := refuseLostVersions(nodes, p, ro); err != nil {
				a.WaitProgress("")
				return err
			}
			state := arrivalOf(nodes, p, ro, a.mayHaveChanged)
			if n := state.refuser; n != nil {
				a.WaitProgress("")
				return refusedBy(*n, p, ro)
			}
			behind = state.behind
			if len(behind) == 0 {
				a.WaitProgress("")
				if err := a.reportWithheld(state, p, ro); err != nil {
					return err
				}
				arrived(state.serving)
				a.NoteAbsent(describe.AbsentAmong(nodes))
				if state.untried != nil {
					a.Notef("  not in the rollout because of a recent start or a disk failure: %s\n", plural.FirstNames(state.untried, WaitNames))
				}
				a.warnUnwritable(nodes)
				a.WarnDuplicated(nodes)
				if len(state.skipped) > 0 {
					a.Notef("  did not wait for these nodes, which are not yet on this version: %s\n",
						safetext.Terminal(strings.Join(state.skipped, ", ")))
				}
				if state.serving > 0 {
					a.awaitVisitors(ctx, liveResult{rollout: ro})
				}
				a.warnProblems(ctx, c, c.AllProblems, a.zonesOfConcern(), res)
				return nil
			}
			a.WaitProgress(waitLine(state.serving+len(behind), behind, p.version, time.Since(began)))
		}
		select {
		case <-NextPoll(began, asked, waitEvery):
		case <-deadline.Done():
			a.WaitProgress("")
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if err != nil && behind == nil {
				return fmt.Errorf("version %d is live, but listing the nodes failed: %w", p.version, err)
			}
			return &servedError{
				message: fmt.Sprintf("version %d is live, but after %s these nodes do not serve it: %s", p.version, timeout, strings.Join(behind, ", ")),
				hint:    "gdn node list shows when each was last seen", code: "nodes_behind", rollout: ro,
			}
		}
	}
}

// zonesOfConcern returns the zones whose problems follow the result, or nil for all zones.
func (a *Publisher) zonesOfConcern() (zones []string) {
	if !a.IsBrief() || a.reviewed == nil {
		return nil
	}
	for _, z := range a.reviewed.Zones {
		zones = append(zones, z.Name.String())
	}
	return zones
}

// WaitNames is the maximum number of names in a progress line or table cell.
const WaitNames = 3

// waitLine formats a progress bar, the number of updated nodes and the names of pending ones.
func waitLine(all int, behind []string, version uint64, took time.Duration) string {
	const width = 20
	there := all - len(behind)
	full := width * there / max(all, 1)
	return fmt.Sprintf("v%d  [%s%s] %d of %s  %ds  waiting for %s", version, strings.Repeat("=", full), strings.Repeat(" ", width-full),
		there, cmdutil.Count(all, "node"), int(took.Seconds()), safetext.Terminal(plural.FirstNames(behind, WaitNames)))
}

// WaitProgress replaces the progress line on a terminal. Empty text clears it.
func (a *Publisher) WaitProgress(text string) {
	if a.StderrIsTerminal {
		fmt.Fprintf(a.Stderr, "\r\x1b[K%s", text)
	}
}

package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// waitEvery is the interval between polls of the node list.
const waitEvery = 500 * time.Millisecond

// published identifies the activation that the nodes are expected to serve.
type published struct{ version, generation uint64 }

// quietAfter is how long to wait for an unresponsive node outside the cohort. A healthy node polls
// at least once in this time.
const quietAfter = time.Minute

// patience selects the nodes to wait for. For a rollout, these are its members. Otherwise they are
// all nodes ever seen, except unresponsive nodes outside the cohort, which may have been drained.
type patience struct {
	members map[string]bool      // member IDs; nil for a direct apply
	heard   map[string]time.Time // each node's LastSeen at the first poll
}

// waits reports whether to keep waiting for n, given the elapsed time took.
func (p *patience) waits(n *api.Node, took time.Duration) bool {
	if p.members != nil {
		return p.members[n.ID]
	}
	first, known := p.heard[n.ID]
	if !known {
		p.heard[n.ID] = n.LastSeen
	}
	switch {
	case n.LastSeen.IsZero():
		return false
	case n.Cohort || !known || !n.LastSeen.Equal(first):
		return true
	}
	return took < quietAfter
}

// servedError reports that some nodes do not serve the live version.
type servedError struct {
	message, hint, code string
	rollout             *api.Rollout // rollout that published the version, if any
}

func (e *servedError) Error() string { return e.message }

// waitForNodes waits until the nodes selected by patience acknowledge p, and fails as soon as one
// rejects it. On success it lists any skipped nodes that are still behind. ro is nil for a direct
// apply.
func (a *app) waitForNodes(ctx context.Context, c *api.Client, p published, ro *api.Rollout, timeout time.Duration) error {
	began := time.Now()
	deadline, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	tick := time.NewTicker(waitEvery)
	defer tick.Stop()
	who := patience{heard: map[string]time.Time{}}
	if ro != nil {
		who.members = map[string]bool{}
		for _, m := range ro.Members {
			who.members[m.ID] = true
		}
	}
	var behind, others []string
	for {
		nodes, err := collect(deadline, 0, c.Nodes)
		if problem, ok := errors.AsType[*api.Error](err); ok && problem.NothingHere() {
			a.notef("version %d is live; only an operator's token can check that each node serves it\n", p.version)
			a.warnProblems(ctx, ownProblems(c), nil)
			return nil
		}
		if err == nil {
			took := time.Since(began)
			behind, others = behind[:0], others[:0]
			for _, n := range nodes {
				if n.Generation >= p.generation {
					continue
				}
				if !who.waits(&n, took) {
					others = append(others, n.Name)
					continue
				}
				if n.LastError != nil && n.LastError.Version == p.version {
					a.waitProgress("")
					return &servedError{
						message: fmt.Sprintf("node %s refused version %d: %s", n.Name, p.version, n.LastError.Message),
						hint:    "the node still serves its previous version; gdn node list shows all nodes", code: "node_refused", rollout: ro,
					}
				}
				behind = append(behind, n.Name)
			}
			if len(behind) == 0 {
				a.waitProgress("")
				if !a.isBrief(ro) { // the result of a trial has counted the nodes
					a.notef("✓ %s on version %d\n", count(len(nodes)-len(others), "node"), p.version)
				}
				a.warnDuplicated(nodes)
				if len(others) > 0 {
					a.notef("  did not wait for these nodes, which are not yet on this version: %s\n",
						safetext.Terminal(strings.Join(others, ", ")))
				}
				a.warnProblems(ctx, c.AllProblems, nil)
				return nil
			}
			a.waitProgress(waitLine(len(nodes)-len(others), behind, p.version, took))
		}
		select {
		case <-tick.C:
		case <-deadline.Done():
			a.waitProgress("")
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

// waitNames is the maximum number of names in a progress line or table cell.
const waitNames = 3

// waitLine formats a progress bar, the number of updated nodes and the names of pending ones.
func waitLine(all int, behind []string, version uint64, took time.Duration) string {
	const width = 20
	there := all - len(behind)
	full := width * there / max(all, 1)
	return fmt.Sprintf("v%d  [%s%s] %d of %s  %ds  waiting for %s", version, strings.Repeat("=", full), strings.Repeat(" ", width-full),
		there, count(all, "node"), int(took.Seconds()), safetext.Terminal(firstNames(behind)))
}

// firstNames lists the first few names and counts the rest.
func firstNames(all []string) string {
	names := strings.Join(all[:min(waitNames, len(all))], ", ")
	if more := len(all) - waitNames; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	return names
}

// waitProgress replaces the progress line on a terminal. Empty text clears it.
func (a *app) waitProgress(text string) {
	if a.StderrIsTerminal {
		fmt.Fprintf(a.Stderr, "\r\x1b[K%s", text)
	}
}

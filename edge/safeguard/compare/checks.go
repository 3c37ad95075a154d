package compare

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/edge/pool"
	"github.com/guardyn-edge/guardyn/edge/safeguard/replay"
	"github.com/guardyn-edge/guardyn/edge/safeguard/runner"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// checkTimeout limits one attempt of a declared check. A slower one is left to the trial.
const checkTimeout = 1500 * time.Millisecond

// checkCase is a declared check that the change can affect.
type checkCase struct {
	runner.Declared
	// remote is set if running the check sends a request to a server.
	remote bool
	origin *pool.Origin // the new origin that gets the request; nil leaves the choice to the proxy
	cause  string       // as in groupKey, if the change forwards the request differently

	ran          bool
	result       runner.Result
	alreadyFails bool
}

// addChecks adds the zone's declared checks that are new, or whose result the change can alter.
func (p *plan) addChecks() {
	for _, d := range p.node.DeclaredIn(p.After, p.change.After) {
		if !d.AffectedBy(p.change, p.handling) {
			continue
		}
		c := &checkCase{Declared: d, remote: d.Request != nil && replay.ContactsServer(p.After, d.Request)}
		if d.Request != nil && p.forwards {
			if route := p.routeOf(d.Request); route != nil {
				c.cause = route.cause
				if len(route.fresh) > 0 {
					c.origin = route.fresh[0]
				}
			}
		}
		p.checks = append(p.checks, c)
	}
}

func (p *plan) remoteChecks() []*checkCase {
	return slices.DeleteFunc(slices.Clone(p.checks), func(c *checkCase) bool { return !c.remote })
}

// runCheck runs a check against the candidate and, if it fails, against the live version.
func (p *plan) runCheck(ctx context.Context, c *checkCase) {
	attempt := func(r *runner.Runner) runner.Result {
		ctx, cancel := context.WithTimeout(ctx, checkTimeout)
		defer cancel()
		return r.Run(ctx, &c.Declared)
	}
	next := p.runner(p.After, c.origin)
	c.result = attempt(next)
	if c.remote && c.result.Failure != nil && !errors.Is(c.result.Failure, runner.ErrNoResponse) {
		wait.Sleep(ctx, retryPause)
		c.result = attempt(next)
	}
	if errors.Is(c.result.Failure, runner.ErrNoResponse) {
		return
	}
	if isStray(statusOf(c.result.Failure), func() int { return statusOf(attempt(next).Failure) }) {
		return // the trial runs it again
	}
	c.ran = true
	if c.result.Failure == nil || !c.UnchangedBy(p.change) {
		return
	}
	// Without the right to ask the origin, a refusal by the node counts unless it was there before.
	if c.Request == nil || p.mayContact || !replay.ContactsServer(p.Before, c.Request) {
		c.alreadyFails = attempt(p.runner(p.Before, nil)).Failure != nil
	}
}

// addFailedChecks adds an effect for each check that the change makes fail. It reports whether a check
// is left for the trial.
func (p *plan) addFailedChecks(all findings) (needsTrial bool) {
	for _, c := range p.checks {
		// A check that is only added changes nothing that a trial could revert.
		needsTrial = needsTrial || (!c.ran && p.forwards)
		if !c.ran || c.result.Failure == nil || c.alreadyFails {
			continue
		}
		failure := c.result.Failure.Error()
		identity := c.cause
		if identity == "" {
			identity = failure
		}
		e := p.effect(c.Host().String(), &harm{harmCheck + c.Label, evidence.CheckPrefix + c.Label, "fails: " + failure}, identity)
		e.Kind = evidence.KindCheck
		if c.Request != nil {
			e.Example = replay.Example(c.Request)
		}
		all.add(e)
	}
	return needsTrial
}

// checkCoverage counts the checks that have passed. It returns nothing if the change affects none.
func (p *plan) checkCoverage() []evidence.EditCoverage {
	if len(p.checks) == 0 {
		return nil
	}
	count := evidence.EditCoverage{Kind: evidence.CoverageChecks, Total: uint64(len(p.checks))}
	var reasons []string
	for _, c := range p.checks {
		if reason := p.whyNotPassed(c); reason != "" {
			reasons = append(reasons, c.Label+" "+reason)
		} else {
			count.Checked++
		}
	}
	count.Reason = strings.Join(reasons, "; ")
	return []evidence.EditCoverage{count}
}

func (p *plan) whyNotPassed(c *checkCase) string {
	var why gap
	switch {
	case !c.ran && c.result.Failure != nil:
		why = gapTime
	case !c.ran && p.change.After.Config.Settings.NoCompare:
		why = gapOptedOut
	case !c.ran && p.undo:
		why = gapUndo
	case !c.ran:
		why = gapLimit
	case c.alreadyFails:
		return "fails on the live version too"
	case c.result.Failure != nil:
		return "fails"
	case c.result.NotRun == "":
		return ""
	default:
		why = gap(c.result.NotRun)
	}
	return "was not run (" + string(why) + ")"
}

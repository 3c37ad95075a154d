package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
)

// stalledAfter is how long a change may wait before the queue counts as stalled. The alert rule has the
// same threshold.
const stalledAfter = 30 * time.Minute

// waitsForOperator is the reason of the changes that a recovery or a key rotation holds.
const waitsForOperator = "operator_required"

// checkQueue reports whether changes are being published. now is the database's time.
func checkQueue(q *client.InstallationQueue, now time.Time) Step {
	if q.Unreadable {
		return Failed.saying("the control plane cannot read the queue of changes").fix("check the database; the control plane's log has the error")
	}
	waiting := describeWaiting(q, now)
	stalled := !q.WaitingSince.IsZero() && now.Sub(q.WaitingSince) > stalledAfter
	var step Step
	switch {
	case q.Freeze.Frozen:
		step = Warning.saying("%s; %s", describeFreeze(q.Freeze, now), waiting).
			fix("cancel the changes that are no longer wanted, and resume publishing").run("gdn change list --open").run("gdn change resume")
	case q.Unfinished[waitsForOperator] > 0:
		step = Warning.saying("a recovery, repair or key rotation is unfinished; %s", waiting).
			fix("the queue continues once an operator has published; the plan shows what is missing").run("gdn plan")
	case stalled:
		step = Warning.saying("the queue is stalled; %s", waiting).
			fix("remove the cause that the oldest change gives, or end the rollout that it waits for").run("gdn change list --open")
	default:
		return OK.saying("publishing is not frozen; %s", waiting)
	}
	if q.Updates > 0 {
		step.Observed += fmt.Sprintf("; nodes do not yet serve %s", plural.Count(q.Updates, "acknowledged dynamic update"))
	}
	return step
}

func describeFreeze(f client.Freeze, now time.Time) string {
	text := fmt.Sprintf("%s froze publishing %s ago", f.By, roughly(now.Sub(f.Since)))
	if f.Reason != "" {
		text += fmt.Sprintf(" (%q)", f.Reason)
	}
	return text
}

func describeWaiting(q *client.InstallationQueue, now time.Time) string {
	var reasons []string
	total := 0
	for _, reason := range slices.Sorted(maps.Keys(q.Unfinished)) {
		total += q.Unfinished[reason]
		reasons = append(reasons, fmt.Sprintf("%s: %d", reason, q.Unfinished[reason]))
	}
	if total == 0 {
		return "no change is waiting"
	}
	text := fmt.Sprintf("%s (%s)", plural.Count(total, "unfinished change"), strings.Join(reasons, ", "))
	if !q.WaitingSince.IsZero() {
		text += ", the oldest waiting for " + roughly(now.Sub(q.WaitingSince))
	}
	return text
}

// roughly formats a duration in seconds, or in minutes if it is longer than one.
func roughly(d time.Duration) string {
	if d < time.Minute {
		return max(0, d).Truncate(time.Second).String()
	}
	return strings.TrimSuffix(d.Round(time.Minute).String(), "0s")
}

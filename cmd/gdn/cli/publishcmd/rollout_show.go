package publishcmd

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// stateWord returns the state for display, showing an unconfirmed commit as "on trial".
func stateWord(r *client.Rollout) string {
	if r.OnTrial {
		return "on trial"
	}
	return r.State
}

// tally formats the number of matching members as "N of M nodes".
func tally(r *client.Rollout, is func(client.RolloutMember) bool) string {
	n := 0
	for _, m := range r.Members {
		if is(m) {
			n++
		}
	}
	return fmt.Sprintf("%d of %s", n, cmdutil.Count(r.EpochSize, "node"))
}

func hasBuilt(m client.RolloutMember) bool { return m.Vote == "ack" && !m.Restarted }

// span formats a duration in whole seconds.
func span(d time.Duration) string {
	if d <= 0 {
		return "no time"
	}
	return max(d.Round(time.Second), time.Second).String()
}

// stateLine returns a one-line summary of a rollout's progress.
func stateLine(r *client.Rollout) string {
	decided := fmt.Sprintf("%s %s", r.State, cmdutil.Moment(r.DecidedAt))
	if len(r.Members) == 0 && r.DecidedBy == "" { // a scoped token sees neither
		if r.OnTrial {
			return "on trial"
		}
		return strings.TrimSpace(decided)
	}
	switch {
	case r.OnTrial:
		return fmt.Sprintf("on trial — converged: %s; %s left", tally(r, func(m client.RolloutMember) bool { return m.Converged }), span(r.ConfirmDeadline.Sub(r.Now)))
	case r.Open:
		line := fmt.Sprintf("%s — built: %s; %s left", r.State, tally(r, hasBuilt), span(r.Deadline.Sub(r.Now)))
		if r.State == "proposed" {
			line += "; waiting for a control plane to coordinate it"
		}
		return line
	case r.State == "committed":
		return fmt.Sprintf("%s — served by %s", decided, tally(r, func(m client.RolloutMember) bool { return m.Serves }))
	case r.State == "confirmed":
		return decided
	}
	return fmt.Sprintf("%s by %s", decided, r.DecidedBy)
}

// rolloutHead returns the summary lines shown above the node table.
func rolloutHead(r *client.Rollout) []string {
	change := fmt.Sprintf("v%d, generation %d, %s by %s", r.Version, r.Generation, r.Kind, r.ProposedBy)
	if r.Message != "" {
		change += ": " + r.Message
	}
	lines := []string{"rollout    " + r.ID, "change     " + change, "state      " + stateLine(r)}
	if r.ConfirmWindow > 0 {
		lines = append(lines, fmt.Sprintf("trial      window %s, soak %s, 5xx margin %s", r.ConfirmWindow, r.Soak, r.Margin))
	}
	if r.Stage > 0 {
		lines = append(lines, fmt.Sprintf("stage      %d of %d", r.Stage, r.StageCount))
	}
	lines = append(lines, evidenceLines(r)...)
	if r.Reason != "" {
		lines = append(lines, "reason     "+describe.RolloutReason(r))
	}
	if len(r.WaitingFor) > 0 {
		lines = append(lines, "waits for  "+strings.Join(r.WaitingFor, ", "))
	}
	for i, line := range lines {
		lines[i] = safetext.Terminal(line)
	}
	return lines
}

// rolloutTable returns the lines of the node table: a header and one row per node.
func rolloutTable(r *client.Rollout) []string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "NODE\tBUILT\tSERVES\tCONVERGED")
	shown := shownCauses{}
	for _, m := range r.Members {
		m.Reason, m.Withdrawn = shown.once(m.Name, m.Reason), shown.once(m.Name, m.Withdrawn)
		cells := []string{m.Name, builtCell(m), cmdutil.Yes(m.Serves), convergedCell(r, m)}
		for i, cell := range cells {
			if cells[i] = safetext.Terminal(cell); cell == "" {
				cells[i] = "-"
			}
		}
		fmt.Fprintln(w, strings.Join(cells, "\t"))
	}
	_ = w.Flush()
	return strings.Split(strings.TrimSuffix(b.String(), "\n"), "\n")
}

func builtCell(m client.RolloutMember) string {
	switch {
	case m.Restarted:
		return "NO: restarted since it voted"
	case m.Vote == "nack":
		return "NO: " + m.Reason
	}
	return cmdutil.Yes(m.Vote == "ack")
}

func convergedCell(r *client.Rollout, m client.RolloutMember) string {
	switch {
	case m.Withdrawn != "":
		return "NO: " + m.Withdrawn
	case r.OnTrial && m.Stage > r.Stage:
		return fmt.Sprintf("waiting for stage %d", m.Stage)
	case m.Converged && r.OnTrial:
		return fmt.Sprintf("yes, for %s: %s", span(r.Now.Sub(m.ConvergedSince)), m.Detail)
	case m.Converged:
		return "yes: " + m.Detail
	case m.Restarted && !m.ConvergedSince.IsZero():
		return "invalid: the node restarted"
	case !m.ConvergedSince.IsZero():
		return "expired: no health report since " + cmdutil.Moment(m.RenewedAt)
	}
	return ""
}

// printRollout prints a rollout's summary and node table.
func (a *Publisher) printRollout(r *client.Rollout) {
	lines := rolloutHead(r)
	if len(r.Members) > 0 {
		lines = append(append(lines, ""), rolloutTable(r)...)
	}
	fmt.Fprintln(a.Stdout, strings.Join(lines, "\n"))
	if e := r.Evidence; e != nil && e.Impact != nil && len(e.Impact.Effects) > 0 {
		fmt.Fprint(a.Stdout, a.PaintPlan(impactText(e.Impact)))
	}
}

// rolloutEvent is one step of a rollout. Its time comes from the database clock and is zero if unknown.
type rolloutEvent struct {
	at   time.Time
	text string
	// cause is set for a failure. node is empty if the whole rollout failed.
	node, cause string
}

func (e rolloutEvent) String() string {
	if e.cause == "" {
		return e.text
	}
	return e.text + ": " + e.cause
}

// rolloutChanges returns the events between two states of a rollout in chronological order. On the
// first call, before is nil.
func rolloutChanges(before, now *client.Rollout) []rolloutEvent {
	was := map[string]client.RolloutMember{}
	state, trial := "", false
	// Events without a timestamp get the time of this response. On the first response their age is
	// unknown, so they get no time.
	var seen time.Time
	if before != nil {
		state, trial, seen = before.State, before.OnTrial, now.Now
		for _, m := range before.Members {
			was[m.ID] = m
		}
	}
	var lines []rolloutEvent
	say := func(at time.Time, format string, args ...any) {
		lines = append(lines, rolloutEvent{at: at, text: safetext.Terminal(fmt.Sprintf(format, args...))})
	}
	fail := func(at time.Time, node, event, cause string) {
		lines = append(lines, rolloutEvent{at, safetext.Terminal(event), safetext.Terminal(node), safetext.Terminal(cause)})
	}
	if before == nil {
		text := fmt.Sprintf("v%d is proposed to %s, which must vote by %s",
			now.Version, cmdutil.Count(now.EpochSize, "node"), cmdutil.Moment(now.Deadline))
		if now.ConfirmWindow > 0 {
			text += fmt.Sprintf(" and then pass health checks within %s", now.ConfirmWindow)
		}
		say(now.ProposedAt, "%s", text)
		state = "proposed"
	}
	for _, m := range now.Members {
		b := was[m.ID]
		if m.Vote == "ack" && b.Vote != "ack" {
			say(m.VotedAt, "%s has built the new version", m.Name)
		}
		if m.Vote == "nack" && b.Vote != "nack" {
			fail(m.VotedAt, m.Name, m.Name+" rejected the new version", m.Reason)
		}
		if m.Restarted && !b.Restarted {
			say(seen, "%s has restarted since it voted", m.Name)
		}
	}
	if now.State != "staging" && now.CommittedAt != (time.Time{}) && (before == nil || before.CommittedAt.IsZero()) {
		if now.ConfirmWindow > 0 {
			say(now.CommittedAt, "committed on trial: the change reverts unless confirmed by %s", cmdutil.Moment(now.ConfirmDeadline))
		} else {
			say(now.CommittedAt, "committed: every node has built the new version")
		}
	}
	if now.Stage > 0 && (before == nil || before.Stage != now.Stage) {
		say(seen, "stage %d of %d has started: %s", now.Stage, now.StageCount, tally(now, func(m client.RolloutMember) bool { return m.Stage <= now.Stage }))
	}
	if heldForEvidence(now) && !heldForEvidence(before) {
		say(seen, "waiting for more evidence: %s", now.Evidence.Trial.Summary)
	}
	for _, m := range now.Members {
		b := was[m.ID]
		if m.Serves && !b.Serves {
			say(seen, "%s serves the new version", m.Name)
		}
		if m.Converged && !b.Converged {
			say(m.ConvergedSince, "%s is healthy: %s", m.Name, m.Detail)
		}
		if m.Withdrawn != "" && b.Withdrawn == "" {
			fail(m.WithdrawnAt, m.Name, m.Name+" failed the trial", m.Withdrawn)
		}
		if b.Converged && !m.Converged && m.Withdrawn == "" && !m.Restarted {
			say(seen, "%s has stopped reporting that it is healthy", m.Name)
		}
	}
	if now.State != state || now.OnTrial != trial {
		switch now.State {
		case "confirmed":
			say(now.DecidedAt, "confirmed: every node passed its own checks")
		case "aborted", "reverted":
			fail(now.DecidedAt, "", now.State+" by "+now.DecidedBy, describe.RolloutReason(now))
		}
	}
	return inOrder(lines)
}

// inOrder sorts events by time. An event without a time stays after its predecessor.
func inOrder(lines []rolloutEvent) []rolloutEvent {
	by := make([]time.Time, len(lines))
	order := make([]int, len(lines))
	var last time.Time
	for i, line := range lines {
		if !line.at.IsZero() {
			last = line.at
		}
		by[i], order[i] = last, i
	}
	slices.SortStableFunc(order, func(i, j int) int { return by[i].Compare(by[j]) })
	sorted := make([]rolloutEvent, len(lines))
	for i, from := range order {
		sorted[i] = lines[from]
	}
	return sorted
}

// lineView prints one line per event, prefixed with the seconds since the proposal if known.
type lineView struct {
	w       io.Writer
	before  *client.Rollout
	silence bool // the current outage has already been reported
	// brief omits the causes of failures, because the command prints them in its final error.
	brief bool
	shown shownCauses
}

func (v *lineView) show(now *client.Rollout) {
	v.silence = false
	if v.shown == nil {
		v.shown = shownCauses{}
	}
	for _, c := range rolloutChanges(v.before, now) {
		if v.brief {
			c.cause = ""
		} else if c.node != "" {
			c.cause = v.shown.once(c.node, c.cause)
		}
		after := ""
		if !c.at.IsZero() {
			after = fmt.Sprintf("%.1fs", c.at.Sub(now.ProposedAt).Seconds())
		}
		fmt.Fprintf(v.w, "%7s  %s\n", after, c)
	}
	v.before = now
}

func (v *lineView) lost(err error) {
	if !v.silence {
		fmt.Fprintf(v.w, "%8s %s; retrying\n", "", safetext.Terminal(err.Error()))
	}
	v.silence = true
}

func (v *lineView) end() {}

// tableView redraws the rollout in place on a terminal after each response.
type tableView struct {
	w     io.Writer
	size  func() (columns, rows int)
	drawn int // lines on the screen
	now   *client.Rollout
}

func (v *tableView) show(now *client.Rollout) {
	v.now = now
	v.draw("")
}

func (v *tableView) lost(err error) {
	v.draw("retrying   " + safetext.Terminal(err.Error()))
}

// end leaves the last frame on the screen.
func (v *tableView) end() { v.drawn = 0 }

func (v *tableView) draw(note string) {
	columns, rows := v.size()
	var head, body []string
	if v.now != nil {
		head, body = rolloutHead(v.now), rolloutTable(v.now)
	}
	if note != "" {
		head = append(head, note)
	}
	// Fit the table and the cursor line on the screen. Lines that scroll off cannot be redrawn.
	if room := max(rows-len(head)-2, 2); len(body) > room {
		body = append(body[:room-1:room-1], fmt.Sprintf("… and %d more", len(body)-room+1))
	}
	lines := append(append(head, ""), body...)
	var b strings.Builder
	if v.drawn > 0 {
		fmt.Fprintf(&b, "\x1b[%dA\r\x1b[J", v.drawn)
	}
	for _, line := range lines {
		b.WriteString(clipLine(line, columns-1) + "\n")
	}
	v.drawn = len(lines)
	_, _ = io.WriteString(v.w, b.String())
}

// clipLine cuts a line to n characters.
func clipLine(line string, n int) string {
	if n < 1 || utf8.RuneCountInString(line) <= n {
		return line
	}
	return string([]rune(line)[:n-1]) + "…"
}

// jsonView prints the rollout as one line of JSON for each change.
type jsonView struct {
	a      *Publisher
	before *client.Rollout
}

func (v *jsonView) show(now *client.Rollout) {
	if v.before == nil || len(rolloutChanges(v.before, now)) > 0 || now.State != v.before.State {
		v.a.PrintJSONLine(now)
	}
	v.before = now
}

func (v *jsonView) lost(error) {}
func (v *jsonView) end()       {}

// quietView shows nothing.
type quietView struct{}

func (quietView) show(*client.Rollout) {}
func (quietView) lost(error)           {}
func (quietView) end()                 {}

// progressView returns a view that writes progress to standard error. It is silent with --json.
func (a *Publisher) progressView() rolloutView {
	switch {
	case a.JSON:
		return quietView{}
	case a.StderrIsTerminal:
		return &tableView{w: a.Stderr, size: a.screen}
	}
	return &lineView{w: a.Stderr, brief: true}
}

// watchView returns a view that writes to standard output, for --watch.
func (a *Publisher) watchView() rolloutView {
	switch {
	case a.JSON:
		return &jsonView{a: a}
	case a.StdoutIsTerminal:
		return &tableView{w: a.Stdout, size: a.screen}
	}
	return &lineView{w: a.Stdout}
}

// screen is the terminal's size, 80 by 24 when it is not known.
func (a *Publisher) screen() (columns, rows int) {
	if a.TerminalSize != nil {
		if columns, rows = a.TerminalSize(); columns > 0 && rows > 0 {
			return columns, rows
		}
	}
	return 80, 24
}

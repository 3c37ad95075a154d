//go:build integration

package e2e_test

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/test/support/neighbours"
	"github.com/guardyn-edge/guardyn/test/support/testpg"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

var withNeighbours = flag.Bool("drills.neighbours", true, "let other people work between each mistake and its undo")

// The table marks the times that exceed these.
const (
	repairLimit = 2 * time.Second
	adviceLimit = 5 * time.Second
)

// A remedy is the command that ends the errors.
type remedy string

const (
	byUndo     remedy = "undo"
	byOperator remedy = "operator"
	byHold     remedy = "hold"
)

// printedRemedies find the command that an undo names if it cannot do the repair.
var printedRemedies = map[remedy]*regexp.Regexp{
	byOperator: regexp.MustCompile(`as an operator[a-z ]*, run: gdn (.*)\n`),
	byHold:     regexp.MustCompile(`run this on each node: gdn node hold --list, then gdn (.*)\n`),
}

// authorsChange finds the version of the author's newest change in gdn node hold --list.
var authorsChange = regexp.MustCompile(`(?m)^(v\d+) .* author@example.com `)

// An incidentFault is what else is wrong while a mistake is undone.
type incidentFault struct {
	name     string
	sample   string // the mistake that the integration suite runs, if any
	postgres bool
	prepare  func(*incident)
	// block starts a fault under which no mistake could be published. They are all published first.
	block func(*incident)
	// strike runs just before each undo. Its result may be nil.
	strike func(*incident) (repair func())
	// fallback is the remedy once plainUndos undos have worked. If it is empty, all must work.
	fallback   remedy
	plainUndos int
}

// interruptions is how often tenants may interrupt the same trial.
const interruptions = 3

var incidentFaults = []incidentFault{
	{name: "none"},
	{name: "dead node", strike: func(in *incident) func() { return in.killNodes(in.nodes[2]) }},
	{name: "most dead", sample: "blocking rule", strike: func(in *incident) func() { return in.killNodes(in.nodes[1:]...) }},
	{name: "node disk", prepare: (*incident).shrinkNodeDisk, strike: (*incident).fillNodeDisk},
	{
		name: "other trial", fallback: byOperator, plainUndos: interruptions,
		block:  func(in *incident) { in.queueBehindTrial(0) },
		strike: (*incident).awaitTrial,
	},
	{name: "freeze", sample: "wrong origin", fallback: byOperator, block: func(in *incident) { in.gdn("change", "freeze") }},
	{
		name: "1000 queued", fallback: byOperator, plainUndos: interruptions,
		block:  func(in *incident) { in.queueBehindTrial(1000) },
		strike: (*incident).awaitTrial,
	},
	{name: "restart", sample: "broken directory", strike: (*incident).crashControl},
	{name: "database full", fallback: byHold, prepare: (*incident).shrinkDatabaseDisk, strike: (*incident).fillDatabase},
	{name: "database stopped", sample: "removed site", fallback: byHold, postgres: true, strike: (*incident).stopDatabase},
}

func (in *incident) crashControl() (repair func()) {
	in.control.Kill()
	in.startControl()
	return nil
}

// queueBehindTrial starts a trial for the other tenant that outlasts the drill, and then queues n
// changes in the author's workspace.
func (in *incident) queueBehindTrial(n int) {
	const zone = "queue.example"
	in.gdn("zone", "create", zone)
	in.gdn("apply", "--zone", zone, "--wait")
	in.gdn("cluster", "set", "rollout=coordinated", "confirm_window=2h", "soak=1h")
	in.other.gdn(in.note("--publish", "--accept-disruption")...)
	in.awaitTrial()
	c := newClient(in.t, in.apiAddr, in.author.token, false)
	for i := range n {
		add := client.Operation{Op: "add", Name: fmt.Sprint("host", i), Type: "A", Contents: []string{rightAddress}}
		_, err := c.ChangeZone(in.t.Context(), zone, client.ChangeSet{Operations: []client.Operation{add}, AcceptDisruption: true})
		in.must(err)
	}
	in.t.Cleanup(func() {
		open := strings.Count(in.gdn("change", "list", "--open", "--limit", "0"), "\n") - 1
		if open != n+1 {
			in.t.Errorf("%d other changes are still open after the undos, want %d", open, n+1)
		}
	})
}

func (in *incident) awaitTrial() (repair func()) {
	c := newClient(in.t, in.apiAddr, in.token, false)
	in.await("the cohort serves a trial", func() error {
		r, err := c.Rollout(in.t.Context(), client.CurrentRollout)
		if err != nil {
			return err
		}
		lagging := slices.ContainsFunc(r.Members, func(m client.RolloutMember) bool { return !m.Converged })
		if !r.Open || lagging {
			return fmt.Errorf("the rollout is %s", r.State)
		}
		return nil
	})
	return nil
}

func TestIntegrationUndoDrills(t *testing.T) {
	t.Parallel()
	table := repairTable{cells: map[[2]string]string{}}
	for _, fault := range incidentFaults {
		planned := slices.DeleteFunc(slices.Clone(mistakes), func(m mistake) bool { return !*allDrills && m.name != fault.sample })
		if len(planned) > 0 {
			t.Run(fault.name, func(t *testing.T) { fault.drill(t, planned, &table) })
		}
	}
	if *allDrills {
		table.print()
	}
}

// drill repairs each mistake under the fault, on one fleet.
func (f incidentFault) drill(t *testing.T, planned []mistake, table *repairTable) {
	table.faults = append(table.faults, f.name)
	var postgres *testpg.Cluster
	if f.postgres {
		postgres = startPostgres(t)
	}
	in := newIncident(t, postgres, planned...)
	if f.prepare != nil {
		f.prepare(in)
	}
	publish := in.publish
	if *withNeighbours {
		var verify func()
		publish, verify = in.addNeighbours(uint64(len(f.name)))
		defer verify()
	}
	changes := make([]string, len(planned))
	if f.block != nil {
		for i, m := range planned {
			changes[i] = publish(m)
		}
		f.block(in)
	}
	for i, m := range planned {
		if f.block == nil {
			changes[i] = publish(m)
		}
		var repairFault func()
		if f.strike != nil {
			repairFault = f.strike(in)
		}
		r := in.repair(m, "undo", changes[i])
		table.cells[[2]string{m.name, f.name}] = r.String()
		t.Logf("%s: %s\n%s", m.name, r, r.command.Output)
		want := byUndo
		if i >= f.plainUndos {
			want = cmp.Or(f.fallback, byUndo)
		}
		if r.remedy != want {
			t.Errorf("%s: repaired by %s, want %s", m.name, r.remedy, want)
		}
		if repairFault != nil {
			repairFault()
		}
		if r.remedy == byHold { // the undo must now work, and end the holds
			in.author.gdn("undo", changes[i])
		} else {
			in.wantSuccess(r.command)
		}
		if f.block == nil {
			in.awaitLive()
		}
		in.awaitVisits(m, true)
	}
}

// addNeighbours returns a function that publishes a mistake and lets neighbours follow it, and one that
// checks their edits.
func (in *incident) addNeighbours(seed uint64) (publish func(mistake) string, verify func()) {
	ctx := in.t.Context()
	connect := func(token string) *client.Client { return newClient(in.t, in.apiAddr, token, false) }
	platform, err := neighbours.Join(ctx, connect(in.token), "Amthal Group", connect)
	in.must(err)
	platform.Direct = true
	platform.Node = func(ctx context.Context) (context.Context, string) { return ctx, in.nodes[0].dns }
	in.gdn("apply", "--wait")
	source := neighbours.New(seed, platform, neighbours.OtherZone)
	publish = func(m mistake) string {
		before, err := platform.Live(ctx, m.zone)
		in.must(err)
		id := in.publish(m)
		in.must(source.Follow(ctx, before))
		in.awaitLive()
		return id
	}
	return publish, func() { in.must(source.Verify(ctx)) }
}

func (in *incident) wantSuccess(command *process) {
	in.t.Helper()
	testwait.Until(in.t, "the command ends", command.Exited)
	if !command.Cmd.ProcessState.Success() {
		in.t.Fatalf("%s ended with %s", command.Name, command.Cmd.ProcessState)
	}
}

// A repairResult has times from the start of the first command.
type repairResult struct {
	command  *process // may still be waiting for a dead node
	remedy   remedy
	advised  time.Duration // until it printed another command
	repaired time.Duration // until the errors had ended on every working node
}

const (
	visitInterval = 5 * time.Millisecond
	// steadyVisits is how many visits in a row must fail before a repair, and succeed after it.
	steadyVisits = 20
)

// repair runs the author's command under traffic, and then the command that it prints, if any.
func (in *incident) repair(m mistake, args ...string) repairResult {
	nodes := in.working()
	for _, n := range nodes {
		for range steadyVisits {
			if m.visit(n, m.zone) == nil {
				in.t.Fatalf("%s: a visit to %s succeeds before the repair", m.name, n.name)
			}
		}
	}
	var visitors sync.WaitGroup
	defer visitors.Wait()
	ctx, cancel := context.WithTimeout(in.t.Context(), testwait.Timeout)
	defer cancel()
	recovered := make(chan time.Time, len(nodes))
	for _, n := range nodes {
		visitors.Go(func() { m.visitUntilRecovered(ctx, n, recovered) })
	}

	began := time.Now()
	r := repairResult{remedy: byUndo, command: startProcess(in.t, "gdn "+args[0], in.author.clientEnv(), args...)}
	for len(recovered) < len(nodes) {
		if !wait.Sleep(ctx, visitInterval) {
			in.t.Fatalf("%s: only %d of %d nodes have recovered", m.name, len(recovered), len(nodes))
		}
		if r.remedy == byUndo {
			in.followAdvice(&r, began)
		}
	}
	for range nodes {
		at := <-recovered
		r.repaired = max(r.repaired, at.Sub(began))
	}
	return r
}

// visitUntilRecovered sends the time of the first of steadyVisits successful visits in a row.
func (m mistake) visitUntilRecovered(ctx context.Context, n *edgeNode, recovered chan<- time.Time) {
	var successes []time.Time
	for wait.Sleep(ctx, visitInterval) {
		if m.visit(n, m.zone) != nil {
			successes = nil
			continue
		}
		successes = append(successes, time.Now())
		if len(successes) == steadyVisits {
			recovered <- successes[0]
			return
		}
	}
}

// followAdvice runs the command that r's command has printed, if it has printed one yet.
func (in *incident) followAdvice(r *repairResult, began time.Time) {
	exited := r.command.Exited() // read first, so that the output is then complete
	for kind, pattern := range printedRemedies {
		printed := pattern.FindStringSubmatch(r.command.Output.String())
		if printed == nil {
			continue
		}
		r.remedy, r.advised = kind, time.Since(began)
		if kind == byOperator {
			in.gdn(strings.Fields(printed[1])...)
			return
		}
		for _, n := range in.working() {
			listed := authorsChange.FindStringSubmatch(in.run(n.localEnv(), "node", "hold", "--list"))
			if listed == nil {
				in.t.Fatalf("%s does not list the mistake", n.name)
			}
			in.run(n.localEnv(), strings.Fields(strings.Replace(printed[1], "VERSION", listed[1], 1))...)
		}
		return
	}
	if exited {
		in.wantSuccess(r.command)
	}
}

func (r repairResult) String() string {
	if r.remedy == byUndo {
		return markedSeconds(r.repaired, repairLimit)
	}
	return fmt.Sprintf("%s %s %s", markedSeconds(r.advised, adviceLimit), r.remedy, markedSeconds(r.repaired-r.advised, repairLimit))
}

func markedSeconds(d, limit time.Duration) string {
	text := fmt.Sprintf("%.2f", d.Seconds())
	if d > limit {
		text += "!"
	}
	return text
}

type repairTable struct {
	faults []string
	cells  map[[2]string]string // by mistake and fault
}

func (t repairTable) print() {
	if len(t.faults) == 0 {
		return
	}
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "MISTAKE\t"+strings.ToUpper(strings.Join(t.faults, "\t")))
	for _, m := range mistakes {
		row := []string{m.name}
		for _, fault := range t.faults {
			row = append(row, cmp.Or(t.cells[[2]string{m.name, fault}], "no result"))
		}
		fmt.Fprintln(w, strings.Join(row, "\t"))
	}
	_ = w.Flush()
	fmt.Printf(`Seconds from the start of gdn undo to the end of the errors on every working node.
"A hold B", "A operator B": it printed that command after A seconds, which ended them in B more.
! marks a repair over %s, or advice over %s.
`, repairLimit, adviceLimit)
}

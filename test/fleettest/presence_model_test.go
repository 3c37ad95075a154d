package fleettest_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

var (
	absenceHistories = flag.Int("absence.histories", 2, "the number of histories in TestHistoriesOfAbsence")
	churnMembers     = flag.Int("churn.members", 4, "the size of the cohort in TestChangesSucceedDuringChurn")
	churnChanges     = flag.Int("churn.changes", 5, "the number of changes in TestChangesSucceedDuringChurn")
)

// An absenceModel takes nodes away and brings them back between and during changes. Unlike the
// control plane's model, it needs real members and a real coordinator.
type absenceModel struct {
	fleet
	dice    *rand.Rand
	away    map[*rig.Node]func() // the repair of each absent node
	changes int
	live    string // the text of the TXT record
}

func TestHistoriesOfAbsence(t *testing.T) {
	for seed := range *absenceHistories {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				m := &absenceModel{
					fleet: startSite(t, 3+seed%3), dice: rand.New(rand.NewPCG(uint64(seed), 0)), away: map[*rig.Node]func(){}, live: "1",
				}
				steps := []func(){m.harmlessChange, m.harmlessChange, m.crashingChange, m.changeWithoutQuorum}
				for _, i := range m.dice.Perm(len(steps)) {
					m.shuffle()
					steps[i]()
					m.serves(m.live, "page", m.running()...)
				}
				m.repairAll()
				m.serves(m.live, "page")
			})
		})
	}
}

func (m *absenceModel) running() []*rig.Node {
	return slices.DeleteFunc(slices.Clone(m.Nodes), func(n *rig.Node) bool { return m.away[n] != nil })
}

func (m *absenceModel) pause(most time.Duration) { elapse(time.Duration(m.dice.Int64N(int64(most)))) }

// shuffle lets nodes leave and return. Those that are away stay a minority.
func (m *absenceModel) shuffle() {
	for range 2 {
		n := m.Nodes[m.dice.IntN(len(m.Nodes))]
		if m.away[n] != nil {
			m.repair(n)
		} else {
			m.leave(n)
		}
	}
	m.pause(20 * time.Second)
}

func (m *absenceModel) leave(n *rig.Node) {
	if 2*(len(m.away)+1) >= len(m.Nodes) {
		return
	}
	absence := absences[m.dice.IntN(len(absences))]
	m.t.Logf("%s is %s", n.Name, absence.name)
	m.away[n] = absence.cause(m.fleet, n)
}

func (m *absenceModel) repair(n *rig.Node) {
	if repair := m.away[n]; repair != nil {
		m.t.Logf("%s returns", n.Name)
		repair()
		delete(m.away, n)
	}
}

func (m *absenceModel) repairAll() {
	for _, n := range m.Nodes {
		m.repair(n)
	}
}

func (m *absenceModel) send(what string) (c *client.Change, text string) {
	m.changes++
	text = fmt.Sprint("change-", m.changes)
	m.t.Logf("%s is %s", text, what)
	return m.sendMove(text), text
}

func (m *absenceModel) harmlessChange() {
	m.within(time.Minute, "the change", func() {
		c, text := m.send("harmless")
		// A node that has not served the change may leave at any time.
		m.pause(time.Second)
		running := m.running()
		if last := running[len(running)-1]; last.Status().Trial == "" {
			m.leave(last)
		}
		m.gdn(exitGood, "change", "wait", c.ID)
		m.live = text
	})
}

func (m *absenceModel) crashingChange() {
	m.send("fatal to nodes")
	var crashed []*rig.Node
	restarts := m.dice.IntN(2) == 0
	for end := time.Now().Add(15 * time.Minute); time.Now().Before(end); elapse(500 * time.Millisecond) {
		if c := m.lastChange(); c.Done() {
			break
		}
		for _, n := range m.running() {
			if n.Status().Trial == "" {
				continue
			}
			crashed = append(crashed, n)
			n.Crash()
			m.away[n] = n.Start
			if restarts {
				m.repair(n)
			}
		}
	}
	if c := m.lastChange(); c.State != client.ChangeReverted || len(crashed) != 1 {
		m.t.Fatalf("the change crashed %d nodes, and is %s: %+v", len(crashed), c.State, c.Reason)
	}
	m.repair(crashed[0])
}

func (m *absenceModel) changeWithoutQuorum() {
	m.repairAll()
	elapse(time.Second)
	for _, i := range m.dice.Perm(len(m.Nodes))[:len(m.Nodes)/2+1] {
		n := m.Nodes[i]
		n.Crash()
		m.away[n] = n.Start
	}
	m.pause(20 * time.Second)
	c, text := m.send("sent to a minority")
	elapse(45 * time.Second)
	if now := m.lastChange(); now.State != client.ChangeQueued {
		m.t.Fatalf("with a minority of the nodes, the change is %s: %+v", now.State, now.Reason)
	}
	m.repairAll()
	m.gdn(exitGood, "change", "wait", c.ID)
	m.live = text
}

// An autoscaler starts a new node every minute, and then stops the oldest, which is also the canary.
func TestChangesSucceedDuringChurn(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, *churnMembers)
		slices.SortFunc(f.Nodes, func(a, b *rig.Node) int { return strings.Compare(a.Name, b.Name) })
		due, replaced, failed := time.Now().Add(20*time.Second), 0, 0
		for i := range *churnChanges {
			f.sendMove(fmt.Sprint("change-", i))
			c := f.lastChange()
			for ; !c.Done(); c = f.lastChange() {
				elapse(time.Second)
				if time.Now().Before(due) {
					continue
				}
				f.AddNode(client.NewNode{Name: fmt.Sprintf("new-%03d", replaced), Cohort: true})
				f.Nodes[replaced].Stop()
				replaced++
				due = due.Add(time.Minute)
			}
			if c.State != client.ChangeServed || c.Method != "trial" {
				failed++
				t.Logf("change %d is %s by the method %s: %+v", i, c.State, c.Method, c.Reason)
			}
		}
		t.Logf("%d of %d changes failed while %d nodes were replaced", failed, *churnChanges, replaced)
		if failed > *churnChanges/100 || replaced == 0 {
			t.Fail()
		}
	})
}

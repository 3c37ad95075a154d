package fleettest_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/test/support/testseeds"
)

// restoreModel takes random steps. Each change adds one record, so a record that leaves a node is a
// change that was lost.
type restoreModel struct {
	*restorable
	random  *rand.Rand
	backups []string
	records []string
	joins   int
	stopped map[*rig.Node]bool
	served  map[*rig.Node][]string // at the last look
	// shown holds the records that a node served while the operator, who could see that node, chose a side.
	shown map[string]bool
}

func TestNoChangeIsLostUnreported(t *testing.T) {
	for seed := range testseeds.Count(10) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startRestorable(t)
				m := &restoreModel{
					restorable: f, random: rand.New(rand.NewPCG(uint64(seed), 0)), backups: []string{f.backup},
					stopped: map[*rig.Node]bool{}, served: map[*rig.Node][]string{}, shown: map[string]bool{},
				}
				steps := []func(){m.change, m.change, m.change, m.backUp, m.join, m.stopOrStart, m.stopOrStart, m.loseServer, m.rejoin}
				for range 20 {
					steps[m.random.IntN(len(steps))]()
					m.checkNothingVanished()
				}
				m.finish()
			})
		})
	}
}

func (m *restoreModel) running() []*rig.Node {
	return slices.DeleteFunc(slices.Clone(m.Nodes), func(n *rig.Node) bool { return m.stopped[n] })
}

func (m *restoreModel) isRegistered(n *rig.Node) bool {
	nodes, err := m.API.Nodes(m.t.Context(), client.PageOptions{})
	m.Must(nodes, err)
	return slices.ContainsFunc(nodes.Items, func(listed client.Node) bool { return listed.ID == n.ID })
}

// problems returns the messages of the status, by code.
func (m *restoreModel) problems() map[string]string {
	status, err := m.API.Config(m.t.Context())
	m.Must(status, err)
	found := map[string]string{}
	if status.NotServed != nil {
		for _, p := range status.NotServed.Problems {
			found[p.Code] += p.Message
		}
	}
	return found
}

func (m *restoreModel) checkNothingVanished() {
	for _, n := range m.running() {
		now := slices.DeleteFunc(slices.Clone(m.records), func(name string) bool { return !m.hasName(n, name) })
		for _, name := range m.served[n] {
			if !slices.Contains(now, name) && !m.shown[name] {
				m.t.Fatalf("%s has dropped %s, which no operator chose", n.Name, name)
			}
		}
		m.served[n] = now
	}
}

func (m *restoreModel) change() {
	m.chooseSide()
	name := fmt.Sprint("r", len(m.records))
	m.t.Log("publish", name)
	m.records = append(m.records, name)
	m.publishName(name)
}

// chooseSide does what the status asks for before anything can be published.
func (m *restoreModel) chooseSide() {
	problems := m.problems()
	isLost := problems["history_lost"] != ""
	if !isLost && problems["nodes_unreported"] == "" {
		return
	}
	if isLost {
		m.noteShown()
	}
	adopt := isLost && m.random.IntN(2) == 0
	m.t.Log("recover; adopt:", adopt)
	if adopt {
		plan, _ := m.gdn(exitGood, "plan", "--json")
		adopt = strings.Contains(plan, "version_lost") // otherwise both sides have the same content
	}
	if adopt {
		m.noteLive()
		m.gdn(exitGood, "recover", "--adopt", "--accept-disruption")
	} else {
		m.gdn(exitGood, "recover", "--bump-epoch")
		m.gdn(exitGood, "apply", "--direct", "--accept-disruption")
	}
	elapse(10 * time.Second)
}

// noteShown marks the records of the nodes that are listed as ahead.
func (m *restoreModel) noteShown() {
	nodes, err := m.API.Nodes(m.t.Context(), client.PageOptions{})
	m.Must(nodes, err)
	for _, listed := range nodes.Items {
		at := slices.IndexFunc(m.Nodes, func(n *rig.Node) bool { return n.ID == listed.ID })
		if listed.Ahead == nil || at < 0 {
			continue
		}
		for _, name := range m.served[m.Nodes[at]] {
			m.shown[name] = true
		}
	}
}

// noteLive marks the records of the database, which an adoption replaces with consent.
func (m *restoreModel) noteLive() {
	listed, _ := m.gdn(exitGood, "record", "list", "own.example")
	for word := range strings.FieldsSeq(listed) {
		m.shown[strings.TrimSuffix(word, ".own.example")] = true
	}
}

func (m *restoreModel) backUp() {
	m.t.Log("backup", len(m.backups))
	file := filepath.Join(m.t.TempDir(), "backup")
	m.Must(nil, store.Backup(m.t.Context(), m.cfg.DatabaseURL, file))
	m.backups = append(m.backups, file)
}

func (m *restoreModel) newNode() client.NewNode {
	m.joins++
	return client.NewNode{Name: fmt.Sprint("joined-", m.joins), Cohort: true}
}

func (m *restoreModel) join() {
	if len(m.Nodes) < 4 {
		m.t.Log("join", m.AddNode(m.newNode()).Name)
		elapse(2 * time.Second)
	}
}

// rejoin registers the running nodes that the database lacks. They keep their state.
func (m *restoreModel) rejoin() {
	for _, n := range slices.DeleteFunc(m.running(), m.isRegistered) {
		m.t.Log("rejoin", n.Name)
		created, err := m.API.CreateNode(m.t.Context(), m.newNode())
		m.Must(created, err)
		n.ID = created.Node.ID
		n.Reconfigure(func(c *edgehost.EdgeConfig) { c.Token = created.Secret })
		elapse(10 * time.Second)
	}
}

func (m *restoreModel) stopOrStart() { m.toggle(m.Nodes[m.random.IntN(len(m.Nodes))]) }

func (m *restoreModel) toggle(n *rig.Node) {
	m.stopped[n] = !m.stopped[n]
	m.t.Log(n.Name, "stopped:", m.stopped[n])
	if m.stopped[n] {
		n.Stop()
		return
	}
	n.Start()
	elapse(10 * time.Second)
}

// loseServer restores a backup. Some nodes do not reach the new server, as if it had another address.
func (m *restoreModel) loseServer() {
	for _, n := range m.running() {
		if m.random.IntN(3) > 0 {
			m.toggle(n)
		}
	}
	backup := m.random.IntN(len(m.backups))
	m.t.Log("restore", backup)
	m.replaceDatabase(m.backups[backup])
	elapse(80 * time.Second)
}

// finish checks that every difference is reported, and that following the reports ends them.
func (m *restoreModel) finish() {
	for _, n := range m.Nodes {
		if m.stopped[n] {
			m.toggle(n)
		}
	}
	elapse(70 * time.Second)
	m.checkNothingVanished()
	problems, registered := m.problems(), maps.Clone(m.served)
	for _, n := range slices.DeleteFunc(m.running(), m.isRegistered) {
		delete(registered, n)
		address, _, _ := net.SplitHostPort(n.HTTPAddr())
		if !strings.Contains(problems["node_unknown"], address) {
			m.t.Errorf("%s is not reported as unknown: %v", n.Name, problems)
		}
	}
	if !allEqual(registered) && problems["history_lost"] == "" {
		m.t.Errorf("the nodes differ, but the problems are %v", problems)
	}

	m.rejoin()
	m.change()
	elapse(70 * time.Second)
	m.checkNothingVanished()
	if !allEqual(m.served) {
		m.t.Errorf("after the recovery, the nodes serve %v", slices.Collect(maps.Values(m.served)))
	}
}

func allEqual(served map[*rig.Node][]string) bool {
	return len(slices.CompactFunc(slices.Collect(maps.Values(served)), slices.Equal)) <= 1
}

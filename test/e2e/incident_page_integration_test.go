//go:build integration

package e2e_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/test/support/testproc"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// A procedure is the blocks of commands under one heading of the incident page.
type procedure struct {
	t      *testing.T
	dir    string
	blocks []string
	unrun  map[int]bool
}

func readProcedures(t *testing.T) map[string][]string {
	page, err := os.ReadFile("../../docs/operations/incidents.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := map[string][]string{}
	fenced := regexp.MustCompile("(?s)```\\w*\n(.*?)```")
	for _, section := range regexp.MustCompile(`(?m)^#+ `).Split(string(page), -1) {
		heading, _, _ := strings.Cut(section, "\n")
		for _, block := range fenced.FindAllStringSubmatch(section, -1) {
			blocks[heading] = append(blocks[heading], block[1])
		}
	}
	return blocks
}

// try runs a block in a shell. placeholders are pairs of a word and its value.
func (p *procedure) try(block int, env []string, placeholders ...string) (string, error) {
	delete(p.unrun, block)
	script := strings.NewReplacer(placeholders...).Replace(p.blocks[block])
	cmd := testproc.Command("sh", env, "-exc", script)
	cmd.Env = append(cmd.Env, "PATH="+p.dir+":"+filepath.Dir(gdn)+":"+os.Getenv("PATH"), "HOME="+p.dir, "XDG_CONFIG_HOME=")
	cmd.Dir = p.dir
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (p *procedure) run(block int, env []string, placeholders ...string) string {
	p.t.Helper()
	out, err := p.try(block, env, placeholders...)
	if err != nil {
		p.t.Fatalf("%v\n%s", err, out)
	}
	return out
}

// find returns the first group of pattern in text.
func (p *procedure) find(pattern, text string) string {
	p.t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if match == nil {
		p.t.Fatalf("no %s in:\n%s", pattern, text)
	}
	return match[1]
}

// The procedures share a fleet, and each leaves it working for the next.
func TestIntegrationIncidentProcedures(t *testing.T) {
	t.Parallel()
	page, dir := readProcedures(t), t.TempDir()
	in := newIncident(t, nil, wrongOrigin)
	for _, step := range []struct {
		heading string
		follow  func(*incident, *procedure)
	}{
		{"A mistake is live", followLiveMistake},
		{"Hold the nodes", followHold},
		{"The signing key is lost", followLostKey},
		{"A node token has leaked", followLeakedToken},
		{"The database is damaged", followDamagedDatabase},
		{"After a restore", followRecovery},
		{"Nodes are dead", followDeadNodes},
		{"A node's disk is full", followFullNodeDisk},
		{"The database is full or stopped", followFullDatabase},
		{"On a standalone server", followDamagedStandalone},
	} {
		t.Log(step.heading)
		p := &procedure{t: t, dir: dir, blocks: page[step.heading], unrun: map[int]bool{}}
		if p.blocks == nil {
			t.Fatalf("the page has no commands under %q", step.heading)
		}
		for i := range p.blocks {
			p.unrun[i] = true
		}
		step.follow(in, p)
		in.awaitVisits(wrongOrigin, true)
		for i := range p.unrun {
			t.Errorf("this block was not run:\n%s", p.blocks[i])
		}
		delete(page, step.heading)
	}
	// TestIntegrationFirstServerIsGone runs these.
	delete(page, "The first server is gone")
	delete(page, "Without a backup")
	if len(page) > 0 {
		t.Errorf("these procedures were not run: %q", slices.Sorted(maps.Keys(page)))
	}
}

func TestIntegrationResponderFindsAcceptedHarmInPostgreSQL(t *testing.T) {
	t.Parallel()
	in := newIncident(t, startPostgres(t), wrongOrigin)
	id := in.publish(wrongOrigin)
	in.publishTXT("innocent")
	undo := "gdn undo " + id[:8]
	in.wantOutput(in.gdn("status"), "accepted or overridden")
	in.wantOutput(in.author.gdn("status"), "accepted or overridden")
	in.wantOutput(in.gdn("history"), "innocent")
	in.gdn("undo", id)
	in.awaitVisits(wrongOrigin, true)
	if status := in.gdn("status"); strings.Contains(status, undo) {
		t.Errorf("the status still offers the undo:\n%s", status)
	}
}

func (in *incident) servedVersion() string {
	version, err := in.nodes[0].version()
	in.must(err)
	return fmt.Sprint(version)
}

// The next publish checks each repair, because it starts with successful visits.
func followLiveMistake(in *incident, p *procedure) {
	id := in.publish(wrongOrigin)
	in.publishTXT("innocent")
	in.wantOutput(p.run(0, in.clientEnv()), id[:8])
	p.run(1, in.clientEnv(), "ID", id)
	in.wantTXT("innocent", true)

	// The table's commands.
	good := in.servedVersion()
	in.publish(wrongOrigin)
	in.gdn("rollback", good, "--zone", wrongOrigin.zone, "--emergency")
	in.gdn("discard", wrongOrigin.zone)
}

func followHold(in *incident, p *procedure) {
	onEachNode := func(block int, version string) {
		for _, n := range in.nodes {
			p.run(block, n.localEnv(), "VERSION", version)
		}
	}
	id := in.publish(wrongOrigin)
	in.publishTXT("later")
	in.control.Kill()
	in.wantOutput(in.refused("undo", id), strings.TrimSpace(p.blocks[0]))
	for _, n := range in.nodes { // the newest change is the wrong one to take back
		in.wantOutput(in.run(n.localEnv(), "node", "hold"), "use --undo VERSION")
	}
	in.wantTXT("later", false)
	onEachNode(2, "")
	in.wantTXT("later", true)

	listed := p.run(0, in.nodes[0].localEnv())
	p.t.Log(listed)
	onEachNode(1, p.find(authorsChange.String(), listed))
	in.awaitVisits(wrongOrigin, true)
	in.wantTXT("later", true)

	in.startControl()
	in.awaitOutput("on_hold", "node", "list")
	in.gdn("undo", id)
	in.awaitLive()
}

func followLostKey(in *incident, p *procedure) {
	in.control.Kill()
	p.run(0, in.clientEnv())
	file, err := os.ReadFile(filepath.Join(p.dir, "next.env"))
	in.must(err)
	old := in.publicKeys()
	in.key, err = seal.ParseSigningKey(p.find(`SIGNING_KEY=(\w+)`, string(file)))
	in.must(err)
	in.trusted = old + "," + p.find(`PUBLIC_KEYS=(\S+)`, string(file))
	in.restartNodes()
	in.awaitVisits(wrongOrigin, true)
	in.startControl()
	testwait.Until(p.t, "the nodes report the new key", func() bool {
		_, err := p.try(1, in.clientEnv())
		return err == nil
	})
	p.run(2, in.clientEnv())
	in.trusted = ""
	in.restartNodes()
}

func followLeakedToken(in *incident, p *procedure) {
	n := in.nodes[2]
	n.token = p.find(`GUARDYN_NODE_TOKEN=(\S+)`, p.run(0, in.clientEnv()))
	testwait.Until(p.t, "the old token is refused", func() bool { return httpOK("http://"+n.admin+"/readyz") != nil })
	n.Kill()
	n.start()
	in.publishTXT("token")
}

// loseChange publishes a record after a backup, and then starts on the database that restore fills.
func (in *incident) loseChange(record, backup string, restore func(env []string)) {
	in.run(in.controlEnv(), "backup", backup)
	in.publishTXT(record)
	in.control.Kill()
	in.database = "sqlite:" + filepath.Join(in.t.TempDir(), "guardyn.db")
	restore(in.controlEnv())
	in.startControl()
	in.awaitOutput("AHEAD", "node", "list")
}

func followDamagedDatabase(in *incident, p *procedure) {
	in.loseChange("adopted", filepath.Join(p.dir, "monday.backup"), func(env []string) { p.run(0, env) })
}

// adopt repeats a block until a node has sent back the lost version, as the page says.
func (p *procedure) adopt(block int, env []string) {
	testwait.Eventually(p.t, "adoption", func() error {
		if out, err := p.try(block, env); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
}

func followRecovery(in *incident, p *procedure) {
	in.wantOutput(p.run(0, in.clientEnv()), "AHEAD")
	p.adopt(1, in.clientEnv())
	backup := filepath.Join(p.dir, "tuesday.backup")
	in.loseChange("dropped", backup, func(env []string) { in.run(env, "restore", backup) })
	p.run(2, in.clientEnv())
	in.wantTXT("dropped", false)
	in.wantTXT("adopted", true)
}

func followDeadNodes(in *incident, p *procedure) {
	all := in.nodes
	revive := in.killNodes(all[2])
	p.run(0, in.clientEnv())
	in.nodes = all[:2]
	in.publishTXT("drained", "--coordinated")
	revive()
	p.run(1, in.clientEnv())
	in.nodes = all
	in.wantTXT("drained", true)
	all[2].Kill()
	p.run(2, in.clientEnv())
	in.nodes = all[:2]
	in.publishTXT("removed", "--coordinated")
}

func followFullNodeDisk(in *incident, p *procedure) {
	in.shrinkNodeDisk()
	id := in.publish(wrongOrigin)
	repair := in.fillNodeDisk()
	in.wantOutput(p.run(0, in.clientEnv()), "disk_failed")
	in.gdn("undo", id)
	in.awaitVisits(wrongOrigin, true)
	repair()
	in.nodes[0].Kill() // gdn node hold cannot see the small disk
	in.nodes[0].start()
}

func followFullDatabase(in *incident, p *procedure) {
	in.shrinkDatabaseDisk()
	in.publishTXT("moved")
	id := in.publish(wrongOrigin)
	repair := in.fillDatabase()
	diagnosis, _ := p.try(0, in.clientEnv())
	in.wantOutput(diagnosis, "disk is full")
	if r := in.repair(wrongOrigin, "undo", id); r.remedy != byHold {
		p.t.Errorf("repaired by %s, want %s", r.remedy, byHold)
	}
	repair()
	p.run(1, in.clientEnv(), "ID", id)
	in.awaitLive()
}

func followDamagedStandalone(in *incident, p *procedure) {
	m := newMachine(p.t, gdn)
	m.data, p.dir = filepath.Join(m.home, "guardyn"), m.home
	m.standalone(nil, "--allow-origins", "127.0.0.1")
	m.gdn("backup", "monday.tar.gz")
	m.publish(in.origin)
	m.stop()
	m.must(os.Truncate(filepath.Join(m.data, "guardyn.db"), 8192))
	m.server = startProcess(p.t, "standalone", []string{"HOME=" + m.home, "XDG_CONFIG_HOME="}, m.standaloneArgs()...)
	m.awaitLog("sites are being served")
	p.run(0, nil)
	m.awaitLog("control plane is up")
	p.adopt(1, nil)
	in.wantOutput(m.gdn("site", "list"), siteHost)
	m.must(postPage(m.client(false, false), "https"))
}

//go:build integration

package e2e_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/support/fleetsample"
	"github.com/guardyn-edge/guardyn/test/support/testbuild"
	"github.com/guardyn-edge/guardyn/zone"
)

// neverServed checks that no node ever served the generation.
func (c *cohortFleet) neverServed(generation uint64) func([]fleetsample.Sample) {
	return func(samples []fleetsample.Sample) {
		if got := fleetsample.Served(samples)[generation]; got != nil {
			c.t.Errorf("generation %d was served by %v", generation, got)
		}
	}
}

// stop suspends the node, so that a vote is missing until it goes on or dies.
func (n *cohortNode) stop(c *cohortFleet) {
	c.t.Helper()
	n.down()
	c.signal(n.process, syscall.SIGSTOP)
}

func (c *cohortFleet) signal(p *process, s syscall.Signal) {
	c.t.Helper()
	if err := p.Cmd.Process.Signal(s); err != nil {
		c.t.Fatalf("%s: %v", p.Name, err)
	}
}

// voted waits until so many nodes have acknowledged.
func (c *cohortFleet) voted(r *client.Rollout, want int) {
	c.t.Helper()
	c.f.await(fmt.Sprintf("%d votes", want), func() error {
		var votes int
		err := c.db.QueryRow(c.t.Context(), `SELECT count(*) FROM barrier.ballot WHERE generation = $1 AND vote = 'ack'`, r.Generation).Scan(&votes)
		if err == nil && votes != want {
			err = fmt.Errorf("%d have voted", votes)
		}
		return err
	})
}

// diesBeforeItsVote: with one vote missing for good nothing is decided but the end, at the deadline.
func (c *cohortFleet) diesBeforeItsVote() func([]fleetsample.Sample) {
	c.next()
	n := c.members[3]
	n.stop(c)
	r := c.propose("--deadline", "10s", "--confirm-window", "20s", "--soak", "4s")
	c.voted(r, 4)
	n.Kill()
	ended := c.ends(r.ID, exitAborted)
	if !strings.Contains(ended.Reason, n.name) && !strings.Contains(ended.Reason, n.id) || !ended.DecidedAt.After(ended.Deadline) {
		c.t.Errorf("aborted at %s, deadline %s: %s", ended.DecidedAt, ended.Deadline, ended.Reason)
	}
	n.start(c)
	n.up()
	c.settled()
	c.f.answers(strconv.Itoa(c.live))
	return c.neverServed(r.Generation)
}

// older is gdn as it would have been before expressions had the function glob, built once.
var older = sync.OnceValues(func() (string, error) {
	const source = "../../internal/syntax/expr/env.go"
	now, err := os.ReadFile(source)
	if err != nil {
		return "", err
	}
	// Rename the function. Removing it would change the package's export data, and so recompile
	// every indirect importer.
	before := bytes.Replace(now, []byte(`cel.Function("glob"`), []byte(`cel.Function("blob"`), 1)
	if bytes.Equal(before, now) {
		return "", errors.New("the function glob is not where it was in " + source)
	}
	dir := filepath.Dir(gdn)
	replaced, overlay, binary := filepath.Join(dir, "env.go"), filepath.Join(dir, "overlay.json"), filepath.Join(dir, "gdn-older")
	path, err := filepath.Abs(source)
	if err != nil {
		return "", err
	}
	text, err := json.Marshal(map[string]map[string]string{"Replace": {path: replaced}})
	if err != nil {
		return "", err
	}
	if err := errors.Join(os.WriteFile(replaced, before, 0o600), os.WriteFile(overlay, text, 0o600)); err != nil {
		return "", err
	}
	return binary, testbuild.Gdn(binary, "-overlay", overlay)
})

// olderBuild: a change needs what the build of one node does not know. Nobody takes it over until that node is upgraded.
func (c *cohortFleet) olderBuild() func([]fleetsample.Sample) {
	binary, err := older()
	if err != nil {
		c.t.Fatal(err)
	}
	n := c.members[4]
	n.binary = binary
	n.restart(c)
	c.settled()
	c.next()
	rules := client.Ruleset{Rules: []zone.Rule{{
		Expression: `glob(http.host, "*.one.test")`, Action: zone.ActionSetHeader,
		Parameters: zone.Parameters{Name: "x-mark", Value: strconv.Itoa(c.mark)},
	}}}
	if _, _, err := c.c.PutRuleset(c.t.Context(), "one.test", "transform_response", rules, client.WriteOptions{}); err != nil {
		c.t.Fatal(err)
	}
	r := c.propose("--deadline", "40s")
	c.refusedBy(n, r, "glob")
	n.binary = gdn
	n.restart(c)
	c.settled()
	again := c.propose()
	c.ends(again.ID, exitGood)
	c.settled()
	c.live = c.mark
	c.f.answers(strconv.Itoa(c.live))
	return c.neverServed(r.Generation)
}

// refusedBy checks that the rollout is aborted at once since one node refuses it.
func (c *cohortFleet) refusedBy(n *cohortNode, r *client.Rollout, why string) {
	c.t.Helper()
	ended := c.ends(r.ID, exitAborted)
	if !strings.Contains(ended.Reason, why) || ended.DecidedAt.After(ended.Deadline) {
		c.t.Errorf("aborted at %s, deadline %s: %s", ended.DecidedAt, ended.Deadline, ended.Reason)
	}
	for _, m := range ended.Members {
		if (m.Name == n.name) != (m.Vote == "nack") {
			c.t.Errorf("%s voted %q: %s", m.Name, m.Vote, m.Reason)
		}
	}
	c.f.answers(strconv.Itoa(c.live))
}

// newKey: the control planes sign with a new key that the last node was not told of. It refuses what it cannot verify, so nobody takes it
// over; once it trusts the key the same change goes through.
func (c *cohortFleet) newKey() func([]fleetsample.Sample) {
	old, key := c.planes[0].key, c.spare
	c.spare = old
	n := c.members[4]
	n.restart(c, "GUARDYN_CONFIG_PUBLIC_KEYS="+old.Public().String())
	for _, p := range c.planes {
		c.signal(p.control, syscall.SIGTERM)
		<-p.control.Ended
		p.key = key
		p.startControl()
	}
	c.settled()
	c.next()
	r := c.propose("--deadline", "40s")
	c.refusedBy(n, r, string(key.ID()))
	n.restart(c)
	c.settled()
	again := c.propose()
	c.ends(again.ID, exitGood)
	c.settled()
	c.live = c.mark
	c.f.answers(strconv.Itoa(c.live))
	return c.neverServed(r.Generation)
}

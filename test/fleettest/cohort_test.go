package fleettest_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/barrier/sqlstore"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/test/support/marks"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
	"github.com/guardyn-edge/guardyn/zone"
)

// cohort is a fleet of five nodes that an operator drives from the command line. It serves the
// configuration of package marks, and an observer checks it throughout the test.
type cohort struct {
	fleet
	*observer
	store  *sqlstore.Store
	mark   int         // in the draft
	breaks atomic.Bool // the origin fails requests with mark 1, except for the front page
}

const brokenPage = "the origin rejects this change"

// startCohort publishes mark 0.
func startCohort(t *testing.T, options ...rig.Option) *cohort {
	t.Helper()
	var database string
	options = append(options, rig.WithControl(func(c *controlhost.ControlConfig) { database = c.DatabaseURL }))
	c := &cohort{fleet: startFleet(t, 5, options...)}
	var err error
	c.store, err = sqlstore.Open(t.Context(), database, "nodes")
	c.Must(nil, err)
	t.Cleanup(func() { _ = c.store.Close() })
	origin := c.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
		if c.breaks.Load() && r.Header.Get("x-mark") == "1" && r.URL.Path != "/" {
			http.Error(w, brokenPage, http.StatusInternalServerError)
			return
		}
		marks.Origin(w, r)
	})
	c.gdn(exitGood, "zone", "create", "one.test")
	c.gdn(exitGood, "zone", "create", "two.test")
	c.gdn(exitGood, "settings", "set", "one.test", "version_header=true")
	c.putPool("one.test", "default", zone.Pool{Origins: []zone.Origin{{Name: "demo", Address: origin}}})
	c.Must(nil, marks.Write(t.Context(), c.API, c.mark))
	c.Publish()
	c.settled()
	c.observer = observe(c)
	return c
}

// next writes the next mark to the draft.
func (c *cohort) next() {
	c.t.Helper()
	c.mark++
	c.Must(nil, marks.Write(c.t.Context(), c.API, c.mark))
}

// propose starts a rollout of the draft.
func (c *cohort) propose(flags ...string) *client.Rollout {
	c.t.Helper()
	out, _ := c.gdn(exitGood, append([]string{"apply", "--coordinated", "--accept-disruption", "--json"}, flags...)...)
	var res client.ApplyResult
	if err := json.Unmarshal([]byte(out), &res); err != nil || res.Rollout == nil || res.Applied || res.Reason != "rollout" {
		c.t.Fatalf("apply --coordinated printed %s: %v", out, err)
	}
	return res.Rollout
}

// ends runs gdn rollout wait, whose exit code must be exit, and returns the finished rollout.
func (c *cohort) ends(r *client.Rollout, exit int) (ended client.Rollout) {
	c.t.Helper()
	out, _ := c.gdn(exit, "rollout", "wait", r.ID, "--json", "--timeout", "90s")
	c.Must(nil, json.Unmarshal([]byte(out), &ended))
	return ended
}

// awaitMembers waits until exactly want members of a rollout match.
func (c *cohort) awaitMembers(r *client.Rollout, want int, what string, match func(client.RolloutMember) bool) {
	c.t.Helper()
	testwait.Eventually(c.t, fmt.Sprintf("%d members that have %s", want, what), func() error {
		members := c.Rollout(r.ID).Members
		if got := slices.DeleteFunc(slices.Clone(members), func(m client.RolloutMember) bool { return !match(m) }); len(got) != want {
			return fmt.Errorf("the members are %+v", members)
		}
		return nil
	})
}

func (c *cohort) awaitVotes(r *client.Rollout, want int) {
	c.t.Helper()
	c.awaitMembers(r, want, "voted", func(m client.RolloutMember) bool { return m.Vote == "ack" })
}

// settled waits until no rollout is open, and every node serves the live version and has joined the
// cohort if it belongs to it.
func (c *cohort) settled() {
	c.t.Helper()
	testwait.Eventually(c.t, "the fleet to settle", func() error {
		row, err := c.store.Current(c.t.Context())
		c.Must(row, err)
		if row.Rollout != nil && row.Rollout.Open() {
			return fmt.Errorf("%+v is open", row.Rollout)
		}
		config, err := c.API.Config(c.t.Context())
		c.Must(config, err)
		listed, err := c.API.Nodes(c.t.Context(), client.PageOptions{})
		c.Must(listed, err)
		for _, n := range c.Nodes {
			s := n.Status()
			member := slices.ContainsFunc(listed.Items, func(l client.Node) bool { return l.ID == n.ID && l.Cohort })
			r := s.Rollout
			if s.Generation != config.Live.Generation || s.Version != config.Live.Version || s.Cohort != member ||
				member && (r.Observed == 0 || r.Stale || !r.Applied || r.ConfirmPending || r.TakenBack != "") {
				return fmt.Errorf("%s (member: %t) is at %+v, but %+v is live", n.Name, member, s, config.Live)
			}
		}
		return nil
	})
}

// settlesOn checks that the fleet settles, and that every node then responds with a mark.
func (c *cohort) settlesOn(mark int) {
	c.t.Helper()
	c.settled()
	for _, n := range c.Nodes {
		c.wantMark(n, mark)
	}
}

func (c *cohort) wantMark(n *rig.Node, want int) {
	c.t.Helper()
	for _, query := range markQueries {
		if got, err := query(n); err != nil || got != strconv.Itoa(want) {
			c.t.Errorf("%s serves mark %q, %v; want %d", n.Name, got, err, want)
		}
	}
}

func (c *cohort) wantReason(r client.Rollout, text string) {
	c.t.Helper()
	if !strings.Contains(r.Reason, text) {
		c.t.Errorf("the rollout is %s because of %q, want %q", r.State, r.Reason, text)
	}
}

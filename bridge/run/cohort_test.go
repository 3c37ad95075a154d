package run_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/barrier/memory"
	"github.com/guardyn-edge/guardyn/barrier/slotfile"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/host"
	"github.com/guardyn-edge/guardyn/bridge/run"
	"github.com/guardyn-edge/guardyn/bridge/source"
	"github.com/guardyn-edge/guardyn/bridge/source/filesource"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// cohort is three members, each with its own configuration file.
type cohort struct {
	t     *testing.T
	text  string
	store *memory.Store
	hosts []*host.Host
	// skipped is how far the members' wall clocks have jumped ahead.
	skipped atomic.Int64
}

func cohortDocument(from, to string) string {
	return fmt.Sprintf(`bridge:
  deployment_mode: clustered
  cluster: {rollout: coordinated, members: [m0, m1, m2], confirm_window: 90s, soak: 10s}
sessions:
  - {id: a, kind: mqtt, url: %q, client_id: in, clean_start: false, session_expiry: 1h, exclusive: true}
  - {id: b, kind: mqtt, url: %q}
routes:
  - {id: r, from: {session: a, topic: in/+}, filter: "payload.n >= 0.0", to: {session: b, topic: "out/{1}"}}
`, from, to)
}

// startCohort waits until all members are healthy. If n is nil, they use real connections.
func startCohort(t *testing.T, text string, n *network) *cohort {
	c := runCohort(t, text, n)
	c.await("healthy members", func() bool {
		return !slices.ContainsFunc(c.hosts, func(h *host.Host) bool { return len(h.Status().Degraded) > 0 })
	})
	return c
}

func runCohort(t *testing.T, text string, n *network) *cohort {
	c := &cohort{t: t, text: text, store: memory.New(memory.Options{})}
	sessionLeases := &leases{store: memory.New(memory.Options{})}
	for _, id := range []string{"m0", "m1", "m2"} {
		slots, err := slotfile.Open(t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		runner := run.New(run.Options{Member: id, Leases: sessionLeases})
		if n != nil {
			runner.SetSessions(n.session)
			runner.SetProbes(n.probe, n.listen)
		}
		h, err := host.New(host.Config{
			Source: filesource.New(filepath.Join(t.TempDir(), "bridge.yaml"), time.Millisecond), Initial: []byte(text), Runner: runner, Checker: runner,
			Process: document.Process{MemberID: id, LeaseStore: true}, Logger: slog.New(slog.DiscardHandler),
			Now:      func() time.Time { return time.Now().Add(time.Duration(c.skipped.Load())) },
			Rollouts: &host.Rollouts{Store: c.store, Leases: c.store, Artefacts: c.store, Slots: slots, Lease: time.Second},
		})
		if err != nil {
			t.Fatal(err)
		}
		ended := make(chan error)
		go func() { ended <- h.Run(t.Context()) }()
		t.Cleanup(func() {
			if err := errors.Join(<-ended, slots.Close()); err != nil {
				t.Error(err)
			}
		})
		c.hosts = append(c.hosts, h)
	}
	return c
}

func (c *cohort) await(what string, done func() bool) {
	c.t.Helper()
	testwait.Eventually(c.t, what, func() (err error) {
		if done() {
			return nil
		}
		err = errors.New("the condition is still false")
		for _, h := range c.hosts {
			err = fmt.Errorf("%w\n%+v", err, h.Status())
		}
		return err
	})
}

// put saves the first document, with the given replacements, through one member.
func (c *cohort) put(member int, version uint64, edits ...string) (host.Outcome, error) {
	text := strings.NewReplacer(edits...).Replace(c.text)
	return c.hosts[member].Put(c.t.Context(), []byte(text), host.PutOptions{IfVersion: &version})
}

func (c *cohort) rollout() *barrier.Rollout {
	row, err := c.store.Current(context.Background())
	if err != nil {
		c.t.Fatal(err)
	}
	return row.Rollout
}

// decided waits for the end of the latest rollout and checks its outcome.
func (c *cohort) decided(want barrier.State, reason string) {
	c.t.Helper()
	c.await("a decision", func() bool { return !c.rollout().Open() })
	if ro := c.rollout(); ro.State != want || !strings.Contains(ro.Reason, reason) {
		c.t.Fatalf("the rollout is %s (%s), want %s (%s)", ro.State, ro.Reason, want, reason)
	}
}

func TestAnyMemberAcceptsTheNextChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCohort(t, cohortDocument("mqtt://source", "mqtt://target"), newNetwork())
		for member := range c.hosts {
			version := uint64(member + 1)
			if _, err := c.put(member, version-1, "out/", "stale/"); !errors.Is(err, source.ErrVersion) {
				t.Fatalf("a change based on an old version: %v", err)
			}
			current, err := c.hosts[member].Current(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if d := parse(t, string(current.Body)); d.Version != version || !document.Same(d, c.hosts[0].Running()) {
				t.Fatalf("member %d returned %s", member, current.Body)
			}
			if out, err := c.put(member, current.Version, "out/", fmt.Sprint(member, "/")); err != nil || out.Version != version+1 || out.Refused() {
				t.Fatalf("member %d: %+v, %v", member, out, err)
			}
			c.decided(barrier.Confirmed, "")
		}
	})
}

func TestUndoWithAFileOnEachMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCohort(t, cohortDocument("mqtt://source", "mqtt://target"), newNetwork())
		must := func(_ host.Outcome, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		settlesOn := func(topic string) {
			t.Helper()
			<-time.After(time.Minute)
			for _, h := range c.hosts {
				if got, s := h.Running().Routes[0].To.Topic.String(), h.Status(); got != topic || len(s.Degraded) > 0 {
					t.Fatalf("%s publishes to %s, want %s; its problems are %q", s.Member, got, topic, s.Degraded)
				}
			}
		}
		must(c.put(0, 1, "out/", "second/"))
		settlesOn("second/{1}")
		must(c.put(0, 2, "target", "wrong"))
		c.decided(barrier.Reverted, "session b")
		if _, err := c.hosts[1].UndoWith(t.Context(), host.UndoOptions{}); err == nil || !strings.Contains(err.Error(), "on member m0") {
			t.Fatalf("a member without the reverted document gives %v", err)
		}
		must(c.hosts[0].UndoWith(t.Context(), host.UndoOptions{}))
		settlesOn("second/{1}")
		must(c.put(1, 2, "out/", "third/")) // the restored file must not compete with it
		settlesOn("third/{1}")
		must(c.hosts[2].UndoWith(t.Context(), host.UndoOptions{}))
		settlesOn("second/{1}")
	})
}

func TestUndoOfALoosenedFilter(t *testing.T) {
	for age, want := range map[time.Duration]barrier.State{time.Minute: barrier.Committed, 25 * time.Hour: barrier.Aborted} {
		synctest.Test(t, func(t *testing.T) {
			n := newNetwork()
			c := startCohort(t, strings.Replace(cohortDocument("mqtt://source", "mqtt://target"), ">= 0.0", "> 1000.0", 1), n)
			if _, err := c.put(0, 1, "> 1000.0", "> 10.0"); err != nil {
				t.Fatal(err)
			}
			c.decided(barrier.Confirmed, "")
			<-time.After(time.Minute)
			n.send(100)
			c.skipped.Store(int64(age))
			for _, responder := range c.hosts[1:] {
				if _, err := responder.UndoWith(t.Context(), host.UndoOptions{}); err != nil {
					t.Fatal(err)
				}
				c.decided(want, "")
				<-time.After(time.Minute)
				if got := responder.Running().Routes[0].Filter.String(); strings.Contains(got, "1000") != (want == barrier.Committed) {
					t.Errorf("after the undo of a change that is %s old, the filter is %s", age, got)
				}
			}
		})
	}
}

func TestUndoToARevokedPasswordNeedsConsent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		c := startCohort(t, strings.Replace(cohortDocument("mqtt://source", "mqtt://target"), "id: b", "id: b, credentials: file:first", 1), n)
		if _, err := c.put(0, 1, "first", "second"); err != nil {
			t.Fatal(err)
		}
		c.decided(barrier.Confirmed, "")
		n.revoked.Store("first")
		undo := func(member int, o host.UndoOptions) {
			<-time.After(3 * time.Second)
			if _, err := c.hosts[member].UndoWith(t.Context(), o); err != nil {
				t.Fatal(err)
			}
		}
		for _, member := range []int{0, 0, 1} {
			undo(member, host.UndoOptions{})
			c.decided(barrier.Aborted, "--accept-disruption")
		}
		undo(0, host.UndoOptions{AcceptDisruption: true})
		c.decided(barrier.Committed, "")
		undo(2, host.UndoOptions{Again: true})
		c.decided(barrier.Confirmed, "")
	})
}

package run_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/barrier/memory"
	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/lease"
	"github.com/guardyn-edge/guardyn/bridge/run"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
)

// leaseStore has one lease for each session.
type leaseStore struct{ all sync.Map }

func (s *leaseStore) of(id string) *memory.Store {
	store, _ := s.all.LoadOrStore(id, memory.New(memory.Options{}))
	return store.(*memory.Store)
}

// storeLink is one member's connection to a leaseStore, with a random latency.
type storeLink struct {
	store *leaseStore
	cut   atomic.Bool
}

func (l *storeLink) Session(id string) (barrier.Leases, error) {
	return slowLeases{l.store.of(id), l}, nil
}

type slowLeases struct {
	barrier.Leases
	link *storeLink
}

func (l slowLeases) after(ctx context.Context, call func() error) error {
	select {
	case <-time.After(rand.N(20 * time.Millisecond)):
	case <-ctx.Done():
		return ctx.Err()
	}
	if l.link.cut.Load() {
		return context.DeadlineExceeded
	}
	return call()
}

func (l slowLeases) Acquire(ctx context.Context, holder string, ttl time.Duration) (x barrier.Lease, err error) {
	err = l.after(ctx, func() error {
		x, err = l.Leases.Acquire(ctx, holder, ttl)
		return err
	})
	return x, err
}

func (l slowLeases) Renew(ctx context.Context, x barrier.Lease) error {
	return l.after(ctx, func() error { return l.Leases.Renew(ctx, x) })
}

// Release has no latency, because virtual time stands still while a swap holds its mutex.
func (l slowLeases) Release(ctx context.Context, x barrier.Lease) error {
	if l.link.cut.Load() {
		return context.DeadlineExceeded
	}
	return l.Leases.Release(ctx, x)
}

const exclusiveDocument = `bridge: {deployment_mode: clustered}
sessions:
  - {id: a, kind: mqtt, url: "mqtt://source", clean_start: false, session_expiry: 1h, exclusive: true}
  - {id: b, kind: mqtt, url: "mqtt://target", exclusive: true}
  - {id: c, kind: mqtt, url: "mqtt://dead-target", exclusive: true}
routes:
  - {id: r, from: {session: a, topic: in}, to: {session: b, topic: out}, dead_letter: {session: c, topic: dead}}
`

// exclusiveCohort runs members in virtual time.
type exclusiveCohort struct {
	t       *testing.T
	n       *network
	store   leaseStore
	members [3]*member
	links   [3]*storeLink
	sent    int
}

func startExclusive(t *testing.T, text string, before func(*leaseStore)) *exclusiveCohort {
	c := &exclusiveCohort{t: t, n: newNetwork()}
	before(&c.store)
	for i := range c.members {
		c.start(i, text)
	}
	return c
}

func (c *exclusiveCohort) start(i int, text string) {
	c.links[i] = &storeLink{store: &c.store}
	c.members[i] = &member{run.New(run.Options{Member: fmt.Sprint("m", i), Leases: c.links[i]}), c.t}
	c.members[i].SetSessions(c.n.session)
	c.t.Cleanup(c.members[i].stop)
	c.members[i].swap(text)
}

// holder returns the member that runs a session, or -1.
func (c *exclusiveCohort) holder(id string) int {
	return slices.IndexFunc(c.members[:], func(m *member) bool { return m.session(id).State != bridge.Standby })
}

// forwards checks that after d a new message is forwarded and every member is healthy.
func (c *exclusiveCohort) forwards(d time.Duration) {
	c.t.Helper()
	<-time.After(d)
	c.sent++
	c.n.publish("in", numbered(c.sent))
	c.n.flush()
	if !slices.Contains(c.n.delivered(), numbered(c.sent)) {
		c.t.Fatalf("message %d is not forwarded; the holders are %d, %d and %d", c.sent, c.holder("a"), c.holder("b"), c.holder("c"))
	}
	for _, m := range c.members {
		if r := m.route("r"); !r.Converged {
			c.t.Fatalf("after message %d: %s", c.sent, r.Detail)
		}
	}
}

func TestStartsAndHandOversAllForward(t *testing.T) {
	runs := 200
	if testing.Short() {
		runs = 40
	}
	for range runs {
		synctest.Test(t, func(t *testing.T) {
			c := startExclusive(t, exclusiveDocument, func(*leaseStore) {})
			c.forwards(10 * time.Second)

			stopped := c.holder("a")
			c.members[stopped].stop()
			c.start(stopped, exclusiveDocument)
			c.forwards(15 * time.Second)

			cut := c.links[c.holder("a")]
			cut.cut.Store(true)
			<-time.After(lease.DefaultTTL)
			cut.cut.Store(false)
			c.forwards(15 * time.Second)
		})
	}
}

func TestChangeKeepsLeasesTogether(t *testing.T) {
	for range 20 {
		synctest.Test(t, func(t *testing.T) {
			unconnected, _, _ := strings.Cut(exclusiveDocument, "routes:")
			c := startExclusive(t, unconnected, func(*leaseStore) {})
			<-time.After(5 * time.Second)
			change := func(text string) {
				for _, i := range rand.Perm(len(c.members)) {
					c.members[i].swap(text)
					<-time.After(rand.N(time.Second))
				}
				c.forwards(30 * time.Second)
			}
			change(exclusiveDocument)
			change(strings.Replace(exclusiveDocument, "//target", "//other", 1))
			change(strings.Replace(exclusiveDocument, `//source"`, `//source", keep_alive: 9s`, 1))
		})
	}
}

// Members of the previous release compete for each lease separately, and never give one up.
func TestCohortWithIndependentMembers(t *testing.T) {
	independent := func(ctx context.Context, t *testing.T, s *leaseStore, name, id string) *lease.Keeper {
		k := &lease.Keeper{Open: func() (barrier.Leases, error) { return s.of(id), nil }, Member: name, Log: slog.New(slog.DiscardHandler)}
		ctx, cancel := context.WithCancel(ctx)
		var running sync.WaitGroup
		running.Go(func() { k.Run(ctx, func(context.Context) {}) })
		t.Cleanup(func() { cancel(); running.Wait() })
		synctest.Wait()
		return k
	}
	for _, first := range []string{"a", "b", "c"} {
		synctest.Test(t, func(t *testing.T) {
			old, stop := context.WithCancel(t.Context())
			defer stop()
			c := startExclusive(t, exclusiveDocument, func(s *leaseStore) { independent(old, t, s, "old", first) })
			<-time.After(time.Second)
			var rest []*lease.Keeper
			for _, id := range slices.DeleteFunc([]string{"a", "b", "c"}, func(id string) bool { return id == first }) {
				rest = append(rest, independent(old, t, &c.store, "old", id))
			}
			if <-time.After(time.Minute); !rest[0].Standing().Held || !rest[1].Standing().Held {
				t.Fatalf("the holder of %s did not get the other leases", first)
			}
			stop()
			c.forwards(15 * time.Second)
		})
	}
	synctest.Test(t, func(t *testing.T) {
		c := startExclusive(t, exclusiveDocument, func(s *leaseStore) {
			for id, name := range map[string]string{"a": "old1", "b": "old2", "c": "old2"} {
				independent(t.Context(), t, s, name, id)
			}
		})
		<-time.After(10 * time.Second)
		if r := c.members[0].route("r"); r.Converged || !strings.Contains(r.Detail, "old2") {
			t.Errorf("with divided leases, the route's status is %+v", r)
		}
	})
}

// storedDocument has a combination that is no longer accepted as a change.
func storedDocument(t *testing.T, from, to string) *document.Document {
	text := fmt.Appendf(nil, `bridge: {deployment_mode: clustered}
sessions:
  - {id: a, kind: mqtt, url: %q, clean_start: false, session_expiry: 1h}
  - {id: b, kind: mqtt, url: %q, exclusive: true}
routes:
  - {id: r, from: {session: a, topic: in, share: g}, to: {session: b, topic: out}}
`, from, to)
	if _, err := document.Parse(text); err == nil || !strings.Contains(err.Error(), "exclusive: true") {
		t.Errorf("as a new document: %v", err)
	}
	d, _, err := document.ParseStored(text, document.Process{MemberID: "m", LeaseStore: true})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func (m *member) run(d *document.Document) {
	p, err := m.Prepare(m.t.Context(), d)
	if err == nil {
		err = p.Swap(m.t.Context())
	}
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(m.stop)
}

func testStandbyLeavesDurableGroup(t *testing.T, broker startBroker) {
	a, b := broker(t), broker(t)
	d, store := storedDocument(t, a.URL(), b.URL()), new(leaseStore)
	join := func(id string, leases bridge.Leases) *member {
		m := &member{run.New(run.Options{Member: id, Leases: leases, Backoff: quick}), t}
		m.run(d)
		return m.converge()
	}
	join("m2", nil).stop() // leaves its subscription at the broker
	join("m1", &storeLink{store: store})
	a.Await(t, 0, "SUBACK", "gdn-a-m1")
	join("m2", &storeLink{store: store})
	a.Await(t, 0, "UNSUBACK", "gdn-a-m2")
	in, out := testmosquitto.Dial(t, a.Addr), testmosquitto.Dial(t, b.Addr, "#")
	for i := range 30 {
		in.Publish("in", fmt.Sprint(i))
	}
	out.AwaitCount(30)
}

// newStandby returns a member whose exclusive session b is held by another member.
func newStandby(t *testing.T) (*member, *network) {
	t.Helper()
	n, store := newNetwork(), new(leaseStore)
	if _, err := store.of("b").Acquire(t.Context(), "other.x", time.Minute); err != nil {
		t.Fatal(err)
	}
	m := &member{run.New(run.Options{Member: "m", Leases: &storeLink{store: store}}), t}
	m.SetSessions(n.session)
	return m, n
}

func TestMessagesWaitingOnStandbyDegradeTheRoute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, n := newStandby(t)
		m.run(storedDocument(t, "mqtt://source", "mqtt://target"))
		<-time.After(time.Second)
		n.publish("in", "queued for this member")
		n.flush()
		if r := m.route("r"); r.Converged || !strings.Contains(r.Detail, "1 message") {
			t.Errorf("status is %+v", r)
		}
	})
}

func TestStandbyLeavesSubscriptionThatAnyOfItsRoutesCannotServe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, n := newStandby(t)
		m.run(parse(t, `bridge: {deployment_mode: clustered}
sessions:
  - {id: a, kind: mqtt, url: "mqtt://source", clean_start: true}
  - {id: b, kind: mqtt, url: "mqtt://target", exclusive: true}
  - {id: c, kind: mqtt, url: "mqtt://other"}
routes:
  - {id: r, from: {session: a, topic: in, share: g}, to: {session: b, topic: out}}
  - {id: s, from: {session: a, topic: in, share: g}, to: {session: c, topic: out}}
`))
		<-time.After(time.Second)
		n.publish("in", "for both routes")
		if n.flush(); len(n.delivered()) > 0 {
			t.Error("the member took a message that only one of its routes could forward")
		}
	})
}

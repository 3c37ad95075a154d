package controlplane_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

var queueRuns = flag.Int("queue.runs", 3, "the number of fault schedules in TestQueueSimulation")

// Pipelines change the first three zones, in which a person keeps saving drafts. An operator
// publishes and rolls back the fourth. Nobody touches example.com.
var simZones = []string{"a.example", "b.example", "c.example", "undone.example"}

// queueSim runs two control planes whose writes to the queue fail. It replaces those that crash.
type queueSim struct {
	*fleet
	dice   *dice
	calm   atomic.Bool
	planes [2]atomic.Pointer[simPlane]

	mu       sync.Mutex
	accepted map[string]string // change ID by the value that it writes
	final    map[string]change.State
}

type simPlane struct {
	*publish.Services
	queue *faultyQueue
	stop  func()
}

func TestQueueSimulation(t *testing.T) {
	for run := range *queueRuns {
		t.Run(fmt.Sprint(run), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := &queueSim{
					fleet: newFleet(t, newWorld(t), 1), dice: &dice{rand: rand.New(rand.NewPCG(uint64(run), 0))},
					accepted: map[string]string{}, final: map[string]change.State{},
				}
				s.run()
				s.check()
			})
		})
	}
}

func (s *queueSim) start(i int) {
	p := &simPlane{queue: &faultyQueue{dice: s.dice, calm: &s.calm}}
	svc, _, _ := s.process(s.t, func(c *controlplane.Config) {
		p.queue.QueueStore = c.Tables.Queue
		c.Tables.Queue, c.Now, c.Refresh = p.queue, time.Now, time.Second
	})
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = svc.Run(ctx) })
	s.t.Cleanup(running.Wait)
	p.Services, p.stop = svc.Publish(), cancel
	s.planes[i].Store(p)
}

func (s *queueSim) plane() *simPlane { return s.planes[s.dice.roll(len(s.planes))].Load() }

func (s *queueSim) run() {
	for _, name := range simZones {
		s.zone(s.t, s.editor, name)
	}
	s.apply(s.t, publish.ApplyRequest{})
	for i := range s.planes {
		s.start(i)
	}
	var clients sync.WaitGroup
	var sending atomic.Int64
	for client := range 5 {
		sending.Add(1)
		clients.Go(func() {
			defer sending.Add(-1)
			for n := range 8 {
				s.dice.pause(4 * time.Second)
				s.send(simZones[client%3], fmt.Sprintf("v%d-%d", client, n))
			}
		})
	}
	clients.Go(func() {
		for n := 0; sending.Load() > 0; n++ {
			s.dice.pause(6 * time.Second)
			s.interfere(n)
		}
	})
	clients.Go(func() {
		for sending.Load() > 0 {
			s.dice.pause(8 * time.Second)
			if changes := s.changes(); len(changes) > 0 {
				_, _ = s.plane().Changes.Cancel(s.t.Context(), s.operator, changes[s.dice.roll(min(len(changes), 4))].ID) // it may be too late
			}
		}
	})
	s.drain(func() bool { return sending.Load() > 0 })
	clients.Wait()
	stalledUntil := time.Now().Add(15 * time.Second)
	s.drain(func() bool { return time.Now().Before(stalledUntil) })
}

// drain acts as the supervisor of the processes, the coordinator and the node, until nobody is busy
// and no change is open. The faults end with the first busy period.
func (s *queueSim) drain(busy func() bool) {
	for began := time.Now(); s.observe() > 0 || busy(); s.dice.pause(time.Second) {
		if !busy() {
			s.calm.Store(true)
		}
		if time.Since(began) > 20*time.Minute {
			s.t.Error("the queue has not drained after 20 minutes")
			return
		}
		for i := range s.planes {
			if p := s.planes[i].Load(); p.queue.dead.Load() {
				p.stop()
				s.start(i)
			}
		}
		s.coordinate()
	}
	s.calm.Store(true)
}

// send makes one change, and repeats the request until a response arrives.
func (s *queueSim) send(name, value string) {
	set := publish.ChangeSet{ChangeOptions: publish.ChangeOptions{Message: value, IdempotencyKey: value}, Ops: []change.OpText{
		{Action: change.Add, Name: "all", Type: "TXT", Contents: []string{value}},
		{Action: change.Set, Name: "last", Type: "TXT", Contents: []string{value}},
	}}
	for range 100 {
		res, err := s.plane().Changes.Submit(s.t.Context(), s.operator, name, set)
		if _, ended := errors.AsType[*change.Reason](err); ended {
			res.Change = &publish.ChangeView{Change: got(s.store.Tables().Queue.ByKey(s.t.Context(), s.operator.UserID, value, time.Unix(0, 0)))(s.t)}
		} else if err != nil {
			s.dice.pause(time.Second)
			continue
		}
		s.mu.Lock()
		if earlier := s.accepted[value]; earlier != "" && earlier != res.Change.ID {
			s.t.Errorf("a retry of %s made a second change", value)
		}
		s.accepted[value] = res.Change.ID
		s.mu.Unlock()
		if s.dice.roll(8) > 0 { // otherwise the response is lost
			return
		}
	}
	s.t.Errorf("change %s was never accepted", value)
}

// interfere does what the other users do. Their requests may fail.
func (s *queueSim) interfere(n int) {
	ctx, p := s.t.Context(), s.plane()
	input := edit.RecordInput{Name: "draft", Type: "TXT", Content: fmt.Sprint(n)}
	switch s.dice.roll(4) {
	case 0:
		_, _ = s.svc.Edit().Records.AddRecord(ctx, s.editor, simZones[s.dice.roll(3)], input)
	case 1:
		input.Name = "edit"
		_, _ = s.svc.Edit().Records.AddRecord(ctx, s.editor, simZones[3], input)
		_, _, _ = p.Applier.Submit(ctx, s.operator, publish.ApplyRequest{
			Queue: n%2 == 0, Scope: only(simZones[3]), AcceptDisruption: true,
		})
	case 2:
		_, _ = resultOf(p.Rollbacks.Submit(ctx, s.operator, publish.RollbackRequest{Emergency: true, Scope: only(simZones[3]), Version: 2}))
	case 3:
		settings, _ := s.svc.Rollout().Settings.ClusterSettings(ctx, s.operator)
		edit := rollout.ClusterSettingsEdit{Revision: settings.Revision}
		if settings.Rollout == rollout.RolloutDirect {
			edit.Rollout, edit.ConfirmWindow, edit.Soak = new(rollout.RolloutCoordinated), new(time.Hour), new(time.Millisecond)
		}
		_, _ = s.svc.Rollout().Settings.PutClusterSettings(ctx, s.operator, edit)
	}
}

// coordinate takes the open rollout one step towards a random outcome. A rollback may end it first.
func (s *queueSim) coordinate() {
	ctx, ro, node := s.t.Context(), s.row().Rollout, s.members[0].NodeID
	if ro == nil || !ro.Open() {
		return
	}
	member, boot, by := barrier.MemberID(node), s.boots[node], barrier.ByClaim(s.token)
	s.ok(s.cohort.Claim(ctx, s.token))
	switch outcome := s.dice.roll(10); {
	case ro.Voting() && outcome < 2:
		_ = s.cohort.Nack(ctx, ro.Ref, member, boot, []string{"compile: zone a.example: refused", "out of memory"}[outcome])
		_ = s.cohort.Abort(ctx, ro.Ref, by, "refused")
	case ro.Voting():
		_ = s.cohort.Ack(ctx, ro.Ref, member, boot, "")
		_ = s.cohort.Commit(ctx, ro.Ref, s.token)
	case outcome < 2:
		_ = s.cohort.Revert(ctx, ro.Ref, []barrier.Authority{by, barrier.ByOperator("you@example.com")}[outcome], "failed")
	default:
		_ = s.cohort.Converge(ctx, ro.Ref, member, boot, "works")
		wait.Sleep(ctx, 2*time.Millisecond)
		_ = s.cohort.Confirm(ctx, ro.Ref, s.token)
	}
}

func (s *queueSim) changes() []*change.Change {
	return got(s.store.Tables().Queue.List(s.t.Context(), change.Filter{}, model.Page{Limit: model.MaxPage}))(s.t)
}

// observe checks that no change has left a final state, and returns the number of unfinished ones.
func (s *queueSim) observe() (open int) {
	for _, c := range s.changes() {
		if was, ended := s.final[c.ID]; ended && was != c.State {
			s.t.Errorf("change %s was %s and is now %s", c.Message, was, c.State)
		}
		if c.State.Final() {
			s.final[c.ID] = c.State
		} else {
			open++
		}
	}
	return open
}

func texts(snap *snapshot.Snapshot, name string) (values []string) {
	for z := range snap.Zones() {
		for _, r := range z.Records {
			if r.Type == zone.TypeTXT && strings.HasPrefix(r.Name.String(), name+".") {
				values = append(values, r.Content)
			}
		}
	}
	return values
}

// check compares the changes with every version that was stored.
func (s *queueSim) check() {
	t, changes := s.t, s.changes()
	history := got(s.svc.History().History.List(t.Context(), s.operator, model.Page{Limit: model.MaxPage}))(t).Items
	firstIn := map[string]uint64{}
	replaced := map[string]bool{}
	var live *snapshot.Snapshot
	for _, row := range slices.Backward(history) {
		snap := got(seal.ReadUnverified(got(s.store.Sealed(t.Context(), row.Version))(t), nil))(t)
		if len(texts(snap, "draft")) > 0 {
			t.Errorf("version %d contains a draft", row.Version)
		}
		if row.Version > 2 && len(row.Generations) > 0 {
			for _, z := range model.ChangedZones(live, snap) {
				if !slices.ContainsFunc(changes, func(c *change.Change) bool {
					return c.State == change.Published && c.Version == row.Version && c.Touches(z.Zone)
				}) {
					t.Errorf("version %d alters zone %s without a change of it", row.Version, z.Zone)
				}
			}
			for _, v := range texts(snap, "all") {
				if firstIn[v] == 0 {
					firstIn[v] = row.Version
				}
			}
			for _, v := range texts(live, "last") {
				replaced[v] = !slices.Contains(texts(snap, "last"), v)
			}
			if i := slices.IndexFunc(texts(snap, "last"), func(v string) bool { return replaced[v] }); i >= 0 {
				t.Errorf("version %d publishes %s again", row.Version, texts(snap, "last")[i])
			}
		}
		if len(row.Generations) > 0 {
			live = snap
		}
	}
	saves, counts := map[string]int{}, map[change.State]int{}
	for _, a := range s.audited(t, "zone.change") {
		_, id, _ := strings.Cut(a.Detail, `"change":"`)
		saves[id[:36]]++
	}
	for _, c := range changes {
		if c.Kind != change.KindOps {
			continue
		}
		counts[c.State]++
		name, published := c.Zones[0].Name.String(), c.State == change.Published
		saved := got(s.svc.Edit().Records.ListRecords(t.Context(), s.editor, name, edit.RecordQuery{Name: "all", Search: c.Message}, model.Page{}))(t).Items
		switch {
		case s.accepted[c.Message] != c.ID:
			t.Errorf("%s has a second change", c.Message)
		case published != slices.Contains(texts(live, "all"), c.Message), published != (len(saved) == 1), published != (saves[c.ID] == 1):
			t.Errorf("%s is %s, but first live in version %d and saved %d times", c.Message, c.State, firstIn[c.Message], saves[c.ID])
		case published && firstIn[c.Message] != c.Version, !published && firstIn[c.Message] != 0:
			t.Errorf("%s is %s in version %d, but was first live in version %d", c.Message, c.State, c.Version, firstIn[c.Message])
		}
	}
	if t.Logf("%d versions; %v", len(history), counts); counts[change.Published] == 0 || len(s.accepted) != 40 {
		t.Errorf("%d changes were accepted, with the outcomes %v", len(s.accepted), counts)
	}
}

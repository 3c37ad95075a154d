package controlplane_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// hookedQueue calls hook before it reads the content of a batch, while the turn is held.
type hookedQueue struct {
	controlplane.QueueStore
	hook func(context.Context, []*change.Change) error
}

func (q hookedQueue) LoadContent(ctx context.Context, batch []*change.Change) error {
	if err := q.hook(ctx, batch); err != nil {
		return err
	}
	return q.QueueStore.LoadContent(ctx, batch)
}

// hooked starts a control plane in virtual time, with a hook in its queue.
func (w *world) hooked(t *testing.T, hook func(context.Context, []*change.Change) error) *publish.Services {
	svc := w.service(t, w.open(t), func(c *controlplane.Config) {
		c.Tables.Queue, c.Now, c.Refresh = hookedQueue{c.Tables.Queue, hook}, time.Now, time.Second
	})
	run(t, svc)
	return svc.Publish()
}

func (w *world) addText(t *testing.T, s *publish.Services, zone, text string) *publish.ChangeView {
	res, err := s.Changes.Submit(t.Context(), w.operator, zone, publish.ChangeSet{
		ChangeOptions: publish.ChangeOptions{Message: text},
		Ops:           []change.OpText{{Action: change.Add, Name: "k", Type: "TXT", Contents: []string{text}}},
	})
	if err != nil {
		t.Error(err)
	}
	return res.Change
}

func (w *world) awaitChange(t *testing.T, id string, want change.State) {
	t.Helper()
	testwait.Until(t, "the change is "+string(want), func() bool { return got(w.store.Tables().Queue.Get(t.Context(), id))(t).State == want })
}

func TestUnpublishableChangeDoesNotBlockTheQueue(t *testing.T) {
	simulated(t, func(t *testing.T, w *world) {
		w.zone(t, w.editor, "a.example")
		w.published(t)
		s := w.hooked(t, func(_ context.Context, batch []*change.Change) error {
			if slices.ContainsFunc(batch, func(c *change.Change) bool { return c.Message == "poison" }) {
				return errInjected
			}
			return nil
		})
		got(s.Changes.SetFreeze(t.Context(), w.operator, true, ""))(t)
		poison, sound := w.addText(t, s, "a.example", "poison"), w.addText(t, s, "example.com", "sound")
		got(s.Changes.SetFreeze(t.Context(), w.operator, false, ""))(t)
		w.awaitChange(t, sound.ID, change.Published)
		w.awaitChange(t, poison.ID, change.Queued)

		wait.Sleep(t.Context(), time.Minute)
		w.record(t, w.editor, "example.com", "other", "TXT", "text")
		_, err := resultOf(s.Applier.Submit(t.Context(), w.operator, publish.ApplyRequest{Message: "poison", Scope: only("example.com")}))
		wantError(t, "an apply that cannot be published", err, errInjected)
		w.wantState(t, w.viewer, "example.com", model.ZonePending)
	})
}

func TestEmergencyTakesTheTurnFromASlowPublisher(t *testing.T) {
	simulated(t, func(t *testing.T, w *world) {
		w.zone(t, w.editor, "a.example")
		w.published(t)
		w.record(t, w.editor, "example.com", "bad", "TXT", "text")
		w.apply(t, publish.ApplyRequest{})
		// The rollback is slow too, and the other control plane must let it finish.
		slow := func(ctx context.Context, batch []*change.Change) error {
			wait.Sleep(ctx, map[bool]time.Duration{true: time.Second, false: 8 * time.Second}[batch[0].Urgent])
			return nil
		}
		one, two := w.hooked(t, slow), w.hooked(t, slow)
		w.hooked(t, slow)
		var wg sync.WaitGroup
		var interrupted *publish.ChangeView
		wg.Go(func() { interrupted = w.addText(t, one, "a.example", "text") })
		wait.Sleep(t.Context(), 100*time.Millisecond)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		res := got(resultOf(two.Rollbacks.Submit(ctx, w.operator, publish.RollbackRequest{Emergency: true, Scope: only("example.com")})))(t)
		wg.Wait()
		w.awaitChange(t, interrupted.ID, change.Published)
		if live := w.liveRow(t).Version; res.Version != 3 || live != 4 {
			t.Errorf("the rollback is version %d, and the other change %d", res.Version, live)
		}
	})
}

func TestAutoPublishSkipsAnEditDiscardedInTheQueue(t *testing.T) {
	simulated(t, func(t *testing.T, w *world) {
		w.published(t)
		w.enableAutoPublish(t, rollout.ClusterSettingsEdit{})
		changes, auto := w.svc.Publish().Changes, w.svc.NewAutoPublisher()
		got(changes.SetFreeze(t.Context(), w.operator, true, ""))(t)
		w.record(t, w.editor, "example.com", "oops", "TXT", "text")
		w.settle(t, auto)
		got(w.svc.History().ZoneHistory.Load(t.Context(), w.editor, "example.com", history.LoadRequest{}))(t)
		got(changes.SetFreeze(t.Context(), w.operator, false, ""))(t)
		w.settle(t, auto)
		if list := got(changes.List(t.Context(), w.viewer, publish.ChangeQuery{}, model.Page{}))(t).Items; len(list) != 1 || list[0].State != change.Failed {
			t.Errorf("changes: %+v", list)
		}
	})
}

func TestChangeExpires(t *testing.T) {
	simulated(t, func(t *testing.T, w *world) {
		w.published(t)
		s := w.svc.Publish()
		got(s.Changes.SetFreeze(t.Context(), w.operator, true, ""))(t)
		old := w.addText(t, s, "example.com", "old")
		w.clock.advance(change.MaxWait + time.Second)
		got(s.Changes.SetFreeze(t.Context(), w.operator, false, ""))(t)
		w.awaitChange(t, w.addText(t, s, "example.com", "new").ID, change.Published)
		w.awaitChange(t, old.ID, change.Failed)
	})
}

// slowBacklog returns each backlog some time after it has read it.
type slowBacklog struct {
	controlplane.QueueStore
	delay time.Duration
}

func (q slowBacklog) Backlog(ctx context.Context) (*change.Backlog, error) {
	b, err := q.QueueStore.Backlog(ctx)
	wait.Sleep(ctx, q.delay)
	return b, err
}

func TestInterruptionAfterAnotherControlPlaneHasReadTheBacklog(t *testing.T) {
	undoTest(t, func(u undoing) {
		const delay = 10 * time.Second
		u.trials = true
		u.configure()
		c := u.put(u.a.pipeline, www, "good")
		u.awaitChange(u.t, c.ID, change.OnTrial)
		open := u.openRollout()
		u.commit(open.Ref)
		u.stop()
		other, _, _ := u.process(u.t, func(c *controlplane.Config) {
			c.Tables.Queue, c.Now, c.Refresh = slowBacklog{c.Tables.Queue, delay}, time.Now, time.Second
		})
		stop := run(u.t, other)
		wait.Sleep(u.t.Context(), delay/2)

		// These are the steps of an emergency rollback of another zone.
		queue := u.store.Tables().Queue
		u.ok(queue.Interrupt(u.t.Context(), []*change.Change{c.Change}))
		got(u.plane.Rollout().Rollouts.Supersede(u.t.Context(), u.operator, open, "emergency"))(u.t)
		wait.Sleep(u.t.Context(), 3*delay)
		stop()
		if after := got(queue.Get(u.t.Context(), c.ID))(u.t); after.State.Final() {
			u.t.Errorf("the change is %s: %v", after.State, after.Reason)
		}
	})
}

package host_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge/host"
)

// undoes undoes a change through m, and checks what the source then holds and the running members run.
func (w *world) undoes(m *member, want string, running ...*member) {
	w.t.Helper()
	out, err := m.host.UndoWith(w.t.Context(), host.UndoOptions{})
	if err != nil {
		w.t.Fatal(err)
	}
	w.rest(time.Minute)
	if stored, _ := w.home.Read(w.t.Context()); string(stored.Body) != want {
		w.t.Fatalf("the source holds %s, want %s", stored.Body, want)
	}
	for _, m := range running {
		if s := m.host.Status(); s.Digest != out.Digest || len(s.Degraded) > 0 {
			w.t.Fatalf("%s runs %s, want %s; its problems are %q", m.id, s.Digest, out.Digest, s.Degraded)
		}
	}
}

func TestStatusNamesTheMemberThatAVoteWaitsFor(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		w.home.write(text(1, coordinated, "s"))
		w.start()
		w.run(1, time.Minute, w.members...)
		if _, err := w.members[0].host.Abort(w.t.Context(), ""); !errors.Is(err, host.ErrNoRollout) {
			t.Errorf("without a rollout, Abort gives %v", err)
		}
		if err := w.members[2].end(); err != nil {
			t.Fatal(err)
		}
		living := w.members[:2]
		w.home.write(text(2, coordinated, "s", "x"))
		w.rest(15 * time.Second)
		for _, m := range living {
			if s := m.host.Status(); fmt.Sprint(s.WaitingFor) != "[node-c]" || !strings.Contains(fmt.Sprint(s.Degraded), "waits for node-c") {
				t.Errorf("%s waits for %v; its problems are %q", m.id, s.WaitingFor, s.Degraded)
			}
		}
		if ended, err := living[1].host.Abort(w.t.Context(), "c is dead"); err != nil || ended.State != barrier.Aborted {
			t.Fatal(ended, err)
		}
		w.rest(3 * time.Second)
		if r := living[0].host.Status(); r.Rollout.Reason != "c is dead" || len(r.WaitingFor) > 0 {
			t.Errorf("after the abort, the status is %+v", r)
		}
		w.undoes(living[0], text(3, coordinated, "s"), living...)
	})
}

func TestUndoInACohort(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		a := w.members[0]
		w.home.write(text(1, windowed, "s"))
		w.start()
		w.run(1, time.Minute, w.members...)
		if _, err := a.host.UndoWith(w.t.Context(), host.UndoOptions{}); err == nil || !strings.Contains(err.Error(), "earlier document") {
			t.Errorf("without a change, Undo gives %v", err)
		}
		w.home.write(text(2, windowed, "s", "x"))
		w.rest(time.Minute)
		w.home.write(text(3, windowed, "s", "y"))
		w.run(3, time.Minute, w.members...)
		w.undoes(a, text(4, windowed, "s", "x"), w.members...) // during the trial
		if got := w.ended(); got != "reverted: undone by an operator" {
			t.Errorf("the trial was %s", got)
		}
		if err := a.end(); err != nil {
			t.Fatal(err)
		}
		a.start()
		w.rest(2 * time.Minute)
		w.undoes(a, text(5, windowed, "s"), w.members...)
		w.undoes(w.members[1], text(5, windowed, "s"), w.members...) // a second responder
		w.rest(time.Minute)
		w.undoes(w.members[1], text(6, windowed, "s", "x"), w.members...)
	})
}

func TestUndoOfAStandaloneBridge(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		m := w.members[0]
		m.cfg.Rollouts = nil
		w.home.write("# first\n" + text(1, "", "s"))
		m.start()
		w.run(1, time.Minute, m)
		w.home.write(text(2, "", "s", "x"))
		w.run(2, time.Minute, m)
		w.home.write("version: 3\nsessions: invalid\n")
		w.undoes(m, text(4, "", "s", "x"), m)
		w.rest(2 * time.Minute)
		w.undoes(m, "# first\n"+text(5, "", "s"), m)
		w.undoes(m, "# first\n"+text(5, "", "s"), m) // a second responder
		w.rest(time.Minute)
		w.undoes(m, text(6, "", "s", "x"), m)
	})
}

// withMistake starts a cohort, and confirms a version 2 that adds the session x.
func (w *world) withMistake() {
	w.home.write(text(1, windowed, "s"))
	w.start()
	w.run(1, time.Minute, w.members...)
	w.home.write(text(2, windowed, "s", "x"))
	w.rest(time.Minute)
}

func TestRespondersUndoOnlyOneChange(t *testing.T) {
	for _, onTrial := range []bool{false, true} {
		inWorld(t, 3, func(w *world) {
			w.withMistake()
			want := text(3, windowed, "s")
			if onTrial {
				w.home.write(text(3, windowed, "s", "y"))
				w.run(3, time.Minute, w.members...)
				want = text(4, windowed, "s", "x")
			}
			var responders sync.WaitGroup
			for _, m := range slices.Repeat(w.members, 2) {
				responders.Go(func() {
					if _, err := m.host.UndoWith(w.t.Context(), host.UndoOptions{}); err != nil {
						w.t.Error(err)
					}
				})
			}
			responders.Wait()
			w.undoes(w.members[2], want, w.members...)
		})
	}
}

func TestUndoBesideADeadMember(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		w.withMistake()
		a, dead := w.members[0], w.members[2]
		if err := dead.end(); err != nil {
			w.t.Fatal(err)
		}
		if _, err := a.host.UndoWith(w.t.Context(), host.UndoOptions{}); err != nil {
			w.t.Fatal(err)
		}
		w.rest(15 * time.Second)
		if got := fmt.Sprint(a.host.Status().Degraded); !strings.Contains(got, "on any machine") || strings.Contains(got, "abort") {
			w.t.Errorf("the advice is %s", got)
		}
		dead.dir = w.t.TempDir()
		dead.start() // this aborts the vote
		w.rest(10 * time.Second)
		w.undoes(a, text(4, windowed, "s"), w.members...)
	})
}

// A member can confirm a change before its next poll of a shared source shows the text.
func TestUndoThroughAnotherMemberKeepsTheText(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		a, b := w.members[0], w.members[1]
		b.cfg.Poll = 7 * poll
		w.home.write(text(1, coordinated, "s"))
		w.start()
		w.run(1, time.Minute, w.members...)
		for _, next := range []string{text(2, coordinated, "s", "right") + "# why\n", text(3, coordinated, "s", "wrong")} {
			w.rest(time.Minute)
			stored, _ := w.home.Read(w.t.Context())
			if _, err := a.host.Put(w.t.Context(), []byte(next), host.PutOptions{IfVersion: &stored.Version}); err != nil {
				w.t.Fatal(err)
			}
		}
		w.rest(time.Minute)

		w.undoes(b, text(4, coordinated, "s", "right")+"# why\n", w.members...)
	})
}

package host_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/host"
)

// cleanByDefault spells out the default of release 0.9.0, so that these tests can run as it did.
const cleanByDefault = ", clean_start: true"

// mqttText is a cohort's document as that release understood it. The source is shared or exclusive.
func mqttText(version int, broker string, shared bool) string {
	session, from := "exclusive: true", ""
	if shared {
		session, from = `client_id: "in-{member}"`, ", share: g"
	}
	return fmt.Sprintf(`version: %d
bridge: {deployment_mode: clustered, cluster: {%s}}
sessions: # a comment
  - {id: in, kind: mqtt, url: "mqtt://%s", %s%s}
  - {id: out, kind: nats, url: "nats://out"}
routes: [{id: r, from: {session: in, topic: t%s}, to: {session: out, topic: t}}]
`, version, coordinated, broker, session, cleanByDefault, from)
}

// upgrade stops the members, and removes cleanByDefault from the texts that they and their sources hold.
func (w *world) upgrade() {
	w.t.Helper()
	for _, m := range w.members {
		if err := m.end(); err != nil {
			w.t.Fatal(err)
		}
	}
	for _, m := range w.members {
		stored, _ := m.home.Read(w.t.Context())
		m.home.write(strings.ReplaceAll(string(stored.Body), cleanByDefault, ""))

		paths, _ := filepath.Glob(filepath.Join(m.dir, "documents+*.json"))
		revisions, err := os.ReadFile(paths[0])
		if err != nil {
			w.t.Fatal(err)
		}
		if err := os.WriteFile(paths[0], []byte(strings.ReplaceAll(string(revisions), cleanByDefault, "")), 0o600); err != nil {
			w.t.Fatal(err)
		}
	}
}

// startUpgradedAfterAMove commits a change from one broker to another, and upgrades the cohort. It
// returns the digest from before that change.
func (w *world) startUpgradedAfterAMove(from, to string) string {
	w.t.Helper()
	return w.startUpgradedAfter(mqttText(1, from, false), mqttText(2, to, false))
}

// startUpgradedAfter commits versions 1 and 2, and upgrades the cohort. It returns the first digest.
func (w *world) startUpgradedAfter(first, second string) string {
	w.t.Helper()
	w.home.write(first)
	w.start()
	w.run(1, time.Minute, w.members...)
	w.rest(time.Minute)
	before := w.members[0].host.Status().Digest

	w.home.write(second)
	w.run(2, time.Minute, w.members...)
	w.rest(time.Minute)
	w.upgrade()
	w.start()
	w.run(2, time.Minute, w.members...)
	return string(before)
}

// A durable source cannot change its broker, and a member of 0.9.0 refuses to make a session durable.
func TestUndoAfterAnUpgradeKeepsTheCleanSessions(t *testing.T) {
	for _, failsFirst := range []bool{false, true} {
		inWorld(t, 3, func(w *world) {
			before := w.startUpgradedAfterAMove("right", "wrong")
			a, c := w.members[0], w.members[2]
			if failsFirst { // an undo needs every vote
				_ = c.end()
				if _, err := a.host.UndoWith(w.t.Context(), host.UndoOptions{}); err != nil {
					w.t.Fatal(err)
				}
				w.rest(time.Minute)
				c.start()
				w.rest(time.Minute)
			}

			out, err := a.host.UndoWith(w.t.Context(), host.UndoOptions{})
			if err != nil || out.Refused() || string(out.Digest) != before {
				w.t.Fatalf("the undo gives %+v, %v; want digest %s", out, err, before)
			}
			w.rest(5 * time.Minute)
			for _, m := range w.members {
				if s := m.host.Status(); string(s.Digest) != before || !strings.Contains(fmt.Sprint(s.Degraded), "omits clean_start") {
					w.t.Errorf("%s runs %s, want %s; its problems are %q", m.id, s.Digest, before, s.Degraded)
				}
			}
			stored, _ := w.home.Read(w.t.Context())
			want := strings.ReplaceAll(mqttText(int(stored.Version), "right", false), cleanByDefault, "")
			if string(stored.Body) != want {
				w.t.Fatalf("the source holds %s, want %s", stored.Body, want)
			}

			// The upgrade step still makes the sessions durable, after which no undo can move them.
			put := w.putAgain(a)
			w.run(put.Version, time.Minute, w.members...)
			w.rest(time.Minute)
			_, err = a.host.UndoWith(w.t.Context(), host.UndoOptions{})
			if _, isRefused := errors.AsType[*host.RefusedError](err); !isRefused {
				w.t.Errorf("the undo of that put gives %v", err)
			}
			w.rest(time.Minute)
			if s := a.host.Status(); s.Digest != put.Digest || string(s.Digest) == before {
				w.t.Errorf("after the put and an undo, %s runs %s, want %s", a.id, s.Digest, put.Digest)
			}
		})
	}
}

// putAgain performs the upgrade step: it saves the source's text unchanged through m.
func (w *world) putAgain(m *member) host.Outcome {
	w.t.Helper()
	stored, _ := m.home.Read(w.t.Context())
	out, err := m.host.Put(w.t.Context(), stored.Body, host.PutOptions{IfVersion: &stored.Version})
	if err != nil {
		w.t.Fatal(err)
	}
	return out
}

func TestDroppingAChangeAfterAnUpgradeRestoresTheText(t *testing.T) {
	failures := map[string]func(*world){
		"an invalid document": func(w *world) { w.home.write("version: 3\nsessions: broken\n") },
		"an aborted upgrade step": func(w *world) {
			_ = w.members[2].end()
			w.putAgain(w.members[0])
			w.rest(time.Minute)
			w.members[2].start()
		},
	}
	for name, fail := range failures {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 3, func(w *world) {
				before := w.startUpgradedAfterAMove("right", "wrong")
				a, b := w.members[0], w.members[1]
				fail(w)
				w.rest(time.Minute)
				running := a.host.Status()

				if out, err := a.host.UndoWith(w.t.Context(), host.UndoOptions{}); err != nil || !out.Dropped || out.Refused() {
					w.t.Fatalf("the undo gives %+v, %v", out, err)
				}
				w.rest(time.Minute)
				stored, _ := w.home.Read(w.t.Context())
				if want := strings.ReplaceAll(mqttText(4, "wrong", false), cleanByDefault, ""); string(stored.Body) != want {
					w.t.Fatalf("the source holds %s, want %s", stored.Body, want)
				}
				for _, m := range w.members {
					s := m.host.Status()
					if s.Digest != running.Digest || s.Rollout.Generation != running.Rollout.Generation {
						w.t.Fatalf("%s runs %s after generation %d, want %s", m.id, s.Digest, s.Rollout.Generation, running.Digest)
					}
					if !strings.Contains(fmt.Sprint(s.Degraded), "omits clean_start") {
						w.t.Errorf("%s does not ask for the upgrade step; its problems are %q", m.id, s.Degraded)
					}
				}

				if out, err := b.host.UndoWith(w.t.Context(), host.UndoOptions{}); err != nil || !out.Repeated {
					w.t.Fatalf("a second responder's undo gives %+v, %v", out, err)
				}
				if _, err := b.host.UndoWith(w.t.Context(), host.UndoOptions{Again: true}); err != nil {
					w.t.Fatal(err)
				}
				w.rest(time.Minute)
				if s := a.host.Status(); string(s.Digest) != before {
					w.t.Errorf("after a further undo, %s runs %s, want %s", a.id, s.Digest, before)
				}
			})
		})
	}
}

// Saving the same text was no change in release 0.9.0, so it must not hide the change before it. But
// someone who means to undo that put must not get an older document instead.
func TestOnlyAFurtherUndoPassesOverTheUpgradeStep(t *testing.T) {
	for name, shared := range map[string]bool{"a shared source": true, "a file for each member": false} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 3, func(w *world) {
				first := mqttText(1, "hub", false)
				a, b := w.members[0], w.members[1]
				if !shared { // only a's file gets the mistake
					w.home.shared, w.home.advances = false, true
					for _, m := range w.members[1:] {
						m.home = &home{advances: true}
						m.home.write(first)
					}
				}
				w.startUpgradedAfter(first, strings.Replace(mqttText(2, "hub", false), "topic: t}}", "topic: wrong}}", 1))
				w.run(w.putAgain(a).Version, time.Minute, w.members...)
				w.rest(time.Minute)

				_ = b.end()
				b.start()
				w.run(3, time.Minute, b)
				for _, m := range w.members {
					_, err := m.host.UndoWith(w.t.Context(), host.UndoOptions{})
					if refused, ok := errors.AsType[*host.RefusedError](err); !ok || !strings.Contains(refused.Reason, "--again") {
						w.t.Fatalf("the undo through %s gives %v", m.id, err)
					}
				}

				if _, err := b.host.UndoWith(w.t.Context(), host.UndoOptions{Again: true}); err != nil {
					w.t.Fatal(err)
				}
				w.rest(time.Minute)
				want, err := document.Parse([]byte(strings.ReplaceAll(first, cleanByDefault, "")))
				if err != nil {
					w.t.Fatal(err)
				}
				if s := a.host.Status(); s.Digest != want.Digest() {
					w.t.Errorf("%s runs %s, want the first document with durable sessions, %s", a.id, s.Digest, want.Digest())
				}
			})
		})
	}
}

func TestFailedUndoOfTheFirstDurableDocumentIsRepeated(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		w.startUpgradedAfterAMove("first", "hub")
		a, c := w.members[0], w.members[2]
		right := strings.ReplaceAll(mqttText(2, "hub", false), cleanByDefault, "")
		w.home.write(strings.NewReplacer("version: 2", "version: 3", "topic: t}}", "topic: wrong}}").Replace(right))
		w.run(3, time.Minute, w.members...)
		w.rest(time.Minute)

		_ = c.end() // an undo needs every vote
		if _, err := a.host.UndoWith(w.t.Context(), host.UndoOptions{}); err != nil {
			w.t.Fatal(err)
		}
		w.rest(time.Minute)
		c.start()
		w.rest(time.Minute)

		w.undoes(a, strings.Replace(right, "version: 2", "version: 5", 1), w.members...)
	})
}

func TestUndoOfATrialAfterAnUpgradeReportsSuccess(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		onTrial := strings.NewReplacer(coordinated, coordinated+", confirm_window: 40s, soak: 20s")
		w.startUpgradedAfter(onTrial.Replace(mqttText(1, "first", false)), onTrial.Replace(mqttText(2, "hub", false)))
		a := w.members[0]
		committed := a.host.Status().Digest
		w.run(w.putAgain(a).Version, time.Minute, w.members...)

		out, err := a.host.UndoWith(w.t.Context(), host.UndoOptions{})
		if err != nil || out.Refused() || out.Digest != committed {
			w.t.Errorf("the undo gives %+v, %v; want digest %s", out, err, committed)
		}
		w.rest(5 * time.Minute)
		if s := a.host.Status(); s.Digest != committed {
			w.t.Errorf("%s runs %s, want %s", a.id, s.Digest, committed)
		}
	})
}

// A member of release 0.9.0 would vote against durable sessions, and then roll out the same text with
// clean ones, after the put had reported a failure.
func TestPutMakesNoSessionDurableBesideAnOlderMember(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		w.startUpgradedAfterAMove("first", "hub")
		a, c := w.members[0], w.members[2]
		_ = c.end()
		view, _ := w.store.Look(w.t.Context(), "node-c")
		if _, err := w.store.Join(w.t.Context(), "node-c", "v2-RELEASED", view.Registration.Incarnation); err != nil {
			w.t.Fatal(err)
		}

		changed := strings.Replace(mqttText(2, "hub", false), "topic: t}}", "topic: other}}", 1)
		options := host.PutOptions{IfVersion: new(uint64(2))}
		_, err := a.host.Put(w.t.Context(), []byte(strings.ReplaceAll(changed, cleanByDefault, "")), options)
		if refused, ok := errors.AsType[*host.RefusedError](err); !ok || !strings.Contains(refused.Reason, "node-c") {
			w.t.Fatalf("the put gives %v", err)
		}
		if _, err := a.host.Put(w.t.Context(), []byte(changed), options); err != nil {
			w.t.Errorf("with clean sessions, the put gives %v", err)
		}
	})
}

// An edit of clean_start is a change of its own, so an undo must not reverse the one before it.
func TestUndoDoesNotPassOverAnEditOfCleanStart(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		w.home.write(mqttText(1, "first", false))
		w.start()
		w.run(1, time.Minute, w.members...)
		w.rest(time.Minute)
		w.home.write(mqttText(2, "hub", false))
		w.run(2, time.Minute, w.members...)
		w.rest(time.Minute)

		edited := strings.ReplaceAll(mqttText(2, "hub", false), cleanByDefault, "")
		if _, err := w.members[0].host.Put(w.t.Context(), []byte(edited), host.PutOptions{IfVersion: new(uint64(2))}); err != nil {
			w.t.Fatal(err)
		}
		w.run(3, time.Minute, w.members...)
		w.rest(time.Minute)

		w.undoes(w.members[1], mqttText(4, "hub", false), w.members...)
	})
}

// If an initial file has a shared source without clean_start, a new cohort refuses it. A member that
// joins an existing cohort accepts it.
func TestInitialWithASharedSourceOnlyJoinsACohort(t *testing.T) {
	initial := []byte(strings.ReplaceAll(mqttText(1, "hub", true), cleanByDefault, ""))
	inWorld(t, 3, func(w *world) {
		for _, m := range w.members {
			m.home, m.cfg.Initial = &home{}, initial
		}
		w.start()
		w.rest(time.Minute)
		for _, m := range w.members {
			if s := m.host.Status(); s.Phase != host.Idle || !strings.Contains(fmt.Sprint(s.Degraded), "required for a shared source") {
				w.t.Errorf("in a new cohort, %s is %s; its problems are %q", m.id, s.Phase, s.Degraded)
			}
			m.home.write(mqttText(1, "hub", true))
		}
		w.run(1, time.Minute, w.members...)
		w.rest(time.Minute)

		w.upgrade()
		for _, m := range w.members {
			m.home, m.dir = &home{}, w.t.TempDir()
		}
		w.start()
		w.run(1, time.Minute, w.members...)
	})
}

// Only a new document is refused for a durable shared source with an exclusive destination. A member
// that joins with such an initial file must run the cohort's document instead.
func TestInitialThatStrandsAShareIsNotRun(t *testing.T) {
	stranding := strings.NewReplacer(cleanByDefault, ", clean_start: false", `url: "nats://out"`, `url: "nats://out", exclusive: true`)
	inWorld(t, 3, func(w *world) {
		for _, m := range w.members {
			m.home, m.cfg.Initial = &home{}, []byte(stranding.Replace(mqttText(1, "hub", true)))
		}
		w.start()
		w.rest(time.Minute)
		for _, m := range w.members {
			if s := m.host.Status(); s.Phase != host.Idle || !strings.Contains(fmt.Sprint(s.Degraded), "from.share") {
				w.t.Errorf("in a new cohort, %s is %s; its problems are %q", m.id, s.Phase, s.Degraded)
			}
			m.home.write(mqttText(1, "hub", true))
		}
		w.run(1, time.Minute, w.members...)
		w.rest(time.Minute)

		c := w.members[2]
		committed := c.host.Status().Digest
		_ = c.end()
		c.home, c.dir = &home{}, w.t.TempDir()
		c.start()
		w.rest(5 * time.Minute)
		if s := c.host.Status(); !s.Ready || s.Digest != committed || s.Rollout.Generation != 0 {
			w.t.Errorf("%s runs %s after generation %d, want %s; its problems are %q", c.id, s.Digest, s.Rollout.Generation, committed, s.Degraded)
		}
	})
}

package host_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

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
	w.home.write(mqttText(1, from, false))
	w.start()
	w.run(1, time.Minute, w.members...)
	w.rest(time.Minute)
	before := w.members[0].host.Status().Digest

	w.home.write(mqttText(2, to, false))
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

			// The upgrade step still makes the sessions durable, and no undo reverses that.
			put, err := a.host.Put(w.t.Context(), stored.Body, host.PutOptions{IfVersion: &stored.Version})
			if err != nil {
				w.t.Fatal(err)
			}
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

func TestDroppingAChangeAfterAnUpgradeStartsNoRollout(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		before := w.startUpgradedAfterAMove("right", "wrong")
		a := w.members[0]
		running := a.host.Status()
		w.home.write("version: 3\nsessions: broken\n")
		w.rest(time.Minute)

		if out, err := a.host.UndoWith(w.t.Context(), host.UndoOptions{}); err != nil || !out.Dropped {
			w.t.Fatalf("the undo gives %+v, %v", out, err)
		}
		w.rest(time.Minute)
		if s := a.host.Status(); s.Digest != running.Digest || s.Rollout.Generation != running.Rollout.Generation {
			w.t.Fatalf("%s runs %s after generation %d, want %s", a.id, s.Digest, s.Rollout.Generation, running.Digest)
		}

		if _, err := a.host.UndoWith(w.t.Context(), host.UndoOptions{Again: true}); err != nil {
			w.t.Fatal(err)
		}
		w.rest(time.Minute)
		if s := a.host.Status(); string(s.Digest) != before {
			w.t.Errorf("after a further undo, %s runs %s, want %s", a.id, s.Digest, before)
		}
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

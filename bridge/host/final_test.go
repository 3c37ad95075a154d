package host_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
)

func (w *world) row() barrier.Row {
	w.t.Helper()
	row, err := w.store.Current(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	return row
}

// The store remembers two outcomes, so the third failure makes it forget the first.
func TestFailedChangesAreNotProposedAgain(t *testing.T) {
	for name, versions := range map[string][]int{"rising versions": {2, 3, 4}, "one version": {2, 2, 2}} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 3, func(w *world) {
				for _, m := range w.members {
					m.home = &home{}
					m.home.write(text(1, coordinated, "s"))
				}
				w.start()
				w.run(1, time.Minute, w.members...)
				w.members[2].rec.set(func(r *recorder) { r.fails["prepare"] = errors.New("x.cred is missing") })
				for i, m := range w.members {
					m.home.write(text(versions[i], coordinated, "s", fmt.Sprint("x", i)))
					w.rest(time.Minute)
				}
				w.members[2].rec.set(func(r *recorder) { clear(r.fails) })
				w.rest(10 * time.Minute)
				if got, want := w.row().Generation, uint64(versions[2]-1); got != want {
					t.Fatalf("%d rollouts have started, want %d", got, want)
				}

				edited := w.members[0]
				edited.home.write(text(2, coordinated, "s", "good"))
				w.rest(time.Minute)
				if reason := edited.host.Status().Source.Reason; !strings.Contains(reason, "a version above 4") && !strings.Contains(reason, "a higher version") {
					t.Errorf("an edit with a used version gives %q", reason)
				}
				edited.home.write(text(5, coordinated, "s", "good"))
				w.run(5, time.Minute, w.members...)
			})
		})
	}
}

// withMQTT returns a cohort's document whose MQTT source has these further fields.
func withMQTT(version int, fields string) string {
	return text(version, coordinated, "s") + `  - {id: a, kind: mqtt, url: "mqtt://a", exclusive: true, ` + fields + `}
routes: [{id: r, from: {session: a, topic: in}, to: {session: s, topic: out}}]`
}

// To an upgraded member, an unchanged source looks as if clean_start: true had been removed from it.
func TestNewDefaultStartsNoRollout(t *testing.T) {
	for name, tt := range map[string]struct {
		version int
		fields  string
		failed  bool
	}{
		"committed document":  {version: 1},
		"saved a second time": {version: 2},
		"aborted document":    {version: 2, fields: "keep_alive: 5s, ", failed: true},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 3, func(w *world) {
				w.home.write(withMQTT(1, "clean_start: true"))
				w.start()
				w.run(1, time.Minute, w.members...)
				if tt.failed {
					w.members[2].rec.set(func(r *recorder) { r.fails["prepare"] = errors.New("x.cred is missing") })
				}
				w.home.write(withMQTT(tt.version, tt.fields+"clean_start: true"))
				w.rest(time.Minute)
				before := w.row()
				w.end()

				w.home.write(withMQTT(tt.version, tt.fields))
				w.start()
				w.rest(10 * time.Minute)
				s := w.members[0].host.Status()
				if w.row().Generation != before.Generation || string(s.Digest) != string(before.Committed.Digest) {
					t.Fatalf("the upgrade has started a rollout: %+v", w.row().Rollout)
				}
				if !strings.Contains(fmt.Sprint(s.Degraded), "save it again") {
					t.Errorf("health lacks the step: %q", s.Degraded)
				}
				w.run(w.putAgain(w.members[0]).Version, time.Minute, w.members...)
			})
		})
	}
}

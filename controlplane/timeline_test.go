package controlplane_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/timeline"
	"github.com/guardyn-edge/guardyn/controlplane/undo"
)

func (w *world) timeline() *timeline.Timeline { return w.svc.Timeline() }

// wantTimeline reads a timeline in small pages and at once, and compares a line for each entry.
func (w *world) wantTimeline(t *testing.T, p model.Principal, zone string, want ...string) {
	t.Helper()
	for _, limit := range []int{1, 100} {
		var found []string
		for page := (model.Page{Limit: limit}); ; {
			l := got(w.timeline().List(t.Context(), p, timeline.Query{Zone: zone}, page))(t)
			for _, e := range l.Items {
				id, state := e.ID, string(e.State)
				if e.Change != nil {
					id = "change"
				}
				if e.Undone {
					state = "undone"
				}
				if e.Live {
					state = "live"
				}
				found = append(found, fmt.Sprintf("%s|%s|%s|%s|%s", id, state, e.Author, e.Message, e.Summary))
			}
			if page.After = l.Next; l.Next == "" {
				break
			}
		}
		if lines(found...) != lines(want...) {
			t.Errorf("the timeline of %q for %s in pages of %d:\n%swant:\n%s", zone, p.Email, limit, lines(found...), lines(want...))
		}
	}
}

func TestTimelineMergesChangesVersionsAndRollbacks(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		ctx, s := t.Context(), w.svc.Publish()
		w.published(t)
		w.zone(t, w.stranger, "example.net")
		w.record(t, w.editor, "example.com", "a", "A", "192.0.2.2")
		w.apply(t, publish.ApplyRequest{Message: "adds example.net"})
		w.awaitChange(t, w.addText(t, s, "example.com", "three").ID, change.Published)
		for _, text := range []string{"four", "five"} {
			w.record(t, w.stranger, "example.net", "k", "TXT", text)
			w.apply(t, publish.ApplyRequest{Message: text, Scope: only("example.net")})
		}
		w.rollback(t, publish.RollbackRequest{Version: 4, AcceptDisruption: true})
		w.rollback(t, publish.RollbackRequest{Version: 2, AcceptDisruption: true, Discard: true})
		w.record(t, w.editor, "example.com", "b", "A", "192.0.2.3")
		w.record(t, w.stranger, "example.net", "b", "A", "192.0.2.4")
		w.apply(t, publish.ApplyRequest{Message: "also example.net", Scope: only("example.com", "example.net")})
		w.clock.advance(time.Minute)
		got(s.Changes.SetFreeze(ctx, w.operator, true, ""))(t)
		got(s.Changes.Cancel(ctx, w.operator, w.addText(t, s, "example.com", "dropped").ID))(t)
		w.addText(t, s, "example.com", "waits")

		w.wantTimeline(t, w.operator, "example.com",
			`change|queued|you@example.com|waits|k: add TXT waits`,
			`change|cancelled|you@example.com|dropped|k: add TXT dropped`,
			`change|live|you@example.com|also example.net|b: added A 192.0.2.3`,
			`v4-v2|published|you@example.com||k: removed TXT three`,
			`change|undone|you@example.com|three|k: added TXT three`,
			`v2|published|you@example.com|adds example.net|a: added A 192.0.2.2`,
			`v1|published|you@example.com|first|added zone example.com with 1 record set`)
		// The change of two workspaces is a version to each of them.
		w.wantTimeline(t, w.viewer, "example.com",
			`change|queued|you@example.com|waits|k: add TXT waits`,
			`change|cancelled|you@example.com|dropped|k: add TXT dropped`,
			`v6|live|operator||b: added A 192.0.2.3`,
			`v4-v2|published|operator||k: removed TXT three`,
			`change|undone|you@example.com|three|k: added TXT three`,
			`v2|published|operator||a: added A 192.0.2.2`,
			`v1|published|operator||added zone example.com with 1 record set`)
		w.wantTimeline(t, w.stranger, "",
			`change|undone|operator||k: added TXT five`,
			`change|undone|operator||k: added TXT four`)

		for _, id := range []string{"v6", "v4-v2", "v1"} {
			e := got(w.timeline().Entry(ctx, w.viewer, "example.com", id))(t)
			if len(e.Zones) != 1 || len(e.Zones[0].Objects) == 0 || e.CanUndo || strings.Contains(fmt.Sprint(e), "example.net") {
				t.Errorf("a viewer's entry %s: %+v", id, e)
			}
			_, err := w.timeline().Entry(ctx, w.stranger, "example.com", id)
			wantError(t, "the entry of another workspace", err, model.ErrNotFound)
		}
		foreign := got(w.timeline().List(ctx, w.stranger, timeline.Query{}, model.Page{}))(t).Items[0].ID
		for _, id := range []string{"v5", "v5-v4", "v99", "v", "v1-v", "v-1", "", foreign} {
			_, err := w.timeline().Entry(ctx, w.viewer, "example.com", id)
			wantError(t, "entry "+id, err, model.ErrNotFound)
		}
		for _, cursor := range []string{"x", ",,,", "x,,", ",x,", ",,1", ",,1-99999999999999999999"} {
			_, err := w.timeline().List(ctx, w.viewer, timeline.Query{Zone: "example.com"}, model.Page{After: cursor})
			wantError(t, "cursor "+cursor, err, model.ErrNotFound)
		}
	})
}

func TestTimelineOutlivesPruning(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		ctx, plane := t.Context(), w.svc
		w.published(t)
		w.awaitChange(t, w.addText(t, plane.Publish(), "example.com", "two").ID, change.Published)
		for _, name := range []string{"c", "d", "e"} {
			w.record(t, w.editor, "example.com", name, "A", "192.0.2.2")
			w.apply(t, publish.ApplyRequest{})
		}
		w.rollback(t, publish.RollbackRequest{AcceptDisruption: true})
		w.rollback(t, publish.RollbackRequest{Version: 5, AcceptDisruption: true})
		w.clock.advance(time.Hour)
		got(plane.History().History.Prune(ctx, w.operator, history.PruneRequest{Keep: 1}))(t)
		want := []string{
			`v4-v5|published|operator||e: added A 192.0.2.2`,
			`v5-v4|undone|operator||e: removed A 192.0.2.2`,
			`v5|live|operator||e: added A 192.0.2.2`,
			`v4|published|operator||change of the zone`,
			`v3|published|operator||change of the zone`,
			`change|published|you@example.com|two|k: added TXT two`,
			`v1|published|operator||added the zone`,
		}
		w.wantTimeline(t, w.viewer, "example.com", want...)
		if e := got(w.timeline().Entry(ctx, w.operator, "example.com", "v4"))(t); e.NoDiff != "version 3 was pruned" || e.CanUndo {
			t.Errorf("a version whose parent was pruned: %+v", e)
		}

		succeeds(t, w.store.Tables().Queue.Prune(ctx, w.clock.now()))
		want[5] = `v2|published|operator||change of the zone`
		w.wantTimeline(t, w.viewer, "example.com", want...)
	})
}

func TestTimelineKnowsWhichVersionsAreUndone(t *testing.T) {
	simulated(t, func(t *testing.T, w *world) {
		ctx := t.Context()
		undoIt := func(id string) {
			res := got(w.svc.Undo().Undo(ctx, w.operator, undo.Request{Change: id, Message: "back"}))(t)
			w.awaitChange(t, res.Change.ID, change.Published)
		}
		w.published(t)
		for _, name := range []string{"b", "c", "d"} {
			w.record(t, w.editor, "example.com", name, "A", "192.0.2.2")
			w.apply(t, publish.ApplyRequest{})
		}
		w.rollback(t, publish.RollbackRequest{AcceptDisruption: true})
		undoIt("v4-v3")
		undoIt("v2")
		w.wantTimeline(t, w.operator, "example.com",
			`change|live|you@example.com|back|b: removed A 192.0.2.2`,
			`change|published|you@example.com|back|d: added A 192.0.2.2`,
			`v4-v3|undone|you@example.com||d: removed A 192.0.2.2`,
			`v4|published|you@example.com||d: added A 192.0.2.2`,
			`v3|published|you@example.com||c: added A 192.0.2.2`,
			`v2|undone|you@example.com||b: added A 192.0.2.2`,
			`v1|published|you@example.com|first|added zone example.com with 1 record set`)
	})
}

// largeVersions reports each version as 3 MiB, so that only one pair fits in the budget of a page.
type largeVersions struct{ timeline.Store }

func (s largeVersions) StoredVersions(ctx context.Context, versions []uint64) (map[uint64]timeline.StoredVersion, error) {
	found, err := s.Store.StoredVersions(ctx, versions)
	for number, v := range found {
		v.Bytes = 3 << 20
		found[number] = v
	}
	return found, err
}

func TestTimelineLimitsTheContentThatAPageReads(t *testing.T) {
	simulated(t, func(t *testing.T, w *world) {
		w.published(t)
		for _, name := range []string{"b", "c"} {
			w.record(t, w.editor, "example.com", name, "A", "192.0.2.2")
			w.apply(t, publish.ApplyRequest{})
		}
		w.svc = w.service(t, w.store, func(c *controlplane.Config) { c.Tables.Timeline = largeVersions{c.Tables.Timeline} })
		// Each request caches one more summary.
		for _, want := range []string{"change of the zone", "b: added A 192.0.2.2"} {
			entries := got(w.timeline().List(t.Context(), w.viewer, timeline.Query{Zone: "example.com"}, model.Page{}))(t).Items
			if entries[0].Summary != "c: added A 192.0.2.2" || entries[1].Summary != want {
				t.Errorf("summaries %q and %q, want the second to be %q", entries[0].Summary, entries[1].Summary, want)
			}
		}
	})
}

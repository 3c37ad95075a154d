package controlplane_test

import (
	"errors"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
)

func TestPrefixSelectsAChangeThatTheCallerMaySee(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		ctx, queue := t.Context(), w.open(t).Tables().Queue
		const own, foreign = "abcdef01-1fff-4fff-bfff-ffffffffffff", "abcdef01-2000-4000-8000-000000000000"
		for id, p := range map[string]model.Principal{own: w.editor, foreign: w.stranger} {
			c := change.New(time.Now(), p, change.KindOps, "")
			c.ID, c.Workspace, c.State = id, p.Workspace, change.Cancelled
			succeeds(t, queue.Add(ctx, c))
		}
		find := func(p model.Principal, prefix string) (publish.ChangeView, error) {
			return w.svc.Publish().Changes.Await(ctx, p, prefix, "", 0, nil)
		}
		for prefix, p := range map[string]model.Principal{"ABCD": w.editor, "abcdef01-1": w.operator} {
			if v := got(find(p, prefix))(t); v.ID != own {
				t.Errorf("%s selects %s", prefix, v.ID)
			}
		}
		if _, err := find(w.editor, "abcdef01-2"); !errors.Is(err, model.ErrNotFound) {
			t.Errorf("another workspace's change: got %v", err)
		}
		_, err := find(w.operator, "abcd")
		if why, ok := errors.AsType[*change.Reason](err); !ok || why.Code != change.CodeTarget {
			t.Errorf("an ambiguous prefix: got %v", err)
		}
	})
}

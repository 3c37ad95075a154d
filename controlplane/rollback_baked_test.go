package controlplane_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

func TestRollbackSkipsVersionsThatHaveNotBaked(t *testing.T) {
	fleets(t, 1, func(f *fleet) {
		confirmed := func(bake string) {
			f.changePolicy(rollout.PolicyEdit{TrialEdit: rollout.TrialEdit{Bake: &bake}})
			ro := f.propose(time.Minute)
			f.commit(ro.Ref)
			f.confirm(ro.Ref)
		}
		unrelated := func(name string) {
			f.zone(f.t, f.editor, name)
			f.apply(f.t, publish.ApplyRequest{Scope: only(name)})
		}
		wantTarget := func(when string, named, want uint64) publish.RollbackResult {
			f.t.Helper()
			res := f.rollback(f.t, publish.RollbackRequest{Version: named, DryRun: true})
			if res.Version != want {
				f.t.Errorf("%s: the target is version %d, want %d", when, res.Version, want)
			}
			return res
		}

		confirmed("1s")
		confirmed("1h")
		testwait.Until(f.t, "version 2 has baked", func() bool {
			return f.rollback(f.t, publish.RollbackRequest{DryRun: true}).Version == 2
		})
		unrelated("a.example")
		unrelated("b.example")
		wantTarget("a named version", 4, 4)
		text := wantTarget("an ancestor bakes", 0, 2).Plan.Text(false)
		if strings.Count(text, "goes back to version 2, because version 3 has not finished its bake; to undo only version 5, run gdn rollback 4") != 2 {
			f.t.Errorf("want the two zones that go back beyond the parent to be marked:\n%s", text)
		}
		_, err := resultOf(f.svc.Publish().Rollbacks.Submit(f.t.Context(), f.operator, publish.RollbackRequest{}))
		if _, ok := errors.AsType[*model.DisruptiveError](err); !ok {
			f.t.Errorf("got %v, want a disruptive plan", err)
		}

		f.rollback(f.t, publish.RollbackRequest{AcceptDisruption: true})
		unrelated("c.example")
		unrelated("d.example")
		wantTarget("the baking version is no ancestor", 0, 6)
	})
}

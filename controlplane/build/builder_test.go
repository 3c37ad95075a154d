package build

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/fair"
)

func TestWorkspacesAndThePlatformTakeTurnsToBuild(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &Builder{slots: fair.NewTurns[string](1)}
		release, _ := b.BuildSlot(t.Context())
		var order []string
		for _, workspace := range []string{"a", "a", "a", "a", "b", ""} {
			go func() {
				done, _ := b.BuildSlotFor(t.Context(), model.Principal{Workspace: workspace})
				order = append(order, workspace)
				done()
			}()
			synctest.Wait()
		}
		release()
		if synctest.Wait(); strings.Join(order, ",") != "a,b,,a,a,a" {
			t.Errorf("the builds ran in the order %q", order)
		}
	})
}

package controlplane_test

import (
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

func TestMemberThatNeverConnectedIsNamed(t *testing.T) {
	t.Parallel()
	simulated(t, func(t *testing.T, w *world) {
		f := newFleet(t, w, 0)
		run(t, f.svc)
		f.svc.Fleet().Presence.Contact(f.outside)
		absent := got(f.svc.Fleet().Nodes.CreateMember(t.Context(), f.operator, "absent"))(t)
		f.edit()
		dryRun := func() error {
			_, err := resultOf(f.svc.Publish().Applier.Submit(t.Context(), f.operator, publish.ApplyRequest{DryRun: true, Rollout: coordinated(0)}))
			return err
		}
		testwait.Until(f.t, "the control plane has listened for long enough", func() bool {
			f.clock.advance(30 * time.Second)
			return got(f.svc.Fleet().Nodes.ListNodes(t.Context(), f.operator))(t)[1].Unreachable
		})
		got(f.svc.Fleet().Nodes.CreateMember(t.Context(), f.operator, "starting"))(t)
		if p := problems(t, "a dry run", dryRun()); !strings.HasSuffix(p[0].Message, "gdn node drain absent") || strings.Contains(p[0].Message, "starting") {
			t.Errorf("problems: %+v", p)
		}
		// Joining suffices, even if another control plane has yet to record the contact.
		f.boot(got(f.svc.Access().Auth.Authenticate(t.Context(), absent.Secret))(t))
		f.ok(dryRun())
	})
}

package controlplane_test

import (
	"context"
	"io"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/store"
)

// failingLookups is a store whose token lookups fail. It signals each periodic refresh.
type failingLookups struct {
	*store.DB
	refreshed chan struct{}
}

func (failingLookups) TokenByHash(context.Context, [32]byte) (model.Token, model.Principal, error) {
	return model.Token{}, model.Principal{}, io.ErrUnexpectedEOF
}

func (s failingLookups) Revisions(ctx context.Context) (model.Revisions, error) {
	select {
	case s.refreshed <- struct{}{}:
	default:
	}
	return s.DB.Revisions(ctx)
}

func TestNodesAuthenticateDuringOutage(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		secrets := map[string]string{}
		add := func(svc *controlplane.Plane, name string) {
			n, err := svc.Fleet().Nodes.CreateNode(t.Context(), w.operator, name)
			wantError(t, "create", err, nil)
			secrets[name] = n.Secret
		}
		add(w.svc, "remote")
		add(w.svc, "deleted")
		st := failingLookups{w.store, make(chan struct{})}
		svc := w.service(t, st, nil)
		stop := run(t, svc)
		for range 3 {
			<-st.refreshed
		}
		stop()
		add(svc, "local")
		wantError(t, "delete", svc.Fleet().Nodes.DeleteNode(t.Context(), w.operator, "deleted"), nil)
		for name, want := range map[string]error{"remote": nil, "local": nil, "deleted": io.ErrUnexpectedEOF} {
			_, err := svc.Access().Auth.Authenticate(t.Context(), secrets[name])
			wantError(t, name, err, want)
		}
	})
}

package console_test

import (
	"context"
	"log/slog"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/console"
	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/controlplane/api"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/store"
)

// countingStore counts the reads of all nodes.
type countingStore struct {
	*store.DB
	reads atomic.Int32
}

func (s *countingStore) ListNodes(ctx context.Context) ([]model.Node, error) {
	s.reads.Add(1)
	return s.DB.ListNodes(ctx)
}

func TestStatusAndOverviewReadTheNodesOnce(t *testing.T) {
	p, log := newPlane(t), slog.New(slog.DiscardHandler)
	p.addObjects()
	p.apply()
	must(p.client.CreateNode(t.Context(), client.NewNode{Name: "fra-1"}))
	counted := &countingStore{DB: p.Store()}
	tables := p.Store().Tables()
	tables.Core = counted
	service := must(controlplane.New(controlplane.Config{Tables: tables, Cohort: p.Plane().Cohort(), SigningKey: p.config.SigningKey}))
	handler := must(api.NewHandler(service, api.Options{Logger: log}))
	defer handler.Close()
	server := httptest.NewServer(console.New(console.Config{}, handler, service.Access().Sessions, log))
	defer server.Close()
	p.url = server.URL
	v, c := p.signIn("operator"), p.as("operator")
	for name, read := range map[string]func(){
		"the status":      func() { must(c.Config(t.Context())) },
		"a zone's status": func() { must(c.ZoneStatus(t.Context(), "example.com")) },
		"the overview":    func() { v.get(example + "/overview").want(200) },
	} {
		read()
		if n := counted.reads.Swap(0); n != 1 {
			t.Errorf("%s read the nodes %d times", name, n)
		}
	}
}

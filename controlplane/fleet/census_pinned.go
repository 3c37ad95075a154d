package fleet

import (
	"context"
	"sync"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

type pinKey struct{}

// censusPin holds the census of one request.
type censusPin struct {
	mu     sync.Mutex
	census *Census
}

// WithOneCensus returns a context under which the nodes are read once. A status needs them for its
// problems, its validation and its delivery, and each read of 1,000 nodes is slow. A request that waits
// for nodes must not use it, because it would never see them change.
func WithOneCensus(ctx context.Context) context.Context {
	if pinOf(ctx) != nil {
		return ctx
	}
	return context.WithValue(ctx, pinKey{}, new(censusPin))
}

func pinOf(ctx context.Context) *censusPin {
	pin, _ := ctx.Value(pinKey{}).(*censusPin)
	return pin
}

// listNodes returns the nodes by name. They are those of the request's census, if it has only one.
func (s *Presence) listNodes(ctx context.Context) ([]model.Node, error) {
	if pinOf(ctx) == nil {
		return s.store.ListNodes(ctx)
	}
	census, err := s.Census(ctx)
	if err != nil {
		return nil, err
	}
	nodes := make([]model.Node, len(census.Nodes))
	for i := range census.Nodes {
		nodes[i] = census.Nodes[i].Node
	}
	return nodes, nil
}

package rollout

import (
	"context"
	"maps"
	"sync"
)

// An inbox receives the reports on a preview that this process is waiting for. No other process reads them,
// so they need no write to the store. Only the reports that reach other control planes are stored.
type inbox struct {
	observation Observation
	signed      string
	arrived     chan struct{}

	mu      sync.Mutex
	reports map[string]EvidenceReport // by node ID
}

// inboxes holds the open inboxes by the ID of their preview.
type inboxes struct{ byID sync.Map }

// open returns the inbox of a preview. The caller must close it. The reports on a preview with a bake
// outlast the wait, so its inbox stays empty.
func (all *inboxes) open(o Observation, signed string) *inbox {
	in := &inbox{observation: o, signed: signed, arrived: make(chan struct{}, 1), reports: map[string]EvidenceReport{}}
	if o.Terms.BakeMS == 0 {
		all.byID.Store(o.ID, in)
	}
	return in
}

func (all *inboxes) close(id string) { all.byID.Delete(id) }

// find returns nil if this process is not waiting for the preview.
func (all *inboxes) find(id string) *inbox {
	value, _ := all.byID.Load(id)
	in, _ := value.(*inbox)
	return in
}

func (in *inbox) put(nodeID string, r EvidenceReport) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.reports[nodeID] = r
	select {
	case in.arrived <- struct{}{}:
	default:
	}
}

// copyTo adds the reports that have arrived to reports.
func (in *inbox) copyTo(reports map[string]EvidenceReport) {
	in.mu.Lock()
	defer in.mu.Unlock()
	maps.Copy(reports, in.reports)
}

// observation reads an observation, from memory if possible.
func (e *Evidence) observation(ctx context.Context, id string) (Observation, error) {
	if in := e.inboxes.find(id); in != nil {
		return in.observation, nil
	}
	return e.store.Observation(ctx, id)
}

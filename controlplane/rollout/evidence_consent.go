package rollout

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// ChangeReader reads the queue's changes.
type ChangeReader interface {
	// List returns changes, newest first. The page key is the ID.
	List(ctx context.Context, f change.Filter, p model.Page) ([]*change.Change, error)
	// LoadContent sets the content of the changes.
	LoadContent(ctx context.Context, changes []*change.Change) error
}

// acceptances reads what the authors of a version's changes have accepted. It caches the result while
// the version is observed.
type acceptances struct {
	queue ChangeReader

	mu    sync.Mutex
	cache map[string]map[string]evidence.Consent // by observation and zone
}

// of returns the consents by zone. Only safe changes have any, and their vote does not replay.
func (a *acceptances) of(ctx context.Context, o Observation, version uint64) (map[string]evidence.Consent, error) {
	if o.Terms.Replay || !o.Open {
		return nil, nil
	}
	a.mu.Lock()
	consents := a.cache[o.ID]
	a.mu.Unlock()
	if consents != nil {
		return consents, nil
	}
	changes, err := a.queue.List(ctx, change.Filter{Version: version}, model.Page{Limit: model.MaxPage})
	if err == nil {
		err = a.queue.LoadContent(ctx, changes)
	}
	if err != nil {
		return nil, err
	}
	consents = map[string]evidence.Consent{}
	for _, c := range changes {
		if c.Reason != nil { // it found the version live, and changed nothing
			continue
		}
		for _, z := range c.Zones {
			name := z.Name.String()
			others := func(e evidence.ImpactEffect) bool { return e.Zone != name }
			consents[name] = evidence.Consent{
				Accepted: c.Accept, Predicted: slices.DeleteFunc(slices.Clone(c.Content.Effects), others),
				Updated: append(consents[name].Updated, c.UpdatedNames()...),
			}
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.cache == nil {
		a.cache = map[string]map[string]evidence.Consent{}
	}
	a.cache[o.ID] = consents
	return consents, nil
}

// retain drops the cached consents of all but the open observations.
func (a *acceptances) retain(open []Observation) {
	ids := map[string]bool{}
	for _, o := range open {
		ids[o.ID] = true
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.cache, func(id string, _ map[string]evidence.Consent) bool { return !ids[id] })
}

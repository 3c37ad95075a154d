package delegation

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/dnstarget"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	// targetTimeout limits all lookups of targets for one change.
	targetTimeout = 2 * time.Second
	// slowFor is how long a name that has run out of time is not looked up again. A command's dry run
	// and its publication then share one wait.
	slowFor = 10 * time.Second
)

var (
	errSlowResolver = errors.New("the resolver did not respond in time")
	errNoFleet      = errors.New("the state of the nodes could not be read")
)

// LookUpTargets returns a result for each of some distinct names within targetTimeout. It looks them up
// concurrently, so the caller must limit their number. Like the scheduled checks, it sends no query for a
// fleet that is only for local use.
func (o *Observer) LookUpTargets(ctx context.Context, names []zone.Name) map[zone.Name]dnstarget.Result {
	idle, err := o.whyIdle(ctx)
	if err != nil {
		return allUnknown(names, errNoFleet)
	}
	if idle != "" {
		return allUnknown(names, errors.New(idle))
	}
	type reply struct {
		name zone.Name
		dnstarget.Result
	}
	deadline := time.Now().Add(targetTimeout)
	querying, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	replies := make(chan reply, len(names))
	pending := o.slowTargets.without(names)
	for name := range pending {
		go func() { replies <- reply{name, dnstarget.LookUp(querying, o.cfg.Internet.resolve, name.String())} }()
	}
	results := allUnknown(names, errSlowResolver)
	// A query does not notice a cancellation, and an urgent undo may be waiting for the caller.
	for len(pending) > 0 && querying.Err() == nil {
		select {
		case r := <-replies:
			if time.Now().Before(deadline) {
				results[r.name] = r.Result
				delete(pending, r.name)
			}
		case <-querying.Done():
		}
	}
	if ctx.Err() == nil {
		o.slowTargets.add(pending)
	}
	return results
}

func allUnknown(names []zone.Name, why error) map[zone.Name]dnstarget.Result {
	results := map[zone.Name]dnstarget.Result{}
	for _, name := range names {
		results[name] = dnstarget.Result{Err: why}
	}
	return results
}

// slowNames holds the names whose lookup ran out of time within slowFor.
type slowNames struct {
	mu    sync.Mutex
	since map[zone.Name]time.Time
}

func (s *slowNames) add(names map[zone.Name]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.since == nil {
		s.since = map[zone.Name]time.Time{}
	}
	for name := range names {
		s.since[name] = time.Now()
	}
}

// without returns those of the names that s does not hold.
func (s *slowNames) without(names []zone.Name) map[zone.Name]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.since, func(_ zone.Name, at time.Time) bool { return time.Since(at) >= slowFor })
	others := map[zone.Name]bool{}
	for _, name := range names {
		if s.since[name].IsZero() {
			others[name] = true
		}
	}
	return others
}

package edgehost

import (
	"cmp"
	"errors"
	"maps"
	"sync"
	"syscall"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/releases"
	"github.com/guardyn-edge/guardyn/internal/sys/staticfiles"
	"github.com/guardyn-edge/guardyn/protocol/origingrant"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/balancer"
)

// directoryScanWait is how long a report waits for the directories to be checked. A file system that
// hangs must not delay acknowledgements.
const directoryScanWait = 250 * time.Millisecond

// siteFiles holds what a node needs to serve directories, and finds those that it cannot serve.
type siteFiles struct {
	store    *staticfiles.Store // nil if the node allows no directory
	releases *releases.Tracker

	mu       sync.Mutex
	served   map[zone.ID][]balancer.Directory
	problems map[zone.ID][]problem.Problem // from the last scan that ended
	overlaps map[string][]problem.Overlap  // likewise, by zone ID
	scanning chan struct{}                 // closed when the current scan ends; nil without one
}

func newSiteFiles(e *Edge) *siteFiles {
	rollingOut := func(generation uint64) bool { return isRollingOut(e.agent.Status().Rollout, generation) }
	tracker := releases.New(releases.Config{Now: e.cfg.Now, RollingOut: rollingOut})
	if err := tracker.Load(e.state); err != nil {
		e.cfg.Logger.Warn("could not read the earlier releases of sites; open tabs may miss their assets", "error", err)
	}
	store := staticfiles.New(staticfiles.Config{
		Roots: e.cfg.AllowedFiles, Private: []string{cmp.Or(e.cfg.DataDir, e.cfg.StateDir)}, Adjacent: tracker.Adjacent,
		Permit: func(id, dir, resolved string) error {
			return origingrant.CheckDirectory(e.managed.grants.Gate, zone.ID(id), dir, resolved)
		},
	})
	return &siteFiles{store: store, releases: tracker, served: map[zone.ID][]balancer.Directory{}}
}

// isRollingOut implements releases.Config.RollingOut. The vote counts, because other nodes may serve the
// change before this one learns of the commit.
func isRollingOut(r barrier.Status, generation uint64) bool {
	hasFailed := r.State == barrier.Aborted || r.State == barrier.Reverted || r.Superseded
	return r.Generation == generation && r.Acked && !hasFailed && !r.Stale
}

// swapped follows the live view. before may be nil.
func (f *siteFiles) swapped(before, after *edge.View) {
	f.mu.Lock()
	defer f.mu.Unlock()
	added := map[zone.ID][]balancer.Directory{} // a renamed zone is both removed and added, in any order
	after.Changed(before, func(was, is *edge.Zone) {
		if was != nil {
			delete(f.served, was.Config.ID)
		}
		if is == nil {
			return
		}
		if all := balancer.UsedDirectories(is.Config); all != nil {
			added[is.Config.ID] = all
		}
	})
	maps.Copy(f.served, added)
}

func (f *siteFiles) addProblems(r *problem.Report) {
	f.mu.Lock()
	if len(f.served) == 0 {
		f.problems, f.overlaps = nil, nil
		f.mu.Unlock()
		return
	}
	if f.scanning == nil {
		f.scanning = make(chan struct{})
		go f.scan(maps.Clone(f.served), f.problems, r.At)
	}
	done := f.scanning
	f.mu.Unlock()
	select {
	case <-done:
	case <-time.After(directoryScanWait):
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for id, problems := range f.problems {
		for _, p := range problems {
			r.Add(string(id), p)
		}
	}
	for id, overlaps := range f.overlaps {
		for _, o := range overlaps {
			problem.AddOverlap(r, id, o)
		}
	}
}

func (f *siteFiles) scan(served map[zone.ID][]balancer.Directory, earlier map[zone.ID][]problem.Problem, now time.Time) {
	found := map[zone.ID][]problem.Problem{}
	for id, directories := range served {
		for _, d := range directories {
			err := f.store.Check(string(id), d.Directory)
			if err == nil || errors.Is(err, syscall.EMFILE) { // a lack of descriptors says nothing about it
				continue
			}
			p := problem.Problem{
				Object: problem.Object{Kind: problem.Directory, Name: d.Host.String() + d.Prefix},
				Code:   problem.OfDirectory(err), Cause: err.Error(), Host: d.Host.String(), Since: now,
			}
			for _, old := range earlier[id] {
				if old.Object == p.Object {
					p.Since = old.Since
				}
			}
			found[id] = append(found[id], p)
		}
	}
	overlaps := f.releases.Overlaps(f.store)
	f.mu.Lock()
	defer f.mu.Unlock()
	close(f.scanning)
	f.problems, f.overlaps, f.scanning = found, overlaps, nil
}
